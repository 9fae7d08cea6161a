import { expect, test, vi } from 'vitest';
import { createLogger } from '../../../src/base/logger.ts';
import { AskedStand } from '../../../src/mirror/source/polled-progress.ts';
import { CatchUp } from '../../../src/server/status/catch-up.ts';

/** What we hold, what the leader is taken to have said, and whether that counts as caught up. */
function following() {
  const here = { commit: 0 };
  const onDone = vi.fn();
  const catchUp = new CatchUp(createLogger({ level: 'silent', format: 'json' }), onDone);
  const leaderCommit: AskedStand = new AskedStand({
    ask: async () => undefined,
    commit: () => here.commit,
    onAnswer: () => catchUp.told(leaderCommit.index, leaderCommit.isMissing),
    signal: new AbortController().signal,
  });
  const come = (commit: number) => {
    here.commit = commit;
    catchUp.confirmed(commit);
  };
  return { leaderCommit, catchUp, come, onDone };
}

test('entries that are on their way at each question are not missing', () => {
  const { leaderCommit, catchUp, come } = following();
  for (let asked = 0; asked < 10; asked += 1) {
    leaderCommit.answered(1_000 * (asked + 1), performance.now());
    expect(leaderCommit.isMissing).toBe(false);
    expect(catchUp.isDone).toBe(asked > 0);
    come(1_000 * (asked + 1) + 500);
  }
});

test('entries that do not come: not caught up until they are here, and level only before', () => {
  const { leaderCommit, catchUp, come, onDone } = following();
  leaderCommit.answered(10, performance.now() - 3_600_000);
  come(10);
  expect(catchUp.isDone).toBe(true);
  for (const index of [5_000, 9_000, 9_000]) leaderCommit.answered(index, performance.now());
  expect([leaderCommit.isMissing, catchUp.isDone]).toEqual([true, false]);
  expect(leaderCommit.sinceLevelMs).toBeGreaterThanOrEqual(3_600_000);
  // A snapshot that is older than the last answer.
  come(8_000);
  expect(catchUp.isDone).toBe(false);
  come(9_000);
  expect(catchUp.isDone).toBe(true);
  expect(onDone).toHaveBeenCalledTimes(2);
  expect(leaderCommit.sinceLevelMs).toBeLessThan(3_600_000);
});
