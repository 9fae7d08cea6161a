import { expect, test } from 'vitest';
import type { SavedKey } from '../../src/old-source/conflicts/saved-keys.ts';
import {
  contentOf,
  type PrimaryEvidence,
  verdictOf,
} from '../../src/old-source/conflicts/verdict.ts';
import { isWrittenByBoth } from '../../src/old-source/conflicts/written-by-both.ts';
import { findFork } from '../../src/replica/failback/save.ts';
import { objectionTo } from '../../src/undo-saved/plan.ts';

const content = (value: string, lease = 0n) => contentOf({ value: Buffer.from(value), lease });
const at = (modRevision: number, value: string, lease = 0n) => ({
  ...content(value, lease),
  createRevision: 2,
  modRevision,
  version: 1,
});
const OLD = content('old');
const KNOWN: PrimaryEvidence = {
  fork: { earliest: 10, latest: 10 },
  rewrites: new Set([20]),
  blindSpot: undefined,
};
const COMPACTED = { ...KNOWN, blindSpot: 'compacted' };
const RESTORED = { ...KNOWN, fork: { earliest: 10, latest: 15 } };

function keyWith(facts: Partial<SavedKey>): SavedKey {
  const saved = { saved: content('lost'), revision: 0, order: 1 };
  const evidence = { live: undefined, laterRevision: 0, doubt: undefined };
  return {
    ...saved,
    isExpired: false,
    hasClientWrite: true,
    atFork: 'unknown',
    ...evidence,
    ...facts,
  };
}

test.for<[string, Partial<SavedKey>, PrimaryEvidence, string]>([
  ['last written at the fork', { live: at(10, 'old') }, COMPACTED, 'untouched'],
  ['written just after it', { live: at(11, 'old') }, KNOWN, 'written'],
  ['changed before the promotion ended', { atFork: OLD, live: at(9, 'new') }, KNOWN, 'written'],
  ['rewritten for its watchers', { atFork: OLD, live: at(20, 'old') }, COMPACTED, 'untouched'],
  ['put again with its value', { atFork: OLD, live: at(11, 'old') }, KNOWN, 'unknown'],
  ['changed and back', { atFork: OLD, live: at(12, 'old'), laterRevision: 11 }, KNOWN, 'written'],
  ['given a lease', { atFork: OLD, live: at(11, 'old', 1n) }, KNOWN, 'written'],
  ['deleted', { atFork: OLD }, COMPACTED, 'written'],
  ['deleted, with a compacted value', { atFork: 'present' }, COMPACTED, 'written'],
  ['never created', {}, KNOWN, 'untouched'],
  ['missing after a compaction', { atFork: 'absent' }, COMPACTED, 'unknown'],
  ['created and deleted', { atFork: 'absent', laterRevision: 12 }, KNOWN, 'written'],
  ['at a revision that may be reused', { live: at(15, 'old') }, RESTORED, 'unknown'],
  ['deleted at such a revision', { laterRevision: 15 }, RESTORED, 'unknown'],
  ['untouched, but saved in doubt', { live: at(2, 'old'), doubt: 'stray' }, KNOWN, 'unknown'],
])('a key that is %s', ([, facts, evidence, verdict]) => {
  expect(verdictOf(keyWith(facts), evidence).is).toBe(verdict);
});

test.for(['failback', 'catch-up', 'overwrite'] as const)(
  'a save of the kind %s writes only an untouched key',
  kind => {
    const verdicts = [
      { is: 'untouched' },
      { is: 'written' },
      { is: 'unknown', reason: '' },
    ] as const;
    const isWritten = verdicts.map(
      verdict =>
        objectionTo(keyWith({}), verdict, { kind, withLeased: true }).conflict === undefined,
    );
    expect(isWritten).toEqual([true, false, false]);
  },
);

test('a key with a lease at either cluster must be asked for, and an expiry is never repeated', () => {
  const obstacles = (facts: Partial<SavedKey>) =>
    [false, true].map(
      withLeased =>
        objectionTo(keyWith(facts), { is: 'untouched' }, { kind: 'failback', withLeased }).obstacle
          ?.action,
    );
  const leased = at(2, 'x', 1n);
  expect(obstacles({ saved: leased })).toEqual(['leased', undefined]);
  expect(obstacles({ live: leased })).toEqual(['leased', undefined]);
  expect(obstacles({ live: leased, saved: undefined, isExpired: true })).toEqual([
    'leased',
    'leased',
  ]);
});

test('both primaries wrote a key with equal values or a lease, but not one that is gone or only expired', () => {
  const both = (facts: Partial<SavedKey>) =>
    isWrittenByBoth(keyWith({ atFork: OLD, ...facts }), KNOWN);
  expect(both({ live: at(11, 'lost') })).toBe(true);
  expect(both({ live: at(11, 'new', 1n) })).toBe(true);
  expect(both({ live: at(11, 'new'), saved: undefined, hasClientWrite: false })).toBe(false);
  expect(both({ saved: undefined })).toBe(false);
});

test("a replica's fork is the promotion's, unless the operator or the primary record knows better", () => {
  const facts = { commonRevision: 7, openRevision: 1_007, uncommittedEntries: 2 };
  const fork = (planned: number, recorded?: number) =>
    Object.values(findFork(planned, facts, recorded));
  expect(fork(7)).toEqual([7, 1_007, 1_007]);
  expect(fork(7, 9)).toEqual([7, 1_007, 1_007]);
  expect(fork(7, 52)).toEqual([50, 50, 50]);
  expect(fork(3, 52)).toEqual([3, 3, 50]);
  expect(fork(3)).toEqual([3, 3, 1_007]);
  expect(fork(0, 52)).toEqual([0, 52, 50]);
});
