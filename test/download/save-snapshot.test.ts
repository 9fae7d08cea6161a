import fs, { readdirSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { status } from '@grpc/grpc-js';
import { pino } from 'pino';
import { describe, expect, test, vi } from 'vitest';
import { SyncerError } from '../../src/base/errors/errors.ts';
import type { RateLimiter } from '../../src/base/util/rate-limiter.ts';
import type { DatabaseSize } from '../../src/download/database-sizes.ts';
import { saveSnapshot } from '../../src/download/save-snapshot.ts';
import type { StreamListener } from '../../src/etcd/client/connection.ts';
import type { EtcdClient } from '../../src/etcd/client/etcd-client.ts';
import { useFakeClock } from '../kit/clock.ts';
import { Folder } from '../storage/snapshot/file.ts';
import { field } from '../storage/snapshot/records.ts';

const MIB = 1024 * 1024;

/** A member that streams these parts and then behaves as `last` specifies. */
function memberWith(
  parts: Buffer[],
  last: 'end' | 'silence' | 'failure',
  { refusesGzip = false } = {},
) {
  const calls: { isGzip: boolean; isCancelled: boolean }[] = [];
  const snapshot = async (isGzip: boolean, { onMessage, onEnd }: StreamListener) => {
    const call = { isGzip, isCancelled: false };
    calls.push(call);
    setImmediate(() => {
      if (isGzip && refusesGzip)
        return onEnd(new SyncerError('SOURCE_REFUSED', 'no', { status: status.UNIMPLEMENTED }));
      for (const each of parts) onMessage(each);
      if (last === 'failure') onEnd(new SyncerError('SOURCE_UNREACHABLE', 'gone'));
      if (last === 'end') onEnd(undefined);
    });
    const cancel = () => Object.assign(call, { isCancelled: true });
    return { receivedBytes: 0, pause() {}, resume() {}, cancel };
  };
  const connection = {
    endpoint: 'http://a:2379',
    status: async () => ({ header: { member_id: 1 } }),
    snapshot,
    [Symbol.dispose]() {},
  };
  const client = { selectEndpoint: async () => 'a:2379', onNewConnection: () => connection };
  return { client: client as unknown as EtcdClient, calls };
}

const policy = {
  compression: 'auto',
  limiter: undefined,
  logger: pino({ enabled: false }),
} as const;

const part = (text: string, remaining: number): Buffer =>
  Buffer.concat([field(2, remaining), field(3, text)]);

/** Reports the bytes in use of a database with a 100 MiB quota, one value for each poll. */
function sizesOf(...used: number[]) {
  const read = async (): Promise<readonly DatabaseSize[]> => {
    const usedBytes = (used.length > 1 ? used.shift() : used[0]) ?? 0;
    const size = { memberId: 1n, entries: 0, bytes: 50 * MIB, quotaBytes: 100 * MIB };
    return [{ ...size, usedBytes }];
  };
  return { read };
}

describe('a snapshot requested from the source', () => {
  test('is saved as it arrives, with progress reports', async () => {
    using folder = new Folder();
    const { client } = memberWith([part('data', 6), part('base', 2), part('!!', 0)], 'end');
    const reports: number[][] = [];
    const file = await saveSnapshot({
      client,
      sizes: sizesOf(MIB),
      dir: folder.path('snapshot'),
      policy,
      onProgress: (...progress) => reports.push(progress),
      signal: new AbortController().signal,
    });
    expect(readFileSync(file, 'utf8')).toBe('database!!');
    expect(reports).toEqual([
      [4, 10],
      [8, 10],
      [10, 10],
    ]);
  });

  test("is cancelled before the member's database is full", async () => {
    using folder = new Folder();
    const { client, calls } = memberWith([part('data', 6)], 'silence');
    const saving = saveSnapshot({
      client,
      sizes: sizesOf(50 * MIB, 80 * MIB),
      dir: folder.dir,
      policy,
      signal: new AbortController().signal,
    });
    await expect(saving).rejects.toMatchObject({ code: 'SOURCE_SPACE' });
    expect(calls).toEqual([{ isGzip: false, isCancelled: true }]);
  });

  test('is requested again without gzip if the member refuses that', async () => {
    using folder = new Folder();
    const { client, calls } = memberWith([part('data', 0)], 'end', { refusesGzip: true });
    const file = await saveSnapshot({
      client,
      sizes: sizesOf(MIB),
      dir: folder.dir,
      policy: { ...policy, compression: 'on' },
      signal: new AbortController().signal,
    });
    expect(readFileSync(file, 'utf8')).toBe('data');
    expect(calls.map(({ isGzip }) => isGzip)).toEqual([true, false]);
  });

  test.for([
    ['stays in gzip on a slow link', [500, 100], [false, true]],
    ['drops gzip if that is slower', [500, 2_000, 500], [false, true, false]],
    [
      'returns to gzip once if the link slows down',
      [500, 1_500, 5_000, 15_000],
      [false, true, false, true],
    ],
  ] as const)('%s', async ([, chunkMs, expected]) => {
    useFakeClock();
    using folder = new Folder();
    const chunk = 'x'.repeat(MIB / 8);
    const parts = Array.from({ length: 20 }, (_, i) => part(chunk, (19 - i) * chunk.length));
    const { client, calls } = memberWith(parts, 'end');
    const take = async () => void vi.advanceTimersByTime(chunkMs[calls.length - 1] ?? 0);
    const file = await saveSnapshot({
      client,
      sizes: { read: async () => [] },
      dir: folder.dir,
      policy: { ...policy, limiter: { take } as unknown as RateLimiter },
      signal: new AbortController().signal,
    });
    expect(calls.map(({ isGzip }) => isGzip)).toEqual(expected);
    expect(readFileSync(file).length).toBe(parts.length * chunk.length);
    expect(readdirSync(folder.dir)).toHaveLength(1);
  });

  test("fails with the caller's error if it stalls and the caller cannot wait", async () => {
    using folder = new Folder();
    const { client, calls } = memberWith([part('data', 6)], 'silence');
    const stall = { timeoutMs: 10, error: new SyncerError('FAILBACK_FAILED', 'stalled') };
    const { signal } = new AbortController();
    const options = { client, sizes: sizesOf(MIB), dir: folder.dir, policy, stall, signal };
    await expect(saveSnapshot(options)).rejects.toBe(stall.error);
    expect(calls).toHaveLength(1);
    expect(readdirSync(folder.dir)).toEqual([]);
  });

  test('leaves no file, even if it fails before the first byte is written', async () => {
    using folder = new Folder();
    const { client } = memberWith([], 'failure');
    const { signal } = new AbortController();
    const options = { client, sizes: sizesOf(MIB), dir: folder.dir, policy, signal };
    const { open } = fs;
    // A busy disk creates the file only after the download has failed.
    using _ = vi
      .spyOn(fs, 'open')
      .mockImplementation((...args) => void setTimeout(open, 20, ...args));
    await expect(saveSnapshot(options)).rejects.toMatchObject({ code: 'SOURCE_UNREACHABLE' });
    await sleep(100);
    expect(readdirSync(folder.dir)).toEqual([]);
  });

  test('fails with the cause when the stream breaks or is stopped', async () => {
    using folder = new Folder();
    const stop = new AbortController();
    const options = {
      sizes: sizesOf(MIB),
      dir: folder.dir,
      policy,
      signal: stop.signal,
    };
    const { client } = memberWith([part('data', 6)], 'failure');
    await expect(saveSnapshot({ ...options, client })).rejects.toMatchObject({
      code: 'SOURCE_UNREACHABLE',
    });
    const saving = saveSnapshot({ ...options, ...memberWith([], 'silence') });
    stop.abort(new Error('stopped'));
    await expect(saving).rejects.toThrow('stopped');
    expect(readdirSync(folder.dir)).toEqual([]);
  });
});
