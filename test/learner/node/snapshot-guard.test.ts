import { beforeEach, expect, test, vi } from 'vitest';
import type { SyncerError } from '../../../src/base/errors/errors.ts';
import type { Member } from '../../../src/base/model/changes.ts';
import type { DatabaseSize } from '../../../src/download/database-sizes.ts';
import { SnapshotGuard } from '../../../src/learner/node/snapshot-guard.ts';
import { useFakeClock } from '../../kit/clock.ts';

const MB = 1_000_000;
const SENDER = 0xa1n;
const members = [{ id: 0xb2n }, { id: SENDER }] as unknown as Member[];

let reported: string[];
let asked: readonly bigint[];
let sizeOf: (seconds: number) => Partial<DatabaseSize> | undefined;
let committed: number;
let caughtUpAtMs: number | undefined;

beforeEach(() => {
  useFakeClock();
  reported = [];
  asked = [];
  committed = 0;
  caughtUpAtMs = undefined;
});

function guard(): SnapshotGuard {
  const startMs = performance.now();
  return new SnapshotGuard({
    members: () => members,
    committed: () => committed,
    received: () => 0,
    untilReceived: async () => false,
    arrivedMs: () => 0,
    readCommitIndex: async () => 0,
    signal: new AbortController().signal,
    msSinceCaughtUp: () =>
      caughtUpAtMs === undefined ? undefined : performance.now() - caughtUpAtMs,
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
async function simulateTransfer(by: SnapshotGuard, seconds: number) {
  const startMs = performance.now();
  const end = new AbortController();
  let reason: SyncerError | undefined;
  const watching = by.watch({
    from: SENDER,
    receivedBytes: () => (performance.now() - startMs) * 1_000,
    ended: end.signal,
    abort: error => {
      reason ??= error as SyncerError;
      end.abort();
    },
  });
  const elapsed = (): number => (performance.now() - startMs) / 1_000;
  while (!end.signal.aborted && elapsed() < seconds) await vi.advanceTimersByTimeAsync(100);
  end.abort();
  await watching;
  return { code: reason?.code, seconds: elapsed() };
}

test("aborts a transfer if the sender's database is filling up, and lets it finish otherwise", async () => {
  sizeOf = seconds => ({ usedBytes: (84 + 5 * seconds) * MB });
  const { code, seconds } = await simulateTransfer(guard(), 84);
  expect(code).toBe('SOURCE_SPACE');
  expect(seconds).toBeLessThan(7);
  expect(asked).toEqual([SENDER]);
  sizeOf = () => ({});
  expect(await simulateTransfer(guard(), 84)).toMatchObject({ code: undefined });
  expect(reported).toEqual([]);
});

test('reports an unknown quota or size once per transfer, and falls back on an estimate', async () => {
  sizeOf = () => ({ quotaBytes: undefined });
  expect(await simulateTransfer(guard(), 84)).toMatchObject({ code: undefined });
  expect(reported).toEqual(['SOURCE_SPACE_UNKNOWN']);
  sizeOf = () => undefined;
  const unseen = simulateTransfer(guard(), 84);
  await vi.advanceTimersByTimeAsync(200);
  committed = 100_000;
  expect(await unseen).toMatchObject({ code: 'SOURCE_SPACE' });
  expect(reported).toEqual(['SOURCE_SPACE_UNKNOWN', 'SOURCE_SPACE_UNKNOWN']);
});

test('pauses after the second consecutive snapshot, until the learner has caught up', async () => {
  sizeOf = () => ({});
  const all = guard();
  for (let round = 0; round < 2; round += 1) {
    expect(await simulateTransfer(all, 20)).toMatchObject({ code: undefined });
    await all.waitForBacklog();
  }
  expect(await simulateTransfer(all, 20)).toMatchObject({ code: 'SNAPSHOT_ROUNDS', seconds: 0 });
  await vi.advanceTimersByTimeAsync(20_000);
  expect(await simulateTransfer(all, 20)).toMatchObject({ code: undefined });
  await all.waitForBacklog();
  await vi.advanceTimersByTimeAsync(20_000);
  expect(await simulateTransfer(all, 20)).toMatchObject({ code: 'SNAPSHOT_ROUNDS' });
  caughtUpAtMs = performance.now();
  expect(await simulateTransfer(all, 20)).toMatchObject({ code: undefined });
});
