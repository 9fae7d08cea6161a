import { expect, test } from 'vitest';
import { Arrivals } from '../../src/history/record/arrivals.ts';
import { encodeMark, TimeMarks } from '../../src/history/store/time-marks.ts';

/** Heartbeats from a source with which the log is caught up. */
function idle(arrivals: Arrivals, fromMs: number, toMs: number): void {
  for (let nowMs = fromMs; nowMs <= toMs; nowMs += 100) arrivals.contact(nowMs, nowMs);
}

function marksOf(arrivals: Arrivals): TimeMarks {
  return new TimeMarks(Buffer.concat(arrivals.take(Number.POSITIVE_INFINITY).map(encodeMark)));
}

test('a time never includes an entry that arrived later', () => {
  const arrivals = new Arrivals(0);
  idle(arrivals, 0, 500);
  for (const [i, nowMs] of [600, 610, 700].entries()) arrivals.commit(i + 1, nowMs);
  const marks = marksOf(arrivals);
  expect([605, 610, 699, 700].map(timeMs => marks.indexAt(timeMs))).toEqual([0, 2, 2, 3]);
});

test('a quiet minute before an outage is not part of its gap', () => {
  const arrivals = new Arrivals(5);
  idle(arrivals, 0, 60_000);
  arrivals.commit(7, 70_000);
  arrivals.commit(9, 70_500);
  idle(arrivals, 71_000, 72_000);
  arrivals.commit(10, 72_100);
  const marks = marksOf(arrivals);
  for (const timeMs of [30_500, 60_000, 70_500, 72_050])
    expect(marks.gapAt(timeMs)).toBeUndefined();
  for (const timeMs of [60_001, 70_200])
    expect(marks.gapAt(timeMs)).toEqual({ fromMs: 60_000, toMs: 70_500 });
  expect([6, 10].map(index => marks.arrivalOf(index)?.isLate)).toEqual([true, false]);
});

test('the start of a gap can be restored, even if a new file repeats its mark', () => {
  const last = { index: 5, timeMs: 100, isLate: false };
  const all = [last, { ...last, isLate: true }, { index: 6, timeMs: 900, isLate: true }];
  const marks = new TimeMarks(Buffer.concat(all.map(encodeMark)));
  expect([100, 101].map(timeMs => marks.gapAt(timeMs)?.fromMs)).toEqual([undefined, 100]);
});

test('an outage without writes is no gap', () => {
  const arrivals = new Arrivals(5);
  idle(arrivals, 0, 1_000);
  idle(arrivals, 60_000, 61_000);
  expect(marksOf(arrivals).gapAt(30_000)).toBeUndefined();
});

test('entries are late while the log falls behind, although they keep arriving', () => {
  const arrivals = new Arrivals(0);
  idle(arrivals, 0, 0);
  for (let second = 1; second <= 30; second += 1) arrivals.commit(second, second * 1_000);
  expect(marksOf(arrivals).last).toEqual({ index: 30, timeMs: 30_000, isLate: true });
});

test.for([
  ['an outage', 1_000],
  ['the start of a timeline', -1],
] as const)('a check that has stalled since %s does not make entries punctual', ([, untilMs]) => {
  const arrivals = new Arrivals(5);
  idle(arrivals, 0, untilMs);
  arrivals.contact(1_500, 21_000);
  arrivals.commit(9, 21_010);
  idle(arrivals, 21_500, 23_000);
  expect(marksOf(arrivals).gapAt(21_005)?.toMs).toBe(21_010);
});

test('a mark waits until its entries are on disk', () => {
  const arrivals = new Arrivals(0);
  arrivals.commit(3, 0);
  expect(arrivals.take(2)).toEqual([]);
  expect(arrivals.take(3)).toHaveLength(1);
});

test('entries are punctual again after a clock that was ahead during an outage is set back', () => {
  const arrivals = new Arrivals(5);
  idle(arrivals, 900_000, 901_000);
  idle(arrivals, 910_000, 911_000);
  idle(arrivals, 20_000, 21_000);
  expect(marksOf(arrivals).last).toEqual({ index: 5, timeMs: 21_000, isLate: false });
});
