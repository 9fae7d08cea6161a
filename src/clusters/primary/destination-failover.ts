import type { KeyFilter } from '../../base/model/key-filter.ts';
import { isUnfiltered, mayOverlap, ownsAllKeys } from '../../checkpoint/scope.ts';
import { isOpened, promotionOf } from '../../checkpoint/stage.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import { isActive } from '../../checkpoint/upstream.ts';
import type { CopiedCheckpoint, OtherPairs, StoredRecord } from './other-pairs.ts';

/*
 * A "copier" is a mirror whose destination A is itself the primary of another pair, with a standby
 * B:
 *
 *     source --copier--> A --other pair--> B
 *
 * When the other pair fails over, the copier's endpoints lead to B, the new primary. The copier
 * must then compare its keys, because B may lack its last writes. A copier that still reaches A
 * finds that A has been demoted.
 *
 * These functions recognize both cases from the other pair's primary records and checkpoints at the
 * cluster that the copier has reached. Each promotion writes a record with a higher epoch, and the
 * copier's checkpoint has the epoch under which it was written. Pure;
 * mirror/copier/destination-failover.ts does the I/O.
 */

/** The copier's checkpoint at the cluster that it has reached, and the revisions of that key. */
export interface OwnCheckpoint {
  readonly checkpoint: Checkpoint;
  readonly createRevision: number;
  readonly revision: number;
}

/** A failover, switchover or undo has made this cluster the primary since the copier last wrote. */
export interface DestinationFailover {
  /** The primary record that names this cluster as the primary. */
  readonly record: StoredRecord;
  /** The copier's latest known checkpoint. Undefined if none is left anywhere. */
  readonly lastCheckpoint: Checkpoint | undefined;
  /**
   * True if this cluster has no checkpoint of the copier, so `lastCheckpoint` is the data
   * directory's.
   */
  readonly isOnlyLocal: boolean;
  /** The copy of the checkpoint that the other pair has kept here; see checkpoint/copies.ts. */
  readonly copy: CopiedCheckpoint | undefined;
}

/** Another cluster has replaced the one that the copier writes to as the other pair's primary. */
export interface Demotion {
  readonly primary: bigint;
  /** True if the demoted cluster is the new primary's standby by now, and is being overwritten. */
  readonly isStandby: boolean;
}

/** Returns the record by which clients may use this cluster as the primary, if it has one. */
export function findPromotion(pairs: OtherPairs): StoredRecord | undefined {
  const stored = latestRecord(pairs);
  if (stored === undefined) return undefined;
  const { primary, standby, isOpen, isAtStandby } = stored.record;
  // A mirror's standby keeps the record of an earlier promotion, also during a rehearsal.
  const isFollowing = pairs.checkpoints.some(
    ({ prefix, checkpoint }) =>
      prefix === stored.prefix && checkpoint.clusterId === standby && isActive(checkpoint),
  );
  const isPrimary = primary === pairs.clusterId && !isAtStandby && !isFollowing;
  return isPrimary && isOpen ? stored : undefined;
}

/** True if the records lead from `formerId` to this cluster, through one promotion or several. */
export function isPromotedFrom(pairs: OtherPairs, formerId: bigint): boolean {
  if (findPromotion(pairs) === undefined) return false;
  const lineage = new Set([pairs.clusterId]);
  for (const id of lineage)
    for (const { record } of pairs.records) if (record.primary === id) lineage.add(record.standby);
  return lineage.has(formerId);
}

/** Identifies a copier. One source can have several, each with its own prefixes. */
export interface Copier {
  readonly sourceId: bigint;
  /** The hash of its prefixes; see `Policy.filter`. */
  readonly filter?: string;
}

/** What the copier has stored in its data directory. The fields are undefined if that is empty. */
export interface CopierMemory {
  /** The ID of the cluster that the copier last wrote to. */
  readonly formerId: bigint | undefined;
  /** The local copy of its checkpoint at that cluster. */
  readonly remembered?: Checkpoint | undefined;
}

/**
 * Returns the copy of a copier's checkpoint that the other pair has brought here from the former
 * primary.
 */
export function findCopy(pairs: OtherPairs, copier: Copier): CopiedCheckpoint | undefined {
  const formerPrimary = findPromotion(pairs)?.record.standby;
  return pairs.copies.find(
    ({ origin, checkpoint: { clusterId, policy } }) =>
      origin === formerPrimary &&
      clusterId === copier.sourceId &&
      (policy.filter ?? copier.filter) === copier.filter,
  );
}

/** Returns the failover, if the primary records prove one and the copier has not handled it yet. */
export function findDestinationFailover(
  pairs: OtherPairs,
  { formerId, remembered, ...copier }: Copier & CopierMemory,
  own: OwnCheckpoint | undefined,
): DestinationFailover | undefined {
  const record = findPromotion(pairs);
  if (record === undefined || (own !== undefined && hasHandled(own, record))) return undefined;
  const copy = findCopy(pairs, copier);
  const stored = newerOf(own?.checkpoint, copy?.checkpoint);
  // If the copier still reaches the same cluster, a failover cannot explain a missing checkpoint:
  // it was deleted, or this is a new pair. The data directory's copy must not recreate it then.
  const isProven =
    formerId === undefined || formerId === pairs.clusterId
      ? stored !== undefined
      : isPromotedFrom(pairs, formerId);
  if (!isProven) return undefined;
  const lastCheckpoint =
    stored && remembered ? combine(stored, remembered) : (stored ?? remembered);
  return { record, lastCheckpoint, isOnlyLocal: stored === undefined, copy };
}

/**
 * Returns undefined while this cluster is still the other pair's primary. Records and checkpoints
 * that are older than the copier's checkpoint are ignored, because they are left over from a pair
 * that had ended before the copier started.
 */
export function findDemotion(
  pairs: OtherPairs,
  own: OwnCheckpoint,
  filter: KeyFilter,
): Demotion | undefined {
  const stored = latestRecord(pairs);
  const { primary, isAtStandby } = stored?.record ?? {};
  // Both clusters can have the same ID. Only `isAtStandby` shows the demotion then.
  const isMarkedAsStandby = stored && stored.revision > own.createRevision && isAtStandby;
  const newPrimary = isMarkedAsStandby || primary !== pairs.clusterId ? primary : undefined;
  const incomingMirrors = pairs.checkpoints.filter(({ checkpoint }) => isActive(checkpoint));
  // After a failback or an undo, the new primary replicates all of its keys to this cluster.
  const mirrorFromPrimary = incomingMirrors.find(
    ({ checkpoint, revision }) =>
      revision > own.createRevision &&
      isUnfiltered(checkpoint) &&
      (checkpoint.policy.followsFailback ||
        (checkpoint.clusterId === newPrimary && ownsAllKeys(checkpoint))),
  );
  if (mirrorFromPrimary)
    return { primary: mirrorFromPrimary.checkpoint.clusterId, isStandby: true };
  if (newPrimary === undefined || (stored?.revision ?? 0) < own.createRevision) return undefined;
  // Undoing another copier's promotion also writes a record, which names that copier's source as
  // the primary. This cluster has not been demoted by that, nor by a failback of other prefixes.
  const isUnrelatedRecord = incomingMirrors.some(
    ({ checkpoint }) =>
      checkpoint.clusterId === newPrimary &&
      (!checkpoint.policy.followsFailback || !mayOverlap(checkpoint, filter)),
  );
  return isUnrelatedRecord ? undefined : { primary: newPrimary, isStandby: false };
}

function latestRecord({ records, clusterId }: OtherPairs): StoredRecord | undefined {
  return records
    .filter(({ record }) => record.primary === clusterId || record.standby === clusterId)
    .toSorted((a, b) => a.record.epoch - b.record.epoch)
    .at(-1);
}

/**
 * True if the copier has already handled the failover of this record. This compares epochs and not
 * revisions, because an ordinary transaction of the copier can commit at the new primary before the
 * copier notices the failover. Only a checkpoint of an older release, which has no epoch, is
 * compared by revision.
 */
function hasHandled({ checkpoint, revision }: OwnCheckpoint, stored: StoredRecord): boolean {
  const { primaryEpoch } = checkpoint;
  return primaryEpoch === undefined
    ? revision > stored.revision
    : primaryEpoch >= stored.record.epoch;
}

/** Compares the epochs, since positions cannot be compared across a resync. */
function newerOf(
  own: Checkpoint | undefined,
  copy: Checkpoint | undefined,
): Checkpoint | undefined {
  if (own === undefined || copy === undefined) return own ?? copy;
  return (copy.primaryEpoch ?? 0) > (own.primaryEpoch ?? 0) ? copy : own;
}

/**
 * Takes the position from the cluster's checkpoint, because only that describes the cluster's keys.
 * The policy and the stage are the operator's decisions, so they come from the later checkpoint.
 */
function combine(stored: Checkpoint, remembered: Checkpoint): Checkpoint {
  if (!isLater(remembered, stored)) return stored;
  if (isOpened(remembered)) return remembered;
  // A position is valid only within one history of the source, so the two stay together.
  const policy = { ...remembered.policy, history: stored.policy.history };
  return { ...stored, policy, stage: remembered.stage };
}

/**
 * True if the data directory's checkpoint is later than the cluster's. Within one epoch, that is so
 * if it records a promotion or --on-nonempty=merge, and the failover has lost that write. If the
 * positions are equal, the order is unknown, so the checkpoint that protects the clients' keys
 * wins.
 */
function isLater(remembered: Checkpoint, stored: Checkpoint): boolean {
  const epochsAhead = (remembered.primaryEpoch ?? 0) - (stored.primaryEpoch ?? 0);
  if (epochsAhead !== 0) return epochsAhead > 0;
  const historiesAhead = (remembered.policy.history ?? 0) - (stored.policy.history ?? 0);
  const isBehind = (historiesAhead || remembered.index - stored.index) < 0;
  if (isBehind || promotionOf(stored) !== undefined) return false;
  return promotionOf(remembered) !== undefined || (ownsAllKeys(stored) && !ownsAllKeys(remembered));
}
