import { SyncerError } from '../../base/errors/errors.ts';
import type { ExistingCheckpoint } from '../writer/checkpoint.ts';
import type { Checkpoint, SeedingMark } from '../writer/types.ts';
import { fullComparisonMark, refusePromoted } from '../writer/validate-checkpoint.ts';

/** The state of both clusters when an operator requests a resync. */
export interface ResyncFacts {
  /** The source's cluster ID. */
  readonly clusterId: bigint;
  /** The source's revision, as reported by its leader. Undefined if it cannot be read. */
  readonly sourceRevision: number | undefined;
  /** All readable checkpoints at the destination. */
  readonly found: readonly ExistingCheckpoint[];
  /** The configured filter, in the form that a checkpoint stores. */
  readonly filter: string;
  /** The divergence recorded in the data directory, if one is available. */
  readonly recordedDivergence: string | undefined;
  /** --force: resync even without evidence that it is needed. */
  readonly isForced: boolean;
  readonly nowMs: number;
}

export interface ResyncPlan {
  /** The evidence that a resync is needed. */
  readonly reason: string;
  /** The destination's current checkpoint, if it has one. */
  readonly before: Checkpoint | undefined;
  /** The checkpoint to write. Undefined if a resync was already requested and is still pending. */
  readonly next: Omit<Checkpoint, 'writer'> | undefined;
}

/**
 * Decides whether the destination needs a resync, which is a full comparison with the source's
 * current data, and computes the checkpoint that starts it. Throws RESYNC_NOT_NEEDED, DEST_PROMOTED
 * or DEST_CHECKPOINT_FOREIGN if it refuses.
 */
export function planResync(facts: ResyncFacts): ResyncPlan {
  const { clusterId, found, isForced } = facts;
  const own = found.find(({ checkpoint }) => checkpoint.clusterId === clusterId)?.checkpoint;
  if (own !== undefined && own.successor === undefined) return planForSameCluster(own, facts);
  const before = findFormerCheckpoint(facts);
  if (before === undefined && !isForced) {
    const text = `the destination has no checkpoint of cluster ${clusterId.toString(16)}, or of any other cluster with these prefixes: \`run\` seeds it without a resync`;
    throw new SyncerError('RESYNC_NOT_NEEDED', text);
  }
  const reason =
    before === undefined
      ? 'the destination has no checkpoint'
      : `the source is cluster ${clusterId.toString(16)}, but the standby was replicated from cluster ${before.clusterId.toString(16)}`;
  return { reason, before, next: resyncCheckpoint(facts, before, own) };
}

function planForSameCluster(own: Checkpoint, facts: ResyncFacts): ResyncPlan {
  refusePromoted(own);
  const { sourceRevision = own.revision, recordedDivergence, isForced } = facts;
  const isPending = own.history !== undefined && own.index === 0 && own.seeding !== undefined;
  if (isPending && own.diverged === undefined) {
    return { reason: 'a resync was already requested', before: own, next: undefined };
  }
  const rollback = `the source is at revision ${sourceRevision}, but the standby already has source revision ${own.revision}`;
  const reason =
    own.diverged ??
    recordedDivergence ??
    (sourceRevision < own.revision ? rollback : undefined) ??
    (isForced ? '--force was given' : undefined);
  if (reason === undefined) {
    const text = `there is no evidence that the source's history has diverged from the standby, which is at source revision ${own.revision}; if you know that the source was restored, add --force`;
    throw new SyncerError('RESYNC_NOT_NEEDED', text);
  }
  return { reason, before: own, next: resyncCheckpoint(facts, own, own) };
}

/**
 * Finds the checkpoint with the same prefixes that the source had under a previous cluster ID.
 * Throws DEST_CHECKPOINT_FOREIGN if there are several, and DEST_PROMOTED if it was promoted.
 */
function findFormerCheckpoint({ clusterId, found, filter }: ResyncFacts): Checkpoint | undefined {
  const [former, other] = found
    .map(({ checkpoint }) => checkpoint)
    .filter(other => other.clusterId !== clusterId && other.filter === filter)
    .filter(({ successor }) => successor === undefined);
  if (former !== undefined && other !== undefined) {
    const ids = [former, other].map(({ clusterId: id }) => id.toString(16)).join(' and ');
    const text = `the destination has checkpoints of clusters ${ids}, both with these prefixes: delete the one that does not belong to the source's previous cluster ID`;
    throw new SyncerError('DEST_CHECKPOINT_FOREIGN', text);
  }
  if (former !== undefined) refusePromoted(former);
  return former;
}

/**
 * Builds the checkpoint that starts a new history.
 *
 * @param own the checkpoint that the new one replaces
 */
function resyncCheckpoint(
  { clusterId, nowMs }: ResyncFacts,
  before: Checkpoint | undefined,
  own: Checkpoint | undefined,
): Omit<Checkpoint, 'writer'> {
  const { filter, skipsAuth, keepsForeign } = before ?? {};
  const last = Math.max(before?.history ?? 0, own?.history ?? 0);
  return {
    clusterId,
    index: 0,
    term: 0,
    revision: 1,
    partsDone: 0,
    // The new history must sort after the old ones, even if the clock was set back.
    history: Math.max(nowMs, last + 1),
    seeding: fullComparisonMark(undefined) satisfies SeedingMark,
    filter,
    skipsAuth,
    keepsForeign,
  };
}
