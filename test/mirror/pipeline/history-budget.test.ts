import { expect, test } from 'vitest';
import { HistoryBudget } from '../../../src/mirror/pipeline/history-budget.ts';

const QUOTA = 10_000;

/** Overwrites keys with one byte in each revision. */
function overwrite(liveBytes: number, revisions: number, restartEvery = Number.POSITIVE_INFINITY) {
  let budget = new HistoryBudget();
  let [compacted, peak] = [0, 0];
  const spared: number[] = [];
  for (let revision = 1; revision <= revisions; revision += 1) {
    if (revision % restartEvery === 0) budget = new HistoryBudget();
    const usage = { revision, bytes: liveBytes + revision - compacted, quotaBytes: QUOTA };
    peak = Math.max(peak, usage.bytes);
    const target = budget.observe(usage);
    if (target === undefined) continue;
    compacted = target;
    spared.push(revision - target);
    budget.renew(usage);
  }
  return { peak, spared };
}

test('a quiet standby keeps all of its history, however large its data is', () => {
  expect(overwrite(0.8 * QUOTA, 100).spared).toEqual([]);
});

test.each([0, 5_000, 9_000])('the history takes about a fifth of what %i bytes leave', live => {
  const { peak, spared } = overwrite(live, 5 * QUOTA);
  expect(peak - live).toBeLessThan((QUOTA - live) / 4);
  expect(Math.min(...spared)).toBeGreaterThan((QUOTA - live) / 12);
});

test('frequent restarts do not let the standby fill up', () => {
  expect(overwrite(0, 5 * QUOTA, 100).peak).toBeLessThan(QUOTA);
});

test('a compaction stays due until it has succeeded', () => {
  const budget = new HistoryBudget();
  const at = (revision: number) => budget.observe({ revision, bytes: revision, quotaBytes: QUOTA });
  expect([7, 2_000, 2_001].map(at)).toEqual([undefined, 7, 7]);
});
