import { SyncerError } from '../../base/errors/errors.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import type { KeyRecord, StateReader } from '../../base/model/changes.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import { agreementOn } from '../../clusters/majority/majority.ts';
import { type Objection, type Permit, requirePermit } from '../../clusters/overwrite/gate.ts';
import { type Comparable, type Continuity, proofFor } from '../../clusters/overwrite/history.ts';
import { continuityOfListed, votersAmong } from '../../clusters/overwrite/listed-learner.ts';
import type { Context } from '../../config/context.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import { ReplacedLearners } from '../../storage/data-dir/replaced-learners.ts';
import type { PendingSnapshot } from '../../storage/snapshot/pending-snapshots.ts';
import { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';
import { compareHistories, compareTrees } from './compare-histories.ts';

/* Gathers the gate's evidence for a mirror's comparison. It is all local, so a failover never waits for it. */

/** The source's data that is about to replace the destination's. */
export interface Candidate {
  readonly checkpoint: Checkpoint;
  readonly data: StateReader;
  /** What `data` was loaded from; undefined if the source's log has led from the checkpoint to it. */
  readonly snapshot: PendingSnapshot | undefined;
  /** The local copy of the source from before the snapshot. */
  readonly earlier: StateReader;
  /** The last entry in `earlier`. */
  readonly earlierIndex: number;
}

/** Throws SOURCE_HISTORY_DIVERGED if the destination may have writes that the data lacks. */
export async function permitComparison(
  context: Pick<Context, 'config' | 'logger'>,
  candidate: Candidate,
  signal: AbortSignal,
): Promise<Permit<'comparison'>> {
  const { checkpoint, data, snapshot } = candidate;
  // A zxid is no revision, and with a doubt the checkpoint's revision may have been computed wrongly.
  const isComparable =
    snapshot !== undefined && checkpoint.source !== 'zookeeper' && checkpoint.doubt === undefined;
  const history = {
    continuity: await continuityOf(context, candidate, signal),
    revisions: isComparable ? { target: checkpoint.revision, data: data.revision } : undefined,
  };
  const majority = agreementOn(snapshot);
  return requirePermit({ kind: 'comparison', checkpoint, history, majority }, refusalFor);
}

async function continuityOf(
  context: Pick<Context, 'config' | 'logger'>,
  candidate: Candidate,
  signal: AbortSignal,
): Promise<Continuity> {
  const { checkpoint, data: later, snapshot, earlier, earlierIndex } = candidate;
  const { index, revision: reachedRevision, learnerId, source, doubt } = checkpoint;
  if (index === 0) return { kind: 'first-copy' };
  if (snapshot === undefined) return { kind: 'log' };
  const filter = keyFilterOf(context.config);
  const copies = {
    earlier,
    later,
    isReplicated: (key: ByteString) => filter.map(key) !== undefined,
  };
  if (source === 'zookeeper') {
    const zxids = { earlier: earlierIndex, later: snapshot.position.index, reached: index };
    return { kind: 'gap', data: await compareTrees({ ...copies, zxids }, signal) };
  }
  if (source !== undefined || learnerId === undefined) return { kind: 'gap' };
  const continuity = await fateOfLearner(context, candidate, learnerId);
  // A repair distrusts the earlier copy, and keeps its save in any case.
  if (doubt !== undefined)
    return continuity.kind === 'listed-learner' ? { kind: 'unbroken-membership' } : continuity;
  const laterHad = (key: ByteString, record: KeyRecord) => hasRow(snapshot, key, record, signal);
  const histories = { ...copies, laterHad, reachedRevision, proof: proofFor(continuity) };
  return { ...continuity, data: await compareHistories(histories, signal) };
}

async function fateOfLearner(
  { config: { dataDir }, logger }: Pick<Context, 'config' | 'logger'>,
  { data, earlier }: Candidate,
  learnerId: bigint,
): Promise<Comparable> {
  const { members } = data.membership;
  const isListed =
    (await dataDir.identity.read())?.memberId === learnerId ||
    members.has(learnerId) ||
    (await new ReplacedLearners(dataDir, logger).has(learnerId));
  if (!isListed) return { kind: 'removed-learner', learnerId };
  return continuityOfListed({
    learnerId,
    versions: await dataDir.sourceVersions.read().catch(() => undefined),
    formerVoters: votersAmong(earlier.membership.members.values()),
    members: members.values(),
  });
}

async function hasRow(
  { file }: PendingSnapshot,
  key: ByteString,
  { modRevision, value }: KeyRecord,
  signal: AbortSignal,
): Promise<boolean> {
  await using snapshot = await SnapshotFile.open(file, 'known');
  for await (const rows of snapshot.rows('descending', "comparing the primary's history")) {
    signal.throwIfAborted();
    const row = rows.find(each => each.revision === modRevision && each.key === key);
    if (row?.record !== undefined) return Buffer.compare(row.record.value, value) === 0;
    if (rows.some(({ revision }) => revision < modRevision)) break;
  }
  return false;
}

function refusalFor({ kind, reason }: Objection): SyncerError {
  return new SyncerError(kind === 'diverged' ? 'SOURCE_HISTORY_DIVERGED' : 'DEST_PROMOTED', reason);
}
