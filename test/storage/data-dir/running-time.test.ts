import { expect, test } from 'vitest';
import { cutoffOf, neededRuns, type Run } from '../../../src/storage/data-dir/running-time.ts';

const RETENTION_MS = 100;
const run = (fromMs: number, toMs: number): Run => ({ from_ms: fromMs, length_ms: toMs - fromMs });

test.each<[string, Run[], number]>([
  ['follows a steady clock', [run(1_000, 1_300)], 1_200],
  ['follows it from the first start', [run(1_000, 1_030)], 930],
  ['does not follow a clock that jumps ahead', [run(1_000, 1_300), run(9_000, 9_010)], 1_210],
  ['nor after restarts', [run(1_000, 1_300), run(9_000, 9_010), run(9_020, 9_030)], 1_220],
  ['catches up a retention after an outage', [run(1_000, 1_300), run(9_000, 9_100)], 9_000],
  [
    'spares what a clock that was behind has dated',
    [run(1_000, 1_300), run(5, 15), run(1_310, 1_320)],
    5,
  ],
  [
    'goes on after a clock that was ahead',
    [run(1_000, 1_300), run(9_000, 9_010), run(1_310, 1_320)],
    1_220,
  ],
])('the cutoff %s', (_, runs, expected) => {
  expect(cutoffOf(runs, RETENTION_MS)).toBe(expected);
});

test('runs from before the longest retention are forgotten', () => {
  const runs = [run(0, 500), run(600, 660), run(700, 750)];
  expect(neededRuns(runs, RETENTION_MS)).toEqual(runs.slice(1));
});

test('a restart loop under a wrong clock does not displace the last right time', () => {
  const loop = Array.from({ length: 1_000 }, (_, i) => run(9_000 + i, 9_000 + i));
  const kept = neededRuns([run(1_000, 1_000), ...loop], RETENTION_MS);
  expect([kept.length, cutoffOf(kept, RETENTION_MS)]).toEqual([1_000, 900]);
});
