import { expect, test, vi } from 'vitest';
import { createLogger } from '../../../src/base/logger.ts';
import { AskedStand } from '../../../src/mirror/source/polled-progress.ts';
import { CatchUp } from '../../../src/server/status/catch-up.ts';

/** Connects the local commit index, the leader's polled commit index and the catch-up tracker. */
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

test('does not count entries that are in flight at each poll as missing', () => {
  const { leaderCommit, catchUp, come } = following();
  for (let asked = 0; asked < 10; asked += 1) {
    leaderCommit.answered(1_000 * (asked + 1), performance.now());
    expect(leaderCommit.isMissing).toBe(false);
    expect(catchUp.isDone).toBe(asked > 0);
    come(1_000 * (asked + 1) + 500);
  }
});

test('is not caught up while entries are missing, and remembers when it last was', () => {
  const { leaderCommit, catchUp, come, onDone } = following();
  leaderCommit.answered(10, performance.now() - 3_600_000);
  come(10);
  expect(catchUp.isDone).toBe(true);
  for (const index of [5_000, 9_000, 9_000]) leaderCommit.answered(index, performance.now());
  expect([leaderCommit.isMissing, catchUp.isDone]).toEqual([true, false]);
  expect(leaderCommit.sinceLevelMs).toBeGreaterThanOrEqual(3_600_000);
  // A snapshot older than the leader's last response.
  come(8_000);
  expect(catchUp.isDone).toBe(false);
  come(9_000);
  expect(catchUp.isDone).toBe(true);
  expect(onDone).toHaveBeenCalledTimes(2);
  expect(leaderCommit.sinceLevelMs).toBeLessThan(3_600_000);
});
