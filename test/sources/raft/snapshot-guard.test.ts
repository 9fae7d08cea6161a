import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import type { SyncerError } from '../../../src/base/errors/errors.ts';
import type { Member } from '../../../src/base/model/changes.ts';
import type { DatabaseSize } from '../../../src/mirror/source/database-sizes.ts';
import { SnapshotGuard } from '../../../src/sources/raft/snapshot-guard.ts';

const MB = 1_000_000;
const SENDER = 0xa1n;
const members = [{ id: 0xb2n }, { id: SENDER }] as unknown as Member[];

let reported: string[];
let asked: readonly bigint[];
let sizeOf: (seconds: number) => Partial<DatabaseSize> | undefined;
let committed: number;
let levelMs: number | undefined;

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
  reported = [];
  asked = [];
  committed = 0;
  levelMs = undefined;
});

afterEach(() => {
  vi.useRealTimers();
});

function guard(): SnapshotGuard {
  const startMs = performance.now();
  return new SnapshotGuard({
    members: () => members,
    committed: () => committed,
    received: () => 0,
    untilReceived: async () => false,
    arrivedMs: () => 0,
    askCommitted: async () => 0,
    signal: new AbortController().signal,
    sinceLevelMs: () => (levelMs === undefined ? undefined : performance.now() - levelMs),
    report: ({ code }) => reported.push(code),
    sizes: {
      read: async found => {
        asked = found.map(({ id }) => id);
        const size = sizeOf((performance.now() - startMs) / 1_000);
        const all = { memberId: SENDER, bytes: 84 * MB, entries: 0, quotaBytes: 200 * MB };
        return size === undefined ? [] : [{ ...all, usedBytes: 84 * MB, ...size }];
      },
    },
  });
}

/**
 * Simulates a transfer of the given duration at 1 MB/s. Returns the code it was aborted with, if
 * any, and the elapsed time.
 */
async function transferred(by: SnapshotGuard, seconds: number) {
  const startMs = performance.now();
  const end = new AbortController();
  let reason: SyncerError | undefined;
  const watching = by.watch({
    from: SENDER,
    receivedBytes: () => (performance.now() - startMs) * 1_000,
    ended: end.signal,
    breakOff: error => {
      reason ??= error as SyncerError;
      end.abort();
    },
  });
  const passed = (): number => (performance.now() - startMs) / 1_000;
  while (!end.signal.aborted && passed() < seconds) await vi.advanceTimersByTimeAsync(100);
  end.abort();
  await watching;
  return { code: reason?.code, seconds: passed() };
}

test("aborts a transfer if the sender's database is filling up, and lets it finish otherwise", async () => {
  sizeOf = seconds => ({ usedBytes: (84 + 5 * seconds) * MB });
  const { code, seconds } = await transferred(guard(), 84);
  expect(code).toBe('SOURCE_SPACE');
  expect(seconds).toBeLessThan(7);
  expect(asked).toEqual([SENDER]);
  sizeOf = () => ({});
  expect(await transferred(guard(), 84)).toMatchObject({ code: undefined });
  expect(reported).toEqual([]);
});

test('reports an unknown quota or size once per transfer, and falls back on an estimate', async () => {
  sizeOf = () => ({ quotaBytes: undefined });
  expect(await transferred(guard(), 84)).toMatchObject({ code: undefined });
  expect(reported).toEqual(['SOURCE_SPACE_UNKNOWN']);
  sizeOf = () => undefined;
  const unseen = transferred(guard(), 84);
  await vi.advanceTimersByTimeAsync(200);
  committed = 100_000;
  expect(await unseen).toMatchObject({ code: 'SOURCE_SPACE' });
  expect(reported).toEqual(['SOURCE_SPACE_UNKNOWN', 'SOURCE_SPACE_UNKNOWN']);
});

test('pauses after the second consecutive snapshot, until the learner has caught up', async () => {
  sizeOf = () => ({});
  const all = guard();
  for (let round = 0; round < 2; round += 1) {
    expect(await transferred(all, 20)).toMatchObject({ code: undefined });
    await all.taken();
  }
  expect(await transferred(all, 20)).toMatchObject({ code: 'SNAPSHOT_ROUNDS', seconds: 0 });
  await vi.advanceTimersByTimeAsync(20_000);
  expect(await transferred(all, 20)).toMatchObject({ code: undefined });
  await all.taken();
  await vi.advanceTimersByTimeAsync(20_000);
  expect(await transferred(all, 20)).toMatchObject({ code: 'SNAPSHOT_ROUNDS' });
  levelMs = performance.now();
  expect(await transferred(all, 20)).toMatchObject({ code: undefined });
});
