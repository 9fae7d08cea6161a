import { expect, test } from 'vitest';
import {
  type Answer,
  failedRead,
  no,
  noEvidence,
  YES,
} from '../../../src/clusters/overwrite/answer.ts';
import type { Evidence, UndoEvidence } from '../../../src/clusters/overwrite/evidence.ts';
import {
  findContradiction,
  findObjection,
  type Objection,
  requirePermit,
} from '../../../src/clusters/overwrite/gate.ts';
import type { Continuity } from '../../../src/clusters/overwrite/history.ts';
import { type ClusterView, unseen } from '../../../src/clusters/primary/decide.ts';

const [OLD, PROMOTED] = [0xan, 0xbn];

function undo(found: Partial<UndoEvidence>): Evidence {
  return {
    kind: 'undo',
    clusterId: PROMOTED,
    undoes: 'rehearsal',
    recordedPromotion: undefined,
    ...found,
  };
}

function naming(primary: bigint, epoch: number): Partial<ClusterView> {
  const standby = primary === OLD ? PROMOTED : OLD;
  return { records: [{ primary, standby, epoch, cause: 'promotion', isOpen: true }] };
}

function failback(
  old: Partial<ClusterView>,
  promoted: Partial<ClusterView>,
  wasLed = false,
): Evidence {
  const pair = {
    source: { ...unseen(OLD), ...old },
    destination: { ...unseen(PROMOTED), ...promoted },
  };
  return { kind: 'failback', pair, wasLed };
}

function adoption(source: Partial<ClusterView>, destination: Partial<ClusterView>): Evidence {
  const pair = {
    source: { ...unseen(OLD), ...source },
    destination: { ...unseen(PROMOTED), ...destination },
  };
  return { kind: 'adoption', pair };
}

/** The standby had reached term 9. */
function promotedData(
  found: Partial<ClusterView>,
  { isRecordedLocally = true, highestEpoch = 0 } = {},
): Evidence {
  const promotion = { primary: PROMOTED, standby: OLD, term: 9, isRecordedLocally };
  return {
    kind: 'promoted-data',
    promoted: { ...unseen(PROMOTED), ...found },
    promotion,
    highestEpoch,
  };
}

const CONFIRMED: Partial<ClusterView> = {
  records: [{ primary: PROMOTED, standby: OLD, epoch: 3, cause: 'confirmation', isOpen: true }],
};

/** The source's data is at revision 10. */
function seeding(continuity: Continuity, target = 10, majority: Answer = YES): Evidence {
  return { kind: 'seeding', history: { continuity, revisions: { target, data: 10 } }, majority };
}

function removed(data?: Answer): Continuity {
  return { kind: 'removed-learner', learnerId: 7n, data };
}

const ALLOWED: Record<string, Evidence> = {
  'a rehearsal with its mark': undo({ recordedPromotion: 'same' }),
  'a rehearsal at a former primary': undo({ recordedPromotion: 'same', isPrimary: true }),
  'a rehearsal whose keys were deleted': undo({ memberRemoval: 'present' }),
  'an undo behind its own fence': undo({ heldBy: 'this-undo' }),
  'the undo of a real promotion': undo({
    undoes: 'promotion',
    memberRemoval: 'present',
    isPrimary: true,
  }),
  'a failback after the latest promotion': failback(naming(OLD, 1), naming(PROMOTED, 2)),
  "a failback after an earlier release's promotion": failback({}, {}),
  'a failback from a cluster that has only copied the record': failback(
    naming(OLD, 1),
    naming(OLD, 1),
  ),
  "the same, if only the promoted cluster's term is known": {
    ...failback(naming(OLD, 1), naming(OLD, 1)),
    wasLed: undefined,
    wasPromotedLed: false,
  } as Evidence,
  "a failback from a backup with the promotion's record": promotedData(naming(PROMOTED, 2), {
    highestEpoch: 2,
  }),
  'a failback from a confirmed cluster with its log': promotedData({ ...CONFIRMED, term: 9 }),
  'a failback from a cluster that never had a record': promotedData({ term: 9 }),
  'the resync of a standby': { kind: 'resync', isFollowing: true, isPrimary: false },
  'the adoption of a new cluster': adoption({}, {}),
  'the adoption of a former primary': adoption(naming(OLD, 3), naming(PROMOTED, 2)),
  'the adoption of a mirror that was once promoted': adoption(
    {},
    { ...naming(PROMOTED, 2), follows: [{ source: OLD, state: 'following' }] },
  ),
  'an adoption that resumes behind its fence': { kind: 'resumed-adoption', isFenced: true },
  'seeding through the same learner': seeding({ kind: 'unbroken-membership' }),
  'seeding after a gap': seeding({ kind: 'gap' }),
  'seeding over saved data': seeding({ kind: 'first-copy' }, 120),
  'seeding from data that continues what a removed learner supplied': seeding(removed(YES)),
  'seeding from a member that cannot be compared': seeding({ kind: 'log' }, 10, failedRead('down')),
  'a repair that a majority confirms': { kind: 'repair', majority: YES },
};

const REFUSED: Record<Objection['kind'], Record<string, Evidence>> = {
  unproven: {
    'a failback from an erased and confirmed cluster': promotedData({ ...CONFIRMED, term: 2 }),
    'the adoption of the primary': adoption(naming(OLD, 1), naming(PROMOTED, 2)),
    'the adoption of a primary that has lost its data': adoption(naming(PROMOTED, 2), {}),
    'an adoption that resumes at a silent cluster': {
      kind: 'resumed-adoption',
      isFenced: undefined,
    },
    'an undo without any evidence': undo({}),
    'a failback to a cluster that has been led since': failback({}, naming(PROMOTED, 2), true),
    'a resync without a checkpoint': { kind: 'resync', isFollowing: false, isPrimary: false },
  },
  outdated: {
    'a failback from an erased cluster': promotedData({ term: 2 }),
    'a failback from a cluster whose keys were deleted': promotedData(
      { term: 9 },
      { highestEpoch: 2 },
    ),
    "a failback from a backup with an earlier promotion's record": promotedData(
      naming(PROMOTED, 2),
      { highestEpoch: 4 },
    ),
    'a failback from a released standby': promotedData({ term: 9 }, { isRecordedLocally: false }),
    'an adoption that resumes without its fence': { kind: 'resumed-adoption', isFenced: false },
    'an undo after another seeding': undo({ memberRemoval: 'erased' }),
    'an undo that another instance has completed': undo({
      memberRemoval: 'erased',
      heldBy: 'this-undo',
    }),
    "an undo behind another's fence": undo({ memberRemoval: 'present', heldBy: 'another' }),
    'an undo during a later rehearsal': undo({
      recordedPromotion: 'other-rehearsal',
      memberRemoval: 'present',
    }),
  },
  diverged: {
    'seeding over a higher revision': seeding({ kind: 'unbroken-membership' }, 11),
    'seeding from a source without the learner': seeding({
      kind: 'unknown-learner',
      learnerId: 7n,
    }),
    'seeding from a source that was rolled back': seeding({
      kind: 'unbroken-membership',
      data: no('a key differs'),
    }),
    'seeding from data that contradicts the standby': seeding(removed(no('a key differs'))),
  },
  divided: {
    'seeding from a member that differs': seeding({ kind: 'log' }, 10, no('a1 differs')),
    'seeding from a member that is behind the others': seeding(
      { kind: 'log' },
      11,
      no('a1 differs'),
    ),
    'a repair while the other members are silent': { kind: 'repair', majority: failedRead('down') },
  },
  unread: {
    'seeding while the data cannot be compared': seeding(removed(failedRead('timeout'))),
  },
  primary: {
    "the undo of a rehearsal's promoted data": undo({
      recordedPromotion: 'other-promotion',
      memberRemoval: 'present',
    }),
    'the undo of a rehearsal at the recorded primary': undo({
      memberRemoval: 'present',
      isPrimary: true,
    }),
    'the undo of an earlier promotion': undo({
      undoes: 'promotion',
      memberRemoval: 'erased',
      isPrimary: true,
    }),
    'a failback to the later primary': failback(naming(OLD, 3), naming(PROMOTED, 2)),
    'a failback to a cluster that has been led and promoted since': failback(
      naming(OLD, 3),
      naming(OLD, 3),
      true,
    ),
    'a failback from a rehearsal': failback(
      {},
      { follows: [{ source: OLD, state: 'rehearsing' }] },
    ),
    'a failback from a standby': failback({}, { follows: [{ source: OLD, state: 'following' }] }),
    'the resync of the primary': { kind: 'resync', isFollowing: false, isPrimary: true },
  },
};

test.for(Object.entries(ALLOWED))('allows %s', ([, evidence]) => {
  expect(findObjection(evidence)).toBeUndefined();
});

for (const [kind, cases] of Object.entries(REFUSED))
  test.for(Object.entries(cases))(`refuses %s as ${kind}`, ([, evidence]) => {
    const objection = findObjection(evidence);
    expect(objection?.kind).toBe(kind);
    expect(() => requirePermit(evidence, 'ADOPTION_REFUSED')).toThrow(objection?.reason);
    expect(findObjection(evidence, true)).toEqual(kind === 'unproven' ? undefined : objection);
  });

test.each([undefined, noEvidence('compacted')])(
  'a history that cannot be proven gets a permit with a warning',
  data => {
    expect(requirePermit(seeding(removed(data)), 'INTERNAL').warning).toContain('learner 7');
  },
);

test('an ordinary catch-up gets no warning', () => {
  for (const evidence of Object.values(ALLOWED))
    expect(requirePermit(evidence, 'INTERNAL').warning).toBeUndefined();
});

test('a failed read is no contradiction', () => {
  expect(findContradiction(seeding(removed(failedRead('timeout'))))).toBeUndefined();
});
