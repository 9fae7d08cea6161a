import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import type { ByteString } from '../../src/model/bytes.ts';
import { createLogger } from '../../src/ops/logger.ts';
import { LeaseBook, type LeaseBookOptions } from '../../src/watch/lease-book.ts';
import { StepLog } from '../../src/watch/step-log.ts';
import { WatchFeed, type WatchFeedOptions } from '../../src/watch/watch-feed.ts';
import { until } from '../kit/until.ts';
import { watchResponse } from './kit.ts';

/** Longer than events may be overtaken by a progress notification. */
const OVERTAKEN_MS = 1_200;

/** A watch as a source serves it, which answers each question for its progress once `progress` is set. */
class Stream extends PassThrough {
  readonly from: number;
  progress = 0;
  asked = 0;

  constructor(from: number) {
    super({ objectMode: true });
    this.from = from;
  }

  override write(): boolean {
    this.asked += 1;
    const header = { revision: this.progress };
    if (this.progress > 0) setImmediate(() => this.push(watchResponse([], { header })));
    return true;
  }

  put(key: string, revision: number, value = ''): void {
    this.push(watchResponse([{ key, revision, version: 1, value }]));
  }

  cancel(): void {
    this.destroy(new Error('cancelled'));
  }
}

/** A feed of these prefixes that begins after revision 10. `first` is what each new stream says first. */
async function start(
  prefixes: readonly string[],
  more: Partial<WatchFeedOptions> = {},
  first = (_: number): Record<string, unknown> => ({ created: true }),
) {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-feed-'));
  const log = await StepLog.open(dir, 1n, 2 ** 30);
  await log.reset(10);
  const streams: Stream[] = [];
  let logins = 0;
  const client = {
    endpoint: 'a',
    failOver: () => undefined,
    dropTokenAfter: () => false,
    dropToken: () => {
      logins += 1;
    },
    watchBytes: async ({ start_revision }: { start_revision: unknown }) => {
      const stream = new Stream(Number(start_revision));
      stream.push(watchResponse([], first(logins)));
      streams.push(stream);
      return stream;
    },
  } as unknown as WatchFeedOptions['client'];
  const ending = new AbortController();
  const ignore = (): void => undefined;
  const feed = new WatchFeed(
    {
      client,
      ranges: prefixes.map(key => ({ start: key as ByteString, end: `${key}~` as ByteString })),
      log,
      leases: new LeaseBook({} as LeaseBookOptions),
      isProgressTrue: () => true,
      mostProgress: () => Number.POSITIVE_INFINITY,
      prove: async () => undefined,
      ...{ onHeard: ignore, onKept: ignore, onFull: ignore, onWaiting: ignore, onLate: ignore },
      ...{ onHeldBack: ignore, onCompacted: ignore, onTrouble: ignore, onFailed: ignore },
      logger: createLogger({ level: 'silent', format: 'json' }),
      signal: ending.signal,
      ...more,
    },
    10,
  );
  const ended = feed.run().catch((error: unknown) => error);
  onTestFinished(async () => {
    ending.abort();
    await ended;
    await log.close();
    rmSync(dir, { recursive: true });
  });
  return { feed, log, streams, ended };
}

test('a progress that may have overtaken events counts only while its stream lives on, and stays quiet', async () => {
  const { feed, log, streams } = await start(['a'], { isProgressTrue: () => false });
  await until(() => feed.isOpen, 'the watch');
  // It answers once, and hangs.
  streams[0]?.push(watchResponse([], { header: { revision: 500 } }));
  await sleep(OVERTAKEN_MS);
  streams[0]?.end();
  await until(() => streams.length === 2 && feed.isOpen, 'another stream');
  expect([streams[1]?.from, log.last]).toEqual([11, 10]);
  (streams[1] as Stream).progress = 500;
  await feed.kept(500);
});

test('a range at rest is not asked on and on for a progress that does not count yet', async () => {
  let most = 10;
  let heldBack = 0;
  const onHeldBack = (): void => {
    heldBack += 1;
  };
  const { feed, streams } = await start(['a', 'b'], { mostProgress: () => most, onHeldBack });
  await until(() => feed.isOpen, 'the watches');
  const [busy, quiet] = streams as [Stream, Stream];
  quiet.progress = 11;
  busy.put('a', 11);
  await until(() => heldBack > 0, 'the wish for a look');
  expect(quiet.asked).toBe(0);
  most = 11;
  await until(() => feed.released === 11, 'the event');
});

test('a range that is far ahead of another one is not read until that has caught up', async () => {
  const { feed, streams } = await start(['a', 'b']);
  await until(() => feed.isOpen, 'the watches');
  const [fast, slow] = streams as [Stream, Stream];
  for (let revision = 11; revision <= 40; revision += 1) {
    fast.put('a', revision, 'v'.repeat(1024 * 1024));
  }
  await until(() => fast.isPaused(), 'a pause');
  expect([fast.readableLength > 0, slow.isPaused()]).toEqual([true, false]);
  slow.progress = 40;
  await feed.kept(40);
});

test('what comes during an fsync gets one of its own', async () => {
  const { feed, log, streams } = await start(['a']);
  await until(() => feed.isOpen, 'the watch');
  const sync = log.sync.bind(log);
  log.sync = async () => {
    await sync();
    if (log.last > 11) return;
    streams[0]?.put('a', 12);
    await feed.kept(12);
  };
  streams[0]?.put('a', 11);
  await until(() => log.durable === 12, 'the second revision on disk');
});

test('"permission denied" is believed only of a new token', async () => {
  const refusal = { created: true, canceled: true, cancel_reason: 'etcdserver: permission denied' };
  const forgotten = await start(['a'], {}, logins => (logins === 0 ? refusal : { created: true }));
  await until(() => forgotten.feed.isOpen, 'the watch');
  const forbidden = await start(['a'], {}, () => refusal);
  expect(await forbidden.ended).toMatchObject({ code: 'SOURCE_PERMISSION' });
});
