import { describe, expect, test } from 'vitest';
import { utf8ToByteString } from '../../../src/base/model/bytes.ts';
import type { PromotionRequest } from '../../../src/promotion/types.ts';
import type { ReadinessFacts, RevisionWork } from '../../../src/mirror/promote/facts.ts';
import {
  chooseWork,
  highestRevision,
  revisionTarget,
  unapplied,
} from '../../../src/mirror/promote/revisions.ts';
import { evaluatePromotion, findFailoverBlocker } from '../../../src/mirror/promote/verdict.ts';
import { expectShort } from '../../kit/words.ts';
import { HEALTHY } from './healthy-facts.ts';

const request: PromotionRequest = {
  dryRun: false,
  acceptLoss: false,
  check: false,
  bumpMargin: undefined,
  bumpLimit: 60,
  leaseGrace: 0,
  leaseLimit: 30,
};

/** Work that takes the given number of seconds for revisions and for keys. */
function work(revisionSeconds: number, keySeconds: number): RevisionWork {
  const rates = { revisions: 10_000, keys: 1_000 };
  return {
    revisions: revisionSeconds * rates.revisions,
    keys: keySeconds * rates.keys,
    hasOldRevisions: false,
    rates,
  };
}

function codes(facts: Partial<ReadinessFacts>, overrides: Partial<PromotionRequest> = {}) {
  const { ready, hindrances } = evaluatePromotion(
    { ...HEALTHY, ...facts },
    { ...request, ...overrides },
  );
  expect(ready).toBe(hindrances.length === 0);
  return hindrances.map(({ code }) => code);
}

function warningsOf(
  facts: Partial<ReadinessFacts>,
  overrides: Partial<PromotionRequest> = {},
): string {
  const { warnings } = evaluatePromotion({ ...HEALTHY, ...facts }, { ...request, ...overrides });
  expectShort(warnings);
  return warnings.map(({ code = '', text }) => `${code} ${text}`).join('\n');
}

describe('the verdict', () => {
  test.each<[string, Partial<ReadinessFacts>, Partial<PromotionRequest>, string[]]>([
    ['is ready when everything is in order', {}, {}, []],
    ['blocks on a dead source', { isSourceAnswering: false }, {}, ['PROMOTE_SOURCE_SILENT']],
    [
      'allows a dead source with --accept-loss',
      { isSourceAnswering: false },
      { acceptLoss: true },
      [],
    ],
    ['blocks on missing entries', { sourceCommitted: 101 }, {}, ['PROMOTE_BEHIND']],
    [
      'allows missing entries with --accept-loss',
      { sourceCommitted: 101 },
      { acceptLoss: true },
      [],
    ],
    [
      'counts entries that another instance replicated',
      { sourceCommitted: 101, committed: 90, confirmed: 101 },
      {},
      [],
    ],
    ['does not need permission to compact by default', { mayCompact: false }, {}, []],
    [
      'needs permission to compact for a requested revision bump',
      { mayCompact: false },
      { bumpMargin: 0 },
      ['DEST_PERMISSION'],
    ],
    [
      'blocks on a source that still receives writes',
      { lateWrites: 1 },
      {},
      ['PROMOTE_SOURCE_WRITTEN'],
    ],
    ['allows writes to the source with --accept-loss', { lateWrites: 1 }, { acceptLoss: true }, []],
    [
      'blocks on a partly loaded snapshot even with --accept-loss',
      { isConsistent: false },
      { acceptLoss: true },
      ['PROMOTE_INCONSISTENT'],
    ],
    ['differences', { differences: 2 }, { acceptLoss: true }, ['PROMOTE_DIFFERENT']],
    ['none', { differences: 0 }, {}, []],
    ['allows a bump within the limit', { work: work(60, 9) }, { bumpMargin: 0 }, []],
    [
      'blocks on a bump beyond the limit',
      { work: work(60.1, 0) },
      { bumpMargin: 0 },
      ['PROMOTE_BUMP_TOO_FAR'],
    ],
    ['ignores the limit if no bump was requested', { work: work(3_600, 0) }, {}, []],
    [
      'lists all blockers together',
      { isSourceAnswering: false, lateWrites: 1, isConsistent: false },
      {},
      ['PROMOTE_INCONSISTENT', 'PROMOTE_SOURCE_SILENT', 'PROMOTE_SOURCE_WRITTEN'],
    ],
  ])('%s', (_, facts, overrides, expected) => {
    expect(codes(facts, overrides)).toEqual(expected);
  });

  test.each([
    [1, ['a'], '(1 write, to "a")'],
    [4_000, ['a\n', 'b'.repeat(300)], `(4,000 writes, the last to "a\\x0a", "${'b'.repeat(80)}")`],
    [2, [], '(2 writes)'],
  ])(
    'reports %i late writes and names the keys %j, to help find the client',
    (lateWrites, lateKeys, words) => {
      const [found] = evaluatePromotion(
        { ...HEALTHY, lateWrites, lateKeys: lateKeys.map(utf8ToByteString) },
        request,
      ).hindrances;
      expect(found?.text).toContain(words);
    },
  );

  test('assumes one revision for each committed entry that never arrived', () => {
    const dead = { ...HEALTHY, isSourceAnswering: false, received: 107, sourceCommitted: 500_100 };
    expect(highestRevision(dead)).toBe(500_050);
    // The third transaction of ZooKeeper's next leader.
    expect(highestRevision({ ...dead, sourceCommitted: 2 ** 32 + 3 })).toBe(60);
  });

  test('assumes one revision for each entry not known to be committed, and names them', () => {
    const dead = { ...HEALTHY, isSourceAnswering: false, msSinceCaughtUp: 4_000, received: 107 };
    expect([unapplied(dead), highestRevision(dead)]).toEqual([7, 57]);
    const text = warningsOf(dead, { acceptLoss: true });
    expect(text).toContain('entries 101 to 107');
    expect(text).toContain('4 s ago');
  });

  test('blocks on a diverged source and warns that its later writes are missing', () => {
    const other = { isSourceAnswering: false, diverged: 'entry 5 differs from ours' };
    expect(codes(other)).toEqual(['SOURCE_HISTORY_DIVERGED']);
    expect(codes(other, { acceptLoss: true })).toEqual([]);
    const text = warningsOf(other, { acceptLoss: true });
    expect(text).toContain('entry 5 differs from ours');
    expect(text).toContain('up to revision 50');
  });

  test('counts entries received after replication ended as unapplied', () => {
    const live = { ...HEALTHY, received: 110, committed: 110, endedAt: 104 };
    expect([unapplied(live), highestRevision(live)]).toEqual([6, 56]);
    expect(warningsOf(live, { acceptLoss: true })).toContain('entries 105 to 110');
  });

  test('reports writes that arrived before the learner was removed', () => {
    expect(warningsOf({ missed: 0 })).toBe('');
    expect(warningsOf({ missed: 3 })).toContain('3 more writes');
  });

  test('raises a low revision if that is quick, and otherwise says who is affected and what to do', () => {
    const low = { destinationRevision: 50, work: work(3, 1) };
    expect(warningsOf({ destinationRevision: 51 })).toBe('');
    expect(warningsOf(low, { bumpLimit: 4 })).toMatch(
      / 30,000 revisions .* 1,000 keys rewritten .*, which takes about 4 s/,
    );
    const overLimit = warningsOf(low, { bumpLimit: 3 });
    expect(overLimit).toMatch(
      /^DEST_REVISION_LOW .* \(50\) is not above the primary's \(50\): .*Kubernetes/,
    );
    expect(overLimit).toContain('--bump-limit=8');
    expect(overLimit).toContain('restart all clients that cache revisions');
    const hours = warningsOf({ ...low, work: { ...low.work, revisions: 500_000_000 } });
    expect(hours).toContain('`etcd-syncer lift`');
    expect(hours).not.toContain('--bump-limit');
    // So little work is always done, whatever rates were measured.
    const few = { ...work(0.1, 1), rates: { revisions: 1, keys: 1 } };
    expect(warningsOf({ ...low, work: few })).toMatch(
      /will be written .* before clients can switch/,
    );
    // The bump is disabled, so nothing was measured.
    expect(warningsOf({ destinationRevision: 50 }, { bumpLimit: 0 })).toContain('--bump-limit=0');
    const ended = { ...low, endedAt: 100 };
    expect(warningsOf({ ...ended, isRaised: false })).toContain('What to do: restart all clients');
    expect(warningsOf({ ...ended, isRaised: true, destinationRevision: 900 })).toBe('');
  });

  test('rewrites or reports old keys at a destination whose revision is already high', () => {
    const lifted = { destinationRevision: 1e12, work: work(0, 6) };
    expect(warningsOf(lifted, { bumpLimit: 7 })).toMatch(/revisions, 6,000 keys will be rewritten/);
    expect(warningsOf(lifted, { bumpLimit: 2 })).toMatch(/^DEST_REVISION_LOW up to 6,000 keys/);
    expect(warningsOf({ ...lifted, work: work(0, 0) })).toBe('');
  });

  test('mentions only the compaction if no revision or key has to be written', () => {
    const old = { destinationRevision: 51, work: { ...work(0, 0), hasOldRevisions: true } };
    expect(warningsOf(old)).toMatch(/history will be compacted before clients can switch/);
    expect(warningsOf({ ...old, mayCompact: false })).toMatch(/^DEST_PERMISSION [^\n]*$/);
    expect(warningsOf({ ...old, endedAt: 100, isRaised: false })).toMatch(
      /^DEST_REVISION_LOW the standby's history/,
    );
  });

  test('uses the singular for one lease', () => {
    expect(warningsOf({ leasesRaised: 1 })).toMatch(/1 lease has .*: its original TTL will/);
  });

  test('estimates the time for leases once rates are measured, and how many fit in the limit', () => {
    const raised = { leasesRaised: 30_000 };
    expect(warningsOf(raised)).toMatch(/30,000 leases .* as many as fit into 30 s/);
    const rates = { revisions: 9_000, keys: 90_000 };
    expect(warningsOf({ ...raised, rates })).toMatch(/switch, which takes about 10 s$/);
    expect(warningsOf({ ...raised, rates }, { leaseLimit: 5 })).toMatch(
      /only about 15,000 fit into/,
    );
  });

  test('without permission to compact, still makes a small bump and says what root must do', () => {
    const low = { destinationRevision: 50, mayCompact: false };
    const few = work(0.1, 1);
    expect(warningsOf({ ...low, work: few })).toMatch(
      /will be written .*\nDEST_PERMISSION .*etcdctl compact/,
    );
    const many = { ...few, keys: 60_000, rates: undefined };
    expect(warningsOf({ ...low, work: many })).toMatch(
      /^DEST_REVISION_LOW .*grant etcd-syncer's user at the standby the root role/,
    );
  });

  test.each([
    [5, 20_050, true],
    [400, 3_601_050, false],
  ])(
    'after an hour of a busy source, a limit of %i s reaches %i',
    async (bumpLimit, target, warns) => {
      const outage = { isSourceAnswering: false, sourceRate: 1_000, msSinceCaughtUp: 3_600_000 };
      const lost = { ...HEALTHY, ...outage, destinationRevision: 50 };
      const failover = { ...request, acceptLoss: true, bumpLimit };
      const facts = {
        ...lost,
        ...(await chooseWork(lost, failover, async to => work(to / 1e4, 0))),
      };
      expect(revisionTarget(facts, failover)).toBe(target);
      expect(/about revision 3,60\d,\d{3}/.test(warningsOf(facts, failover))).toBe(warns);
    },
  );

  test('warns if the destination was above the usual margin, but not above the outage', () => {
    const outage = { isSourceAnswering: false, sourceRate: 1_000, msSinceCaughtUp: 3_600_000 };
    const ended = { ...outage, destinationRevision: 90_000, endedAt: 100, work: work(0, 0) };
    expect(warningsOf(ended, { acceptLoss: true })).toContain('if the primary kept serving');
  });

  test('skips the revisions that a dead source may have issued but never sent', () => {
    expect(revisionTarget(HEALTHY, request)).toBe(50);
    const dead = { ...HEALTHY, isSourceAnswering: false };
    expect(revisionTarget(dead, request)).toBe(1_050);
    const written = { ...dead, sourceRate: 200, msSinceCaughtUp: 10_000 };
    expect(revisionTarget(written, request)).toBe(3_050);
    const long = { ...written, msSinceCaughtUp: 3_600_000 };
    expect(revisionTarget(long, request)).toBe(20_050);
    const raised = { ...long, endedAt: 100, isRaised: true, destinationRevision: 20_060 };
    expect(warningsOf(raised, { acceptLoss: true })).toContain('about revision 721,050');
    expect(
      warningsOf({ ...raised, destinationRevision: 1e12 }, { acceptLoss: true }),
    ).not.toContain('721');
    expect(revisionTarget(dead, { ...request, bumpMargin: 1_000_000 })).toBe(1_000_050);
  });

  test('says what a password that was not copied costs', () => {
    const held = [
      { subject: 'gw', code: 'AUTH_PASSWORD_UNKNOWN' as const, what: 'password of user gw' },
    ];
    expect(warningsOf({ held })).toMatch(/user gw .* may stay on the old primary/);
  });

  test('lists held auth changes with their codes', () => {
    const held = [{ subject: 'auth', code: 'AUTH_HELD' as const, what: 'auth enable: no user' }];
    expect(warningsOf({ held })).toBe('AUTH_HELD auth enable: no user');
  });
});

test('a dry run reports a failing write as /status does, and a failover is not refused for it', () => {
  const facts = { ...HEALTHY, isWriteFailing: true };
  const blockers = (dryRun: boolean) =>
    evaluatePromotion(facts, { ...request, acceptLoss: true, dryRun }).hindrances;
  expect(findFailoverBlocker(facts)?.text).toBe('the standby is not accepting writes');
  expect(blockers(true)).toEqual([findFailoverBlocker(facts)]);
  expect(blockers(false)).toEqual([]);
});
