import { expect, test, vi } from 'vitest';
import { createLogger } from '../../../src/base/logger.ts';
import { CatchUp } from '../../../src/server/status/progress/catch-up.ts';
import { PolledProgress } from '../../../src/server/status/progress/polled-progress.ts';
import { useFakeClock } from '../../kit/clock.ts';

/** Connects the local commit index, the leader's polled commit index and the catch-up tracker. */
function setUp() {
  const local = { commit: 0 };
  const onDone = vi.fn();
  const catchUp = new CatchUp(createLogger({ level: 'silent', format: 'json' }), onDone);
  const leaderCommit: PolledProgress = new PolledProgress({
    ask: async () => undefined,
    commit: () => local.commit,
    onAnswer: () => catchUp.sourceCommitted(leaderCommit.index, leaderCommit.isMissing),
    signal: new AbortController().signal,
  });
  const come = (commit: number) => {
    local.commit = commit;
    catchUp.confirmed(commit);
  };
  return { leaderCommit, catchUp, come, onDone };
}

test('does not count entries that are in flight at each poll as missing', () => {
  const { leaderCommit, catchUp, come } = setUp();
  for (let poll = 0; poll < 10; poll += 1) {
    leaderCommit.recordResponse(1_000 * (poll + 1), performance.now());
    expect(leaderCommit.isMissing).toBe(false);
    expect(catchUp.isDone).toBe(poll > 0);
    come(1_000 * (poll + 1) + 500);
  }
});

test('is not caught up while entries are missing, and remembers when it last was', () => {
  const { leaderCommit, catchUp, come, onDone } = setUp();
  leaderCommit.recordResponse(10, performance.now() - 3_600_000);
  come(10);
  expect(catchUp.isDone).toBe(true);
  for (const index of [5_000, 9_000, 9_000]) leaderCommit.recordResponse(index, performance.now());
  expect([leaderCommit.isMissing, catchUp.isDone]).toEqual([true, false]);
  expect(leaderCommit.msSinceCaughtUp).toBeGreaterThanOrEqual(3_600_000);
  // A snapshot older than the leader's last response.
  come(8_000);
  expect(catchUp.isDone).toBe(false);
  come(9_000);
  expect(catchUp.isDone).toBe(true);
  expect(onDone).toHaveBeenCalledTimes(2);
  expect(leaderCommit.msSinceCaughtUp).toBeLessThan(3_600_000);
});

/** The learner follows a quiet source for two polls. Then entries arrive for 500 ms. */
async function afterBurst(polled: number) {
  useFakeClock();
  const local = { commit: 0, heardMs: 0 };
  const progress = new PolledProgress({
    ask: async () => undefined,
    commit: () => local.commit,
    onAnswer: () => undefined,
    silentMs: () => performance.now() - local.heardMs,
    signal: new AbortController().signal,
  });
  for (const _ of [1, 2]) {
    progress.recordResponse(polled, performance.now());
    await vi.advanceTimersByTimeAsync(2_000);
  }
  while (local.commit < 1_500) {
    await vi.advanceTimersByTimeAsync(10);
    [local.commit, local.heardMs] = [local.commit + 30, performance.now()];
    progress.noteArrival(local.commit);
  }
  return { progress, local };
}

test('counts a burst that was under way when the source fell silent', async () => {
  const { progress } = await afterBurst(0);
  expect(progress.rate).toBe(0);
  await vi.advanceTimersByTimeAsync(30_000);
  expect(progress.rate).toBe(1_500);
});

test('counts neither a burst that had ended, nor a backlog', async () => {
  const ended = await afterBurst(0);
  await vi.advanceTimersByTimeAsync(2_000);
  ended.local.heardMs = performance.now();
  const backlog = await afterBurst(1_500);
  await vi.advanceTimersByTimeAsync(30_000);
  expect([ended.progress.rate, backlog.progress.rate]).toEqual([0, 0]);
});
