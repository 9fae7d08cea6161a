import { expect, test } from 'vitest';
import type { Member } from '../../../src/base/model/changes.ts';
import { countAbove, isDisputed, resolveDispute } from '../../../src/replica/records/dispute.ts';
import {
  RECOVERED_TERM_LIMIT,
  type SwitchoverPlan,
  type SwitchoverRecord,
} from '../../../src/replica/records/switchover-record.ts';

const LEARNER: Member = { id: 99n, name: '', isLearner: true, peerUrls: [], clientUrls: [] };

/** The virtual member that the pair's `n`th switchover added. */
function virtual(n: number): Member {
  return { ...LEARNER, id: BigInt(n), name: 'etcd-syncer-of-a-1', isLearner: false };
}

function planOf(n: number, termLimit = 9): SwitchoverPlan {
  const cluster = { clusterId: 1n, real: [], learner: LEARNER };
  return {
    source: { ...cluster, virtual: [virtual(n)] },
    standby: { ...cluster, virtual: [virtual(n - 1)] },
    termLimit,
  };
}

const after = (n: number, count = n): SwitchoverRecord => ({ count, last: planOf(n) });
const during = (n: number): SwitchoverRecord => ({
  ...after(n - 1),
  pending: { plan: planOf(n), progress: { step: 'adopting' } },
});
const NEW = { count: 0 };
/** The fifth switchover was recovered as the first, so the sixth counts as the second. */
const RECOVERED = { count: 1, last: planOf(5, RECOVERED_TERM_LIMIT) };
const SWITCHED = after(6, 2);

const DOWN: Member[][] = [];
const PRIMARY = [[LEARNER]];
const PROMOTED = [[]];
const standbyOf = (n: number): Member[][] => [[virtual(n)]];
const REHEARSED = standbyOf(50);

test.each([
  ['a recovered direction', RECOVERED, after(4), PRIMARY, standbyOf(5), 'outrank'],
  ['a recovered promotion', RECOVERED, after(4), PRIMARY, PROMOTED, 'outrank'],
  ['the lost switchover, unfinished', RECOVERED, during(5), PRIMARY, standbyOf(5), 'outrank'],
  ['a later switchover', SWITCHED, after(5), PRIMARY, standbyOf(6), 'outrank'],
  ['the same direction', SWITCHED, after(4), PRIMARY, standbyOf(6), 'outrank'],
  ['the same count', SWITCHED, after(2), PRIMARY, standbyOf(6), 'outrank'],
  ['a lagging member', SWITCHED, after(5), [...PRIMARY, ...standbyOf(5)], standbyOf(6), 'outrank'],
  ['a lost primary', SWITCHED, after(5), DOWN, standbyOf(6), 'ignore'],
  ['a lost standby', SWITCHED, after(5), PRIMARY, DOWN, 'ignore'],
  ['no response', SWITCHED, after(4), DOWN, DOWN, 'ignore'],
  ['a failover', SWITCHED, after(5), DOWN, PROMOTED, 'ignore'],
  ['a rehearsal', SWITCHED, after(5), PRIMARY, REHEARSED, 'ignore'],
  ['a count that restarted at 0', NEW, after(5), PRIMARY, standbyOf(6), 'ignore'],
])('a stale record is not taken: %s', (_, own, by, source, standby, ruling) => {
  expect(isDisputed(own, by)).toBe(true);
  expect(resolveDispute(own, by, { source, standby })).toBe(ruling);
});

test.each([
  ['one switchover', after(1), after(2), standbyOf(2), PRIMARY],
  ['two switchovers', after(1), after(3), PRIMARY, standbyOf(3)],
  ['two and a rehearsal', after(1), after(3), PRIMARY, REHEARSED],
  ['one and most of the next', after(1), during(3), PRIMARY, standbyOf(3)],
  ['one, and the loss of the primary', after(1), after(2), standbyOf(2), DOWN],
  ['one, and the loss of the standby', after(1), after(2), DOWN, PRIMARY],
  ['one and a failover', after(1), after(2), PROMOTED, DOWN],
  ['one, as did a member', after(1), after(2), DOWN, [...standbyOf(1), ...PRIMARY]],
  ['everything', NEW, after(1), DOWN, DOWN],
])('an instance catches up after it has missed %s', (_, own, by, source, standby) => {
  expect(resolveDispute(own, by, { source, standby })).toBe('compare');
});

test('the steps of a switchover do not wait for the clusters', () => {
  expect(isDisputed(after(1), during(2))).toBe(false);
  expect(isDisputed(during(2), after(2))).toBe(false);
  expect(isDisputed(after(2), during(2))).toBe(false);
});

test('a raised count keeps the direction', () => {
  expect([2, 3, 4, 5].map(count => countAbove(SWITCHED, { count }))).toEqual([4, 4, 6, 6]);
});
