import { existsSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { expect, onTestFinished, test, vi } from 'vitest';
import { SyncerError } from '../../src/base/errors/errors.ts';
import { runningTasks } from '../../src/base/tasks.ts';
import { loadConfig } from '../../src/config/load.ts';
import type { EtcdClient } from '../../src/etcd/client/etcd-client.ts';
import { saveChanges } from '../../src/old-source/save.ts';
import { saveRehearsal, saveWarnings } from '../../src/old-source/save-rehearsal.ts';
import { useFakeClock } from '../kit/clock.ts';

const LARGER_THAN_ANY_DISK = 2 ** 52;

async function optionsWith(status: () => Promise<object>) {
  const dataDir = await mkdtemp(join(tmpdir(), 'save-rehearsal-'));
  onTestFinished(() => rm(dataDir, { recursive: true }));
  const member = { status, [Symbol.dispose]() {} };
  const client = { status, selectEndpoint: async () => 'a', onNewConnection: () => member };
  return {
    config: loadConfig({ dataDir }, {}),
    from: { client: client as unknown as EtcdClient, name: 'the standby', revision: 1 },
    policy: { compression: 'off', limiter: undefined, logger: pino({ enabled: false }) } as const,
    folder: join(dataDir, 'saved'),
    commonRevision: 0,
    origin: { kind: 'rehearsal' } as const,
    signal: new AbortController().signal,
  };
}

test("a full disk skips the save of a rehearsal's writes, but of no others", async () => {
  const options = await optionsWith(async () => ({ dbSize: LARGER_THAN_ANY_DISK, errors: [] }));
  expect(await saveWarnings(tmpdir(), LARGER_THAN_ANY_DISK)).toHaveLength(1);
  expect(await saveRehearsal(options, () => false)).toEqual({
    unsaved: expect.stringContaining('free, need'),
  });
  expect(existsSync(options.folder)).toBe(false);
  await expect(saveChanges(options)).rejects.toMatchObject({ code: 'SNAPSHOT_WRITE' });
});

test('another error stops an undo, but not a failover', async () => {
  const options = await optionsWith(() => Promise.reject(new SyncerError('DEST_REFUSED', 'no')));
  await expect(saveRehearsal(options, () => false)).rejects.toThrow('no');
  expect(await saveRehearsal(options, () => true)).toEqual({ unsaved: 'no' });
});

test('a save that hangs is given up once a failover has waited for it', async () => {
  const options = await optionsWith(() => new Promise(() => undefined));
  useFakeClock();
  let isFailover = false;
  const saving = saveRehearsal(options, () => isFailover);
  await vi.advanceTimersByTimeAsync(60_000);
  isFailover = true;
  await vi.advanceTimersByTimeAsync(10_000);
  expect(await saving).toEqual({ unsaved: expect.stringContaining('no progress for 10 s') });
  expect(runningTasks()).toEqual([]);
});

test('a failover does not download a large database', async () => {
  const options = await optionsWith(async () => ({ dbSize: 2 ** 30, errors: [] }));
  expect(await saveRehearsal(options, () => true)).toEqual({
    unsaved: expect.stringContaining('does not wait for a snapshot of 1'),
  });
});
