import { once } from 'node:events';
import { mkdtempSync, rmSync, statfsSync } from 'node:fs';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { expect, test, vi } from 'vitest';
import { createLogger } from '../../../../src/base/logger.ts';
import { partFrame } from '../../../../src/learner/ha/feed-frames.ts';
import { LogFeed } from '../../../../src/mirror/sources/raft/ha/log-feed.ts';
import { DataDir } from '../../../../src/storage/data-dir/data-dir.ts';
import { closeStorage, openStorage } from '../../../../src/storage/data-dir/storage.ts';
import { useFakeClock } from '../../../kit/clock.ts';
import { until } from '../../../kit/until.ts';

/** Sets up the active instance's feed and a fake HTTP response to send its state to. */
async function setUpFeed(dataDir: string) {
  const storage = await openStorage(new DataDir(dataDir), 0xf00dn, 2 ** 20, () => undefined);
  storage.state.advance({ index: 7, term: 1 }, []);
  await storage.state.confirm(7, 7);
  const logger = createLogger({ level: 'silent', format: 'json' });
  const positions = () => expect.unreachable('no instance follows the log');
  const response = Object.assign(new PassThrough(), {
    writeHead: () => undefined,
    flushHeaders: () => undefined,
  });
  const feed = new LogFeed({ ...storage, dataDir: new DataDir(dataDir), positions, logger });
  const send = () => feed.sendState({} as IncomingMessage, response as unknown as ServerResponse);
  return { storage, response, feed, send };
}

test('retains the log after a state copy until the passive instance has had time to install the copy', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'etcd-syncer-feed-'));
  const { storage, response, feed, send } = await setUpFeed(dataDir);
  response.resume();
  useFakeClock();
  await send();
  vi.advanceTimersByTime(30_000);
  expect(feed.unneededUpTo).toBe(7);
  vi.advanceTimersByTime(30_000);
  expect(feed.unneededUpTo).toBe(Number.POSITIVE_INFINITY);
  await closeStorage(storage);
  rmSync(dataDir, { recursive: true });
});

test('refuses to make a state copy that would use the disk space the log needs', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'etcd-syncer-feed-'));
  const { storage, response, feed, send } = await setUpFeed(dataDir);
  response.resume();
  storage.state.copyBytes = async () => statfsSync(dataDir).bavail * statfsSync(dataDir).bsize;
  await expect(send()).rejects.toMatchObject({
    code: 'PASSIVE_WAITING',
    message: expect.stringContaining('lacks the disk space to copy its state'),
  });
  expect(feed.unneededUpTo).toBe(Number.POSITIVE_INFINITY);
  await closeStorage(storage);
  rmSync(dataDir, { recursive: true });
});

test('sends the passive instance a keepalive while the state copy is being made', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'etcd-syncer-feed-'));
  const { storage, response, send } = await setUpFeed(dataDir);
  const copyTo = storage.state.copyTo.bind(storage.state);
  let firstFrame: unknown;
  storage.state.copyTo = async dir => {
    [firstFrame] = await once(response, 'data');
    return await copyTo(dir);
  };
  const sent = send();
  await until(() => firstFrame !== undefined, 'a frame');
  expect(firstFrame).toEqual(partFrame(Buffer.alloc(0)));
  response.resume();
  await sent;
  await closeStorage(storage);
  rmSync(dataDir, { recursive: true });
});
