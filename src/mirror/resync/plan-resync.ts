import { SyncerError } from '../../base/errors/errors.ts';
import type { ExistingCheckpoint } from '../../checkpoint/checkpoint.ts';
import { INITIAL_POLICY } from '../../checkpoint/policy.ts';
import { isRehearsing, seedingOf, seedingProgressOf } from '../../checkpoint/stage.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import { admitAt } from '../guards/state-table.ts';
import { reachedRevision } from '../writer/seeding/save-reason.ts';
import { startOfFullComparison } from '../writer/validate-checkpoint.ts';

/*
 * A resync makes the destination follow a source whose past has changed, as after a restore from a
 * backup. It replaces the checkpoint with one at index 0, whose `seeding` stage makes `run` compare
 * and repair all data.
 *
 * A checkpoint's `history` is an epoch: the time of the last resync in Unix milliseconds. Its
 * `successor` is set once a source with a new cluster ID has replaced the one it belongs to.
 */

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
  /** True if the data directory belongs to another source ID. */
  readonly hasOtherSource?: boolean;
  /** True if the data directory records a rehearsal, or that record cannot be read. */
  readonly hasBacklog?: boolean;
  /** True if the data directory records a promotion. Emptying it would lose that record. */
  readonly wasPromoted?: boolean;
  /** --force: resync even without evidence that it is needed. */
  readonly isForced: boolean;
  /** --cluster-id names the destination, which overrules a promotion under a former source ID. */
  readonly isNamed?: boolean;
  readonly nowMs: number;
}

export interface ResyncPlan {
  /** The evidence that a resync is needed. */
  readonly reason: string;
  /**
   * The checkpoint that describes the destination's present data, if any. It may be stored under
   * the source's previous cluster ID.
   */
  readonly before: Checkpoint | undefined;
  /** The checkpoint to write. Undefined if a resync was already requested and is still pending. */
  readonly next: Omit<Checkpoint, 'writer'> | undefined;
}

/**
 * Decides whether the destination needs a resync, which is a full comparison with the source's
 * current data, and computes the checkpoint that starts it. Throws RESYNC_NOT_NEEDED, DEST_PROMOTED,
 * PROMOTE_UNDER_WAY or DEST_CHECKPOINT_FOREIGN if it refuses.
 */
export function planResync(facts: ResyncFacts): ResyncPlan {
  const { clusterId, found, isForced } = facts;
  const ofThisCluster = found.find(
    ({ checkpoint }) => checkpoint.clusterId === clusterId,
  )?.checkpoint;
  if (ofThisCluster !== undefined && ofThisCluster.successor === undefined)
    return planForSameCluster(ofThisCluster, facts);
  const before = findFormerCheckpoint(facts);
  refuseUnfinishedUndo(before, facts);
  if (before === undefined && !isForced && !facts.wasPromoted) {
    const isInTheWay = facts.hasOtherSource || facts.recordedDivergence !== undefined;
    const first = isInTheWay ? ', once `etcd-syncer reset` has emptied the data directory' : '';
    const text = `the standby has no checkpoint of cluster ${clusterId.toString(16)}, or of any other cluster with these prefixes: \`run\` seeds it without a resync${first}`;
    throw new SyncerError('RESYNC_NOT_NEEDED', text);
  }
  const reason =
    before === undefined
      ? 'the standby has no checkpoint'
      : `the primary is cluster ${clusterId.toString(16)}, but the standby was replicated from cluster ${before.clusterId.toString(16)}`;
  return { reason, before, next: resyncCheckpoint(facts, before, ofThisCluster) };
}

function planForSameCluster(current: Checkpoint, facts: ResyncFacts): ResyncPlan {
  admitAt(current, 'resync');
  refuseUnfinishedUndo(current, facts);
  const { sourceRevision = current.revision, recordedDivergence, isForced } = facts;
  const isPending =
    current.policy.history !== undefined && current.index === 0 && seedingOf(current) !== undefined;
  // A standby may have been restored to a request that the instances have already carried out.
  if (isPending && current.diverged === undefined && !isForced) {
    return { reason: 'a resync was already requested', before: current, next: undefined };
  }
  const rollback = `the primary is at revision ${sourceRevision}, but the standby already has the primary's revision ${current.revision}`;
  const reason =
    current.diverged ??
    recordedDivergence ??
    (sourceRevision < current.revision ? rollback : undefined) ??
    (isForced ? '--force was given' : undefined);
  if (reason === undefined) {
    const text = `there is no evidence that the primary's history has diverged from the standby, which is at the primary's revision ${current.revision}; if you know that the primary was restored, add --force`;
    throw new SyncerError('RESYNC_NOT_NEEDED', text);
  }
  return { reason, before: current, next: resyncCheckpoint(facts, current, current) };
}

/** The backlog of a rehearsal is only in the data directory, which a resync empties. */
function refuseUnfinishedUndo(checkpoint: Checkpoint | undefined, facts: ResyncFacts): void {
  const { isForced, hasBacklog } = facts;
  const { undo, rehearsed } = seedingProgressOf(checkpoint) ?? {};
  // A test may have deleted the checkpoint.
  const mayLackBacklog =
    checkpoint === undefined || isRehearsing(checkpoint) || (undo && rehearsed);
  if (hasBacklog && mayLackBacklog) {
    const end = undo ? '' : 'run `etcd-syncer rehearse --end`, ';
    const text = `the standby lacks the writes that the data directory received during a rehearsal: start etcd-syncer, ${end}and repeat this command once the standby has them. Only if that is impossible, stop etcd-syncer, and discard them with \`etcd-syncer reset --force\``;
    throw new SyncerError('PROMOTE_UNDER_WAY', text);
  }
  if (undo && rehearsed && !isForced) {
    const text =
      "the standby still has a rehearsal's writes, and lacks those that etcd-syncer received meanwhile: start etcd-syncer, which corrects both, and then repeat this command. Only if its data directory is lost, add --force";
    throw new SyncerError('PROMOTE_UNDER_WAY', text);
  }
}

/**
 * Finds the checkpoint with the same prefixes that the source had under a previous cluster ID.
 * Throws DEST_CHECKPOINT_FOREIGN if there are several, and DEST_PROMOTED if it was promoted.
 */
function findFormerCheckpoint({
  clusterId,
  found,
  filter,
  isNamed,
}: ResyncFacts): Checkpoint | undefined {
  const candidates = found
    .map(({ checkpoint }) => checkpoint)
    .filter(other => other.clusterId !== clusterId && other.policy.filter === filter)
    .filter(({ successor }) => successor === undefined);
  // A copier that wrote to this cluster while it was the primary may have the same prefixes.
  const direct = candidates.filter(({ isIndirect }) => !isIndirect);
  const [former, other] = direct.length > 0 ? direct : candidates;
  if (former !== undefined && other !== undefined) {
    const ids = [former, other].map(({ clusterId: id }) => id.toString(16)).join(' and ');
    const text = `the standby has checkpoints of clusters ${ids}, both with these prefixes: delete the one that does not belong to the primary's previous cluster ID`;
    throw new SyncerError('DEST_CHECKPOINT_FOREIGN', text);
  }
  if (!isNamed) admitAt(former, 'resync');
  return former;
}

/**
 * Builds the checkpoint that starts a new history. It has no position, and requests a full
 * comparison with the source's newest data.
 *
 * @param previous the checkpoint that describes the destination's present data. Its settings carry
 *   over: the key filter, and whether auth is skipped and other writers' keys are kept.
 * @param overwritten the checkpoint stored under the source's current cluster ID. It is the same as
 *   `previous` unless that ID has changed.
 */
function resyncCheckpoint(
  { clusterId, nowMs }: ResyncFacts,
  previous: Checkpoint | undefined,
  overwritten: Checkpoint | undefined,
): Omit<Checkpoint, 'writer'> {
  const { rehearsed } = seedingProgressOf(previous) ?? {};
  const lastHistory = Math.max(previous?.policy.history ?? 0, overwritten?.policy.history ?? 0);
  return {
    clusterId,
    index: 0,
    term: 0,
    revision: 1,
    partsDone: 0,
    stage: {
      kind: 'seeding',
      progress: {
        ...startOfFullComparison(undefined),
        ...(rehearsed && { rehearsed }),
        formerRevision: previous && reachedRevision(previous),
      },
    },
    // A comparison reads only one member, and so need not repair the others.
    differingMembers: previous?.differingMembers,
    policy: {
      ...(previous?.policy ?? INITIAL_POLICY),
      // The next writer records it at startup.
      prefix: undefined,
      // The new history must sort after the old ones, even if the clock was set back.
      history: Math.max(nowMs, lastHistory + 1),
    },
  };
}
