import { SyncerError } from '../../base/errors/errors.ts';
import type { ExistingCheckpoint } from '../writer/checkpoint.ts';
import type { Checkpoint, Seeding } from '../writer/types.ts';
import { refusePromoted, toCompare } from '../writer/validate-checkpoint.ts';

/** The state of both sides when an operator wants the source followed anew. */
export interface ResyncFacts {
  /** The source's cluster ID. */
  readonly clusterId: bigint;
  /** The source's revision, as its leader told it; undefined = we may not ask. */
  readonly sourceRevision: number | undefined;
  /** All checkpoints at the destination that can be read. */
  readonly found: readonly ExistingCheckpoint[];
  /** The configured filter, in the form that a checkpoint stores. */
  readonly filter: string;
  /** The reason noted in the data directory, if one is at hand, why the source is no longer followed. */
  readonly noted: string | undefined;
  /** True with --force: resync even when nothing shows that it is needed. */
  readonly isForced: boolean;
  readonly nowMs: number;
}

export interface ResyncPlan {
  /** The evidence that a resync is needed. */
  readonly reason: string;
  /** The standby's current checkpoint; undefined = it has none. */
  readonly before: Checkpoint | undefined;
  /** The checkpoint to write; undefined = an earlier call has requested the resync, which is still pending. */
  readonly next: Omit<Checkpoint, 'writer'> | undefined;
}

/**
 * Decides whether the standby is to be compared with the source as it is now, and from which checkpoint. Pure.
 *
 * Errors: RESYNC_NOT_NEEDED, DEST_PROMOTED, DEST_CHECKPOINT_FOREIGN.
 */
export function planResync(facts: ResyncFacts): ResyncPlan {
  const { clusterId, found, isForced } = facts;
  const own = found.find(({ checkpoint }) => checkpoint.clusterId === clusterId)?.checkpoint;
  if (own !== undefined && own.successor === undefined) return ofOneCluster(own, facts);
  const before = formerOf(facts);
  if (before === undefined && !isForced) {
    const text = `the destination has no checkpoint of cluster ${clusterId.toString(16)}, nor of another one with these prefixes: \`run\` fills it by itself`;
    throw new SyncerError('RESYNC_NOT_NEEDED', text);
  }
  const reason =
    before === undefined
      ? 'the destination has no checkpoint'
      : `the source is cluster ${clusterId.toString(16)}, and the standby has what cluster ${before.clusterId.toString(16)} had`;
  return { reason, before, next: anew(facts, before, own) };
}

function ofOneCluster(own: Checkpoint, facts: ResyncFacts): ResyncPlan {
  refusePromoted(own);
  const { sourceRevision = own.revision, noted, isForced } = facts;
  const isAskedFor = own.history !== undefined && own.index === 0 && own.seeding !== undefined;
  if (isAskedFor && own.diverged === undefined) {
    return { reason: 'this was asked for before', before: own, next: undefined };
  }
  const older = `the source is at revision ${sourceRevision}, and the standby has its revision ${own.revision}`;
  const reason =
    own.diverged ??
    noted ??
    (sourceRevision < own.revision ? older : undefined) ??
    (isForced ? '--force was given' : undefined);
  if (reason === undefined) {
    const text = `nothing says that the source has another history than the standby, which has its revision ${own.revision}; if you know that it was restored, add --force`;
    throw new SyncerError('RESYNC_NOT_NEEDED', text);
  }
  return { reason, before: own, next: anew(facts, own, own) };
}

/**
 * The checkpoint of the source from when it was another cluster, with the same prefixes. Errors: DEST_PROMOTED,
 * DEST_CHECKPOINT_FOREIGN.
 */
function formerOf({ clusterId, found, filter }: ResyncFacts): Checkpoint | undefined {
  const [former, other] = found
    .map(({ checkpoint }) => checkpoint)
    .filter(other => other.clusterId !== clusterId && other.filter === filter)
    .filter(({ successor }) => successor === undefined);
  if (former !== undefined && other !== undefined) {
    const ids = [former, other].map(({ clusterId: id }) => id.toString(16)).join(' and ');
    const text = `the destination has what clusters ${ids} had, both with these prefixes: delete the checkpoint of the one that the source never was`;
    throw new SyncerError('DEST_CHECKPOINT_FOREIGN', text);
  }
  if (former !== undefined) refusePromoted(former);
  return former;
}

/** @param own the checkpoint that the new one replaces */
function anew(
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
    seeding: toCompare(undefined) satisfies Seeding,
    filter,
    skipsAuth,
    keepsForeign,
  };
}
