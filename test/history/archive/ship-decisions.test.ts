import { describe, expect, test } from 'vitest';
import { Joins } from '../../../src/history/archive/ship/joins.ts';
import {
  nextTimeline,
  planTimeline,
  type Situation,
} from '../../../src/history/archive/ship/plan.ts';
import { Tail } from '../../../src/history/archive/ship/tail.ts';
import type { TimelineFolder } from '../../../src/history/store/layout.ts';

const NOW_MS = 1_000_000;

const base = (index: number, timeMs: number, revision = index) => ({
  index,
  revision,
  timeMs,
  path: '',
  bytes: 1,
  isShared: false,
});

function folder(id: number, clusterId: bigint, fields: Partial<TimelineFolder> = {}) {
  const files = { bases: [base(10, 0)], received: [], segments: [], times: [] };
  return { id, clusterId, dir: '', endMs: id, lastIndex: 100, ...files, ...fields };
}

describe('the next local timeline', () => {
  const [old, promoted, failedBack] = [folder(1, 7n), folder(2, 8n), folder(3, 7n)];
  const rolledBack = { ...old, endMs: 9 };

  test.each([
    ['none while the primary is unknown', [old, promoted], old, undefined, undefined],
    ['none for a cluster that is not the primary', [old, promoted], old, 7n, undefined],
    ['none until it has a base', [old, { ...promoted, bases: [] }], old, 8n, undefined],
    ['the one from before a failover is not reused', [old, promoted], promoted, 7n, undefined],
    ['those of an outage come in order', [old, promoted, failedBack], old, 7n, promoted],
    ['a new writer takes the newest', [old, promoted, failedBack], undefined, 7n, failedBack],
    [
      'that of an undone promotion is not reused',
      [rolledBack, promoted],
      rolledBack,
      8n,
      undefined,
    ],
    ['an earlier one that has gone on', [rolledBack, promoted], promoted, 7n, rolledBack],
  ])('%s', (_, timelines, own, primary, expected) => {
    expect(nextTimeline(timelines, own, primary)).toBe(expected);
  });
});

describe('a new timeline', () => {
  const head = { cluster: 7n, source: 'raft', last: 50, revision: 40 } as const;
  const current = { index: 100, timeMs: NOW_MS, isLate: false };
  const takeover: Situation = {
    head,
    floorMs: NOW_MS - 5_000,
    isHeadSound: true,
    own: undefined,
    local: folder(1, 7n),
    source: 'raft',
    lastMark: current,
    predecessors: [],
    hasConsent: false,
    nowMs: NOW_MS,
  };
  const behind = folder(1, 7n, { lastIndex: 49 });
  const atEnd = { kind: 'begin', index: 100, timeMs: NOW_MS, continues: false };

  test.each<[string, Partial<Situation>, object]>([
    ['continues at the head', {}, { index: 50, timeMs: NOW_MS - 5_000, continues: true }],
    ["a watch's indexes are not compared", { source: 'watch' }, { ...atEnd, minRevision: 40 }],
    ['a doubtful head is not continued', { isHeadSound: false }, atEnd],
    ['nor from a later base', { local: folder(1, 7n, { bases: [base(3, NOW_MS)] }) }, atEnd],
    ['a current log behind the head has gone back', { local: behind }, { kind: 'gone-back' }],
    [
      'one that is catching up has not',
      { local: behind, lastMark: { ...current, isLate: true } },
      { kind: 'wait' },
    ],
    ['another cluster is refused', { local: folder(1, 8n) }, { kind: 'other-cluster' }],
    [
      'a successor is not',
      { local: folder(1, 8n), predecessors: [7n] },
      { ...atEnd, minRevision: 0 },
    ],
    [
      'data from before the head is not given a later time',
      { local: folder(1, 8n), predecessors: [7n], lastMark: { ...current, timeMs: 1 } },
      { kind: 'wait' },
    ],
    ['a clock that is behind keeps the order', { source: 'watch', floorMs: 2e6 }, { timeMs: 2e6 }],
    [
      'the empty base is never shipped',
      { head: undefined, floorMs: 0, local: folder(1, 7n, { bases: [base(0, 5)] }) },
      atEnd,
    ],
  ])('%s', (_, changes, expected) => {
    expect(planTimeline({ ...takeover, ...changes })).toMatchObject(expected);
  });
});

test('time marks never decrease, and only the last of an idle period is kept', async () => {
  const tail = new Tail('', 5, 10_000);
  for (const timeMs of [9_000, 11_000, 12_000]) tail.add({ index: 5, timeMs, isLate: false });
  tail.add({ index: 5, timeMs: 13_000, isLate: true });
  expect((await tail.take()).marks).toEqual([{ index: 5, timeMs: 12_000, isLate: false }]);
  expect(tail.completeMs).toBe(12_000);
});

test.each([
  [0, { 31: 31, 32: 1, 992: 961, 1024: 1, 1025: 1025, 2048: 1025 }],
  [40_000, { 32: 1, 1024: 929 }],
  [1_000_000, { 32: 29, 1024: 1021 }],
  [5_000_000, { 32: 32 }],
])('slices of %i bytes are joined within a limit', (bytes, expected) => {
  const [joins, data] = [new Joins(), Buffer.alloc(bytes)];
  const firsts: Record<number, number> = {};
  for (let number = 1; number <= 2_048; number += 1) {
    const entries = [{ index: number, term: 1, type: 0, data }];
    const span = joins.add({ first: number, after: number - 1, marks: [], entries });
    expect([span.entries[0]?.index, span.entries.length]).toEqual([
      span.after + 1,
      number - span.after,
    ]);
    firsts[number] = span.first;
  }
  expect(firsts).toMatchObject(expected);
});
