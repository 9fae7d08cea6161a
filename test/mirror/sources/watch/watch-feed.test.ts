import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { createLogger } from '../../../../src/base/logger.ts';
import type { ByteString } from '../../../../src/base/model/bytes.ts';
import { EntryLog } from '../../../../src/mirror/sources/watch/entry-log.ts';
import { LeaseCache, type LeaseCacheOptions } from '../../../../src/watch/lease-cache.ts';
import { WatchFeed, type WatchFeedOptions } from '../../../../src/watch/watch-feed.ts';
import { until } from '../../../kit/until.ts';
import { FakeStream, watchResponse } from './kit.ts';

/** Longer than a progress notification can run ahead of earlier events. */
const OVERTAKEN_MS = 1_200;

/**
 * Starts a feed of these prefixes after revision 10. `first` supplies the first message of each new
 * stream.
 */
async function start(
  prefixes: readonly string[],
  more: Partial<WatchFeedOptions> = {},
  first = (_: number): Record<string, unknown> => ({ created: true }),
) {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-feed-'));
  const log = await EntryLog.open(dir, 1n, 2 ** 30);
  await log.reset(10);
  const streams: FakeStream[] = [];
  let logins = 0;
  const client: WatchFeedOptions['client'] = {
    dropToken: () => {
      logins += 1;
    },
    watchBytes: async ({ start_revision }, _, listener) => {
      const stream = new FakeStream(Number(start_revision), listener);
      stream.send(watchResponse([], first(logins)));
      streams.push(stream);
      return stream;
    },
  };
  const abort = new AbortController();
  const ignore = (): void => undefined;
  const feed = new WatchFeed(
    {
      client,
      ranges: prefixes.map(key => ({ start: key as ByteString, end: `${key}~` as ByteString })),
      log,
      leases: new LeaseCache({} as LeaseCacheOptions),
      isProgressReliable: () => true,
      maxProgress: () => Number.POSITIVE_INFINITY,
      verify: async () => undefined,
      answersProgress: () => true,
      isUnchanged: async () => false,
      ...{
        onContact: ignore,
        onAppended: ignore,
        onFull: ignore,
        onWaitingForSpace: ignore,
        onLate: ignore,
      },
      ...{ onHeldBack: ignore, onGap: ignore, onError: ignore, onFailed: ignore },
      logger: createLogger({ level: 'silent', format: 'json' }),
      signal: abort.signal,
      ...more,
    },
    10,
  );
  const ended = feed.run().catch((error: unknown) => error);
  onTestFinished(async () => {
    abort.abort();
    await ended;
    await log.close();
    rmSync(dir, { recursive: true });
  });
  return { feed, log, streams, ended };
}

test('trusts a progress notification that may have overtaken events only if its stream stays open and quiet', async () => {
  const { feed, log, streams } = await start(['a'], { isProgressReliable: () => false });
  await until(() => feed.isOpen, 'the watch to open');
  // The stream responds once, then hangs.
  streams[0]?.send(watchResponse([], { header: { revision: 500 } }));
  await sleep(OVERTAKEN_MS);
  streams[0]?.end();
  await until(() => streams.length === 2 && feed.isOpen, 'a second stream to open');
  expect([streams[1]?.from, log.last]).toEqual([11, 10]);
  (streams[1] as FakeStream).progress = 500;
  await feed.waitForLog(500);
});

test('does not keep requesting progress from an idle range while that progress cannot be trusted yet', async () => {
  let maxProgress = 10;
  let heldBack = 0;
  const onHeldBack = (): void => {
    heldBack += 1;
  };
  const { feed, streams } = await start(['a', 'b'], { maxProgress: () => maxProgress, onHeldBack });
  await until(() => feed.isOpen, 'the watches to open');
  const [busy, quiet] = streams as [FakeStream, FakeStream];
  quiet.progress = 11;
  busy.put('a', 11);
  await until(() => heldBack > 0, 'the feed to request a poll');
  expect(quiet.asked).toBe(0);
  maxProgress = 11;
  await until(() => feed.released === 11, 'the event to be released');
});

test('pauses a range that is far ahead until the other range catches up', async () => {
  const { feed, streams } = await start(['a', 'b']);
  await until(() => feed.isOpen, 'the watches to open');
  const [fast, slow] = streams as [FakeStream, FakeStream];
  for (let revision = 11; revision <= 40; revision += 1) {
    fast.put('a', revision, 'v'.repeat(1024 * 1024));
  }
  await until(() => fast.isPaused, 'the fast stream to pause');
  expect([fast.queued.length > 0, slow.isPaused]).toEqual([true, false]);
  slow.progress = 40;
  await feed.waitForLog(40);
});

test('ignores a read that finds a range unchanged if an event arrived in the meantime', async () => {
  const reads: number[][] = [];
  const { feed, streams } = await start(['a'], {
    answersProgress: () => false,
    isUnchanged: async (_, revisions) => {
      reads.push(revisions);
      if (reads.length > 1) return false;
      // Created at 11 and deleted at 12, so the range looks the same at 10 and 20.
      streams[0]?.put('a', 11);
      await feed.waitForLog(11);
      return true;
    },
  });
  feed.requestProgress(20);
  await until(() => reads.length === 2, 'a second read');
  expect([reads, feed.released, streams[0]?.asked]).toEqual([
    [
      [10, 20],
      [11, 20],
    ],
    11,
    0,
  ]);
});

test('starts another fsync for events that arrive during one', async () => {
  const { feed, log, streams } = await start(['a']);
  await until(() => feed.isOpen, 'the watch to open');
  const sync = log.sync.bind(log);
  log.sync = async () => {
    await sync();
    if (log.last > 11) return;
    streams[0]?.put('a', 12);
    await feed.waitForLog(12);
  };
  streams[0]?.put('a', 11);
  await until(() => log.durable === 12, 'the second revision to be durable');
});

test('treats "permission denied" as final only with a fresh token', async () => {
  const refusal = { created: true, canceled: true, cancel_reason: 'etcdserver: permission denied' };
  const forgotten = await start(['a'], {}, logins => (logins === 0 ? refusal : { created: true }));
  await until(() => forgotten.feed.isOpen, 'the watch to open');
  const forbidden = await start(['a'], {}, () => refusal);
  expect(await forbidden.ended).toMatchObject({ code: 'SOURCE_PERMISSION' });
});

test('a full log still receives the events that a full read is waiting for', async () => {
  const { feed, log, streams } = await start(['a']);
  await until(() => feed.isOpen, 'the watch to open');
  const [stream] = streams as [FakeStream];
  vi.spyOn(log, 'isFull', 'get').mockReturnValue(true);
  stream.put('a', 11);
  await until(() => stream.isPaused, 'the watch to pause');
  stream.put('a', 12);
  const waiting = feed.waitForLog(12);
  expect(stream.isPaused && stream.queued.length > 0).toBe(false);
  await waiting;
  stream.put('a', 13);
  await until(() => stream.isPaused, 'the watch to pause again');
});
