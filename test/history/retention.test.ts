import { expect, test } from 'vitest';
import type { TimelineFolder } from '../../src/history/store/layout.ts';
import {
  diskShortfall,
  filesUpTo,
  isBaseDue,
  isImportDue,
  isLastPart,
  nextRemoval,
  orphanedSwitchover,
  reserveBytes,
  SHORT_PART_MS,
  type Usage,
} from '../../src/history/store/retention.ts';

const LIMITS = { retentionMs: 100, maxBytes: 1_000 };
const file = (index: number) => ({ path: `${index}`, bytes: 100, isShared: false, index });

/** Indexes, revisions and times are the same numbers. */
function timeline(bases: readonly number[], end: number, segments = bases): TimelineFolder {
  return {
    id: end,
    clusterId: 1n,
    dir: '',
    endMs: end,
    lastIndex: end,
    bases: bases.map(at => ({ ...file(at), revision: at, timeMs: at })),
    segments: segments.map((at, number) => ({ ...file(at), number })),
    received: [],
    times: [],
  };
}

const switched = (at: number): TimelineFolder => ({
  ...timeline([], at),
  switchover: { ...file(at), fromIndex: at, timeMs: at },
});

test.each<[string, TimelineFolder[], Partial<Usage>, string | undefined]>([
  ['the base from before the period stays', [timeline([0, 900], 1_000)], {}, undefined],
  ['a part that ended before the period expires', [timeline([0, 899], 1_000)], {}, 'expired'],
  ['so does an earlier timeline', [timeline([0], 10), timeline([990], 1_000)], {}, 'expired'],
  ['the newest part never expires', [timeline([0], 10)], {}, undefined],
  [
    'nor does it while its successor has no base',
    [timeline([0], 10), timeline([], 1_000)],
    {},
    undefined,
  ],
  [
    'a base may come from a switchover',
    [timeline([0], 990), switched(990), timeline([995], 1_000)],
    {},
    undefined,
  ],
  ['unless that was rolled back', [timeline([0], 991), switched(990)], {}, 'useless'],
  ['an ended timeline needs a base', [timeline([], 990), timeline([995], 1_000)], {}, 'useless'],
  ['the limit shortens the history', [timeline([950, 990], 1_000)], { bytes: 1_201 }, 'limit'],
  ['four bases come on top', [timeline([950, 960, 970, 980], 1_000)], { bytes: 1_400 }, undefined],
  ['a fifth does not', [timeline([950, 960, 970, 980, 990], 1_000)], { bytes: 1_401 }, 'limit'],
  ['the only part may overrun it', [timeline([950], 1_000)], { bytes: 2_100 }, undefined],
  ['but not without end', [timeline([950], 1_000)], { bytes: 2_101 }, 'limit'],
  [
    'replication gets the disk',
    [timeline([950], 1_000)],
    { bytes: 1e8, freeBytes: reserveBytes(99) },
    'disk',
  ],
  [
    'a tiny history is not in its way',
    [timeline([950], 1_000)],
    { bytes: 9, freeBytes: 1e8 },
    undefined,
  ],
  [
    'an old part makes room for a new base',
    [timeline([950, 990], 1_000)],
    { lacksRoom: true },
    'disk',
  ],
  ['the only part does not', [timeline([950], 1_000)], { lacksRoom: true }, undefined],
])('%s', (_, timelines, usage, reason) => {
  const roomy = {
    timelines,
    bytes: 0,
    freeBytes: 2 ** 40,
    snapshotBytes: 0,
    lacksRoom: false,
    nowMs: 1_000,
    cutoffMs: 900,
  };
  expect(nextRemoval({ ...roomy, ...usage }, LIMITS)?.reason).toBe(reason);
});

test.each([[[0]], [[0, 5]]])('bases at %j stay even if each exceeds the limit', bases => {
  const usage = {
    timelines: [timeline(bases, 9)],
    bytes: 100 * bases.length + 10,
    freeBytes: 2 ** 40,
    snapshotBytes: 0,
    lacksRoom: false,
    nowMs: 9,
    cutoffMs: 0,
  };
  expect(nextRemoval(usage, { ...LIMITS, maxBytes: 10 })).toBeUndefined();
});

test("replication's own snapshot may use the reserve", () => {
  const usage = {
    timelines: [timeline([0], 9)],
    bytes: 1e8,
    freeBytes: reserveBytes(0),
    lacksRoom: false,
    nowMs: 9,
    cutoffMs: 0,
  };
  const reasonWith = (snapshotBytes: number) =>
    nextRemoval({ ...usage, snapshotBytes }, { ...LIMITS, maxBytes: 1e9 })?.reason;
  expect([0, 100].map(reasonWith)).toEqual(['disk', undefined]);
});

test('the segment that holds the entry after a base stays', () => {
  const unused = (index: number) =>
    filesUpTo(timeline([], 30, [0, 10, 20]), index).map(({ path }) => path);
  expect([9, 10, 99].map(unused)).toEqual([[], ['0'], ['0', '10']]);
});

test('a base is due after half the period or a quarter of the limit, unless the source is idle', () => {
  expect([49, 50].map(nowMs => isBaseDue(timeline([0], 9), nowMs, LIMITS))).toEqual([false, true]);
  expect(isBaseDue(timeline([0], 9, [0, 3, 6]), 9, LIMITS)).toBe(true);
  expect(isBaseDue(timeline([9], 9), 1_000, LIMITS)).toBe(false);
});

test('a long period has a base each day, once that is small beside the entries', () => {
  const limits = { ...LIMITS, retentionMs: 30 * SHORT_PART_MS };
  expect(isBaseDue(timeline([0], 4), SHORT_PART_MS, limits)).toBe(true);
  expect(isBaseDue(timeline([0], 4), SHORT_PART_MS - 1, limits)).toBe(false);
  expect(isBaseDue(timeline([0], 3), SHORT_PART_MS, limits)).toBe(false);
});

test('a timeline that awaits its base after a switchover is lost with the previous one', () => {
  const [previous, waiting] = [timeline([0], 990), switched(990)];
  expect(isLastPart([previous, waiting])).toBe(true);
  expect(isLastPart([timeline([0, 500], 990), waiting])).toBe(false);
  expect(orphanedSwitchover([previous, waiting])).toBeUndefined();
  expect(orphanedSwitchover([waiting])).toBe(waiting.switchover);

  const inherited = { ...waiting, ...timeline([990], 999) };
  expect(isLastPart([previous, inherited])).toBe(false);
  expect(orphanedSwitchover([inherited])).toBeUndefined();
});

test('the disk needs room for the bases and the writes that are still to come', () => {
  const hourMs = 3_600_000;
  const shortfall = (observedMs: number, spareBytes: number, maxBytes = 1e6): number => {
    const timelines = [timeline([0], observedMs)];
    const freeBytes = reserveBytes(100) + spareBytes;
    const usage = {
      timelines,
      freeBytes,
      bytes: 200,
      snapshotBytes: 0,
      lacksRoom: false,
      nowMs: 0,
      cutoffMs: 0,
    };
    return diskShortfall(usage, { retentionMs: 24 * hourMs, maxBytes });
  };
  // Three more bases, and 35 more hours of writes.
  expect(shortfall(hourMs, 0)).toBe(3_800);
  expect(shortfall(hourMs, 3_800)).toBe(0);
  expect(shortfall(hourMs, 0, 1_000)).toBe(1_200);
  expect(shortfall(1_000, 300), 'a short burst is not extrapolated').toBe(0);
});

test('a snapshot is imported once the standby has it, or should long have it', () => {
  const received = { ...file(1), bytes: 3e9, isShared: true, timeMs: 0 };
  expect(isImportDue(received, 20_000)).toBe(false);
  expect(isImportDue({ ...received, isShared: false }, 60_000)).toBe(true);
  expect(isImportDue(received, 600_000)).toBe(true);
  expect(isImportDue(received, -600_000)).toBe(true);
});
