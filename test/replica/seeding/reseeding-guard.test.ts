import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { SyncerError, toSyncerError } from '../../../src/base/errors/errors.ts';
import { no, noEvidence, YES } from '../../../src/clusters/overwrite/answer.ts';
import type { Continuity } from '../../../src/clusters/overwrite/history.ts';
import {
  type Reseeding,
  ReseedingGuard,
  type ReseedingReads,
} from '../../../src/replica/seeding/reseeding-guard.ts';
import { SUMMARY_FILE } from '../../../src/storage/saves/summary.ts';
import { Folder } from '../../storage/snapshot/file.ts';

const UNKNOWN = noEvidence('compacted');
const OVERWRITTEN = ['STANDBY_OVERWRITTEN'];

interface Situation extends Partial<ReseedingReads>, Partial<Reseeding> {
  readonly kind: Continuity['kind'];
  /** The standby's revision. The snapshot's is 60. */
  readonly target?: number;
  readonly isDiskFull?: boolean;
  readonly hasLostVoters?: boolean;
}

async function ask({ kind, target = 50, isDiskFull, hasLostVoters = false, ...given }: Situation) {
  const parent = new Folder();
  onTestFinished(() => parent[Symbol.dispose]());
  const folder = parent.path('save');
  const reported: string[] = [];
  const guard = new ReseedingGuard({
    sourceId: 0xan,
    standbyId: 0xbn,
    reads: {
      learnerOfStandby: async () => (kind === 'unrecorded' ? undefined : 7n),
      continuityFrom: async learnerId => ({ kind, learnerId, hasLostVoters }),
      highestRevision: async () => target,
      savedRevision: async () => undefined,
      compareHashes: async () => UNKNOWN,
      compareSave: async () => UNKNOWN,
      wasSourceStandby: () => false,
      ...given,
    },
    saver: {
      save: async () => {
        if (isDiskFull) throw new SyncerError('SNAPSHOT_WRITE', 'ENOSPC');
        mkdirSync(folder);
        return folder;
      },
    },
    report: ({ code }) => void reported.push(code),
  });
  const snapshot = { index: 100, revision: 60 };
  const outcome = await guard.permit({ snapshot, isFailover: false, majority: YES, ...given }).then(
    () => 'permitted',
    (error: unknown) => toSyncerError(error).code,
  );
  const saved = existsSync(folder) && JSON.parse(readFileSync(join(folder, SUMMARY_FILE), 'utf8'));
  return { outcome, saved, reported };
}

const removed = { kind: 'removed-learner' } as const;
const unbroken = { kind: 'unbroken-membership' } as const;
const listed = { kind: 'listed-learner' } as const;
const overwritten: ReseedingReads['compareSave'] = async (_, proof) =>
  proof === 'last-write' ? UNKNOWN : YES;
const matches = async () => YES;
const differs = async () => no('differs');
const unreachable = () => Promise.reject(new SyncerError('SOURCE_UNREACHABLE', 'down'));

test.each<[string, Situation]>([
  ['an unbroken membership with equal hashes', { ...unbroken, compareHashes: matches }],
  ['a listed learner with equal hashes', { ...listed, compareHashes: matches }],
  ['an empty standby', { kind: 'unrecorded', target: 1 }],
  ['data that is saved already', { kind: 'unrecorded', target: 90, savedRevision: async () => 90 }],
])('nothing is saved for %s', async (_, situation) => {
  expect(await ask(situation)).toEqual({ outcome: 'permitted', saved: false, reported: [] });
});

test.each<[string, Situation, string]>([
  ['an unknown learner', { kind: 'unknown-learner' }, 'SOURCE_HISTORY_DIVERGED'],
  ['different hashes', { ...removed, compareHashes: differs }, 'SOURCE_HISTORY_DIVERGED'],
  ['different rows', { ...removed, compareSave: differs }, 'SOURCE_HISTORY_DIVERGED'],
  ['a rollback', { ...unbroken, compareHashes: differs }, 'SOURCE_HISTORY_DIVERGED'],
  ['a compacted rollback', { ...unbroken, compareSave: differs }, 'SOURCE_HISTORY_DIVERGED'],
  [
    'a loss under a listed learner',
    { ...listed, compareHashes: differs },
    'SOURCE_HISTORY_DIVERGED',
  ],
  [
    'a bumped revision',
    { kind: 'unrecorded', snapshot: { index: 10, revision: 1_000 } },
    'SOURCE_HISTORY_DIVERGED',
  ],
  ['members that are ahead', { ...unbroken, target: 61 }, 'STANDBY_AHEAD'],
  [
    'writes since a save',
    { ...removed, target: 91, savedRevision: async () => 90 },
    'STANDBY_AHEAD',
  ],
  ['a failed look-up', { ...removed, continuityFrom: unreachable }, 'SOURCE_UNREACHABLE'],
  ['a failed comparison', { ...removed, compareHashes: unreachable }, 'SOURCE_UNREACHABLE'],
  ['a full disk under an unbroken membership', { ...unbroken, isDiskFull: true }, 'SNAPSHOT_WRITE'],
  ['a full disk without proof', { ...removed, isDiskFull: true }, 'SNAPSHOT_WRITE'],
])('the standby keeps its data after %s', async (_, situation, outcome) => {
  expect(await ask(situation)).toEqual({ outcome, saved: false, reported: [] });
});

test.each<[string, Situation]>([
  ['equal hashes', { ...removed, compareHashes: matches }],
  ['equal rows', { kind: 'unrecorded', compareSave: matches }],
  ['a compaction under an unbroken membership', unbroken],
  ['an overwritten last write under a listed learner', { ...listed, compareSave: overwritten }],
])('the save is an ordinary one after %s', async (_, situation) => {
  const { saved, ...rest } = await ask(situation);
  expect(rest).toEqual({ outcome: 'permitted', reported: [] });
  expect(saved).toMatchObject({ kind: 'catch-up', cluster_id: 'b', primary_id: 'a', revision: 50 });
});

test.each<[string, Situation]>([
  ['a removed learner', removed],
  ['a vanished key under a listed learner', listed],
  [
    'a source that has lost its voters',
    { ...listed, hasLostVoters: true, compareSave: overwritten },
  ],
  ['a standby without a record', { kind: 'unrecorded' }],
  [
    "a failback's old primary",
    {
      kind: 'unrecorded',
      compareHashes: differs,
      compareSave: differs,
      wasSourceStandby: () => true,
    },
  ],
  ['a continuity that the gate accepts without proof', { kind: 'gap' }],
])('the save is kept and reported for %s', async (_, situation) => {
  expect(await ask(situation)).toMatchObject({
    outcome: 'permitted',
    saved: { kind: 'overwrite', may_be_newer: true, primary_revision: 50 },
    reported: OVERWRITTEN,
  });
});

test.each<[string, Situation]>([
  ['an ordinary catch-up', { ...removed, compareHashes: matches }],
  ['a failover', { ...removed, isFailover: true, compareHashes: unreachable }],
])('a full disk does not stop %s', async (_, situation) => {
  const result = await ask({ ...situation, isDiskFull: true });
  expect(result).toEqual({ outcome: 'permitted', saved: false, reported: OVERWRITTEN });
});
