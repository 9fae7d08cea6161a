import type { KeyFilter } from '../../base/model/key-filter.ts';
import { isUnfiltered, mayOverlap, ownsAllKeys } from '../../checkpoint/scope.ts';
import { isOpened, promotionOf } from '../../checkpoint/stage.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import { isActive } from '../../checkpoint/upstream.ts';
import type { CopiedCheckpoint, OtherPairs, StoredRecord } from './other-pairs.ts';

/*
 * A "copier" is a mirror whose destination A is itself the primary of another pair, with a standby B:
 *
 *     source --copier--> A --other pair--> B
 *
 * When that pair fails over, the copier's endpoints lead to B. This is a "succession", and B is the
 * "successor". A copier that still reaches A finds a "demotion" instead.
 *
 * These functions recognize both from the other pair's primary records and checkpoints at the cluster
 * that the copier has reached. Each promotion writes a record with a higher epoch, and the copier's
 * checkpoint has the epoch under which it was written. Pure; mirror/succession.ts does the I/O.
 */

/** The copier's checkpoint at the cluster that it has reached, and the revisions of that key. */
export interface OwnCheckpoint {
  readonly checkpoint: Checkpoint;
  readonly createRevision: number;
  readonly revision: number;
}

/** A failover, switchover or undo has made this cluster the primary since the copier last wrote. */
export interface Succession {
  /** The primary record that says so. */
  readonly record: StoredRecord;
  /** The copier's latest known checkpoint. Undefined if none is left anywhere. */
  readonly base: Checkpoint | undefined;
  /** True if this cluster has no checkpoint of the copier, so that only its data directory may. */
  readonly isRemembered: boolean;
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
export function succeeds(pairs: OtherPairs, formerId: bigint): boolean {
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

/** What the copier's data directory says. An empty one says nothing. */
export interface CopierMemory {
  /** The ID of the cluster that the copier last wrote to. */
  readonly formerId: bigint | undefined;
  /** Its checkpoint there. */
  readonly remembered?: Checkpoint | undefined;
}

/** Returns the copy of a copier's checkpoint that the other pair has brought here from the former primary. */
export function findCopy(pairs: OtherPairs, copier: Copier): CopiedCheckpoint | undefined {
  const former = findPromotion(pairs)?.record.standby;
  return pairs.copies.find(
    ({ origin, checkpoint: { clusterId, policy } }) =>
      origin === former &&
      clusterId === copier.sourceId &&
      (policy.filter ?? copier.filter) === copier.filter,
  );
}

/** Returns undefined unless a succession is proven, and the copier has not acted on it yet. */
export function findSuccession(
  pairs: OtherPairs,
  { formerId, remembered, ...copier }: Copier & CopierMemory,
  own: OwnCheckpoint | undefined,
): Succession | undefined {
  const record = findPromotion(pairs);
  if (record === undefined || (own !== undefined && hasFollowed(own, record))) return undefined;
  const copy = findCopy(pairs, copier);
  const stored = newerOf(own?.checkpoint, copy?.checkpoint);
  // If the cluster has not changed, no failover explains a missing checkpoint: it has been deleted,
  // or this is a new pair. So the data directory's copy proves nothing there.
  const isProven =
    formerId === undefined || formerId === pairs.clusterId
      ? stored !== undefined
      : succeeds(pairs, formerId);
  if (!isProven) return undefined;
  const base = stored && remembered ? combine(stored, remembered) : (stored ?? remembered);
  return { record, base, isRemembered: stored === undefined, copy };
}

/**
 * Returns undefined while this cluster is still the other pair's primary. Keys that are older than the
 * copier's checkpoint do not count, because a pair that had ended before has left them.
 */
export function findDemotion(
  pairs: OtherPairs,
  own: OwnCheckpoint,
  filter: KeyFilter,
): Demotion | undefined {
  const stored = latestRecord(pairs);
  const { primary, isAtStandby } = stored?.record ?? {};
  const isDemoted = stored && stored.revision > own.createRevision && isAtStandby;
  const named = isDemoted || primary !== pairs.clusterId ? primary : undefined;
  const feeders = pairs.checkpoints.filter(({ checkpoint }) => isActive(checkpoint));
  const overwriter = feeders.find(
    ({ checkpoint, revision }) =>
      revision > own.createRevision &&
      isUnfiltered(checkpoint) &&
      (checkpoint.policy.followsFailback ||
        (checkpoint.clusterId === named && ownsAllKeys(checkpoint))),
  );
  if (overwriter) return { primary: overwriter.checkpoint.clusterId, isStandby: true };
  if (named === undefined || (stored?.revision ?? 0) < own.createRevision) return undefined;
  // Another copier's source is named in a record too, once its promotion has been undone. That is no demotion.
  const isContributor = feeders.some(
    ({ checkpoint }) =>
      checkpoint.clusterId === named &&
      (!checkpoint.policy.followsFailback || !mayOverlap(checkpoint, filter)),
  );
  return isContributor ? undefined : { primary: named, isStandby: false };
}

function latestRecord({ records, clusterId }: OtherPairs): StoredRecord | undefined {
  return records
    .filter(({ record }) => record.primary === clusterId || record.standby === clusterId)
    .toSorted((a, b) => a.record.epoch - b.record.epoch)
    .at(-1);
}

/**
 * True if the copier has replaced its checkpoint since this record. The epoch decides, because an
 * ordinary transaction of the copier may also succeed at the successor. A checkpoint of an older
 * release has no epoch.
 */
function hasFollowed({ checkpoint, revision }: OwnCheckpoint, stored: StoredRecord): boolean {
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

/** The cluster's checkpoint says how far its keys have got. The later one has the operator's decisions. */
function combine(stored: Checkpoint, remembered: Checkpoint): Checkpoint {
  if (!isLater(remembered, stored)) return stored;
  if (isOpened(remembered)) return remembered;
  // The history belongs to the position.
  const policy = { ...remembered.policy, history: stored.policy.history };
  return { ...stored, policy, stage: remembered.stage };
}

/**
 * True if the data directory's checkpoint is later than the cluster's. Within one epoch, that is so if
 * it has a promotion or a merge that the failover has lost. Where the positions are equal, the order
 * is unknown, and the one that protects the clients' keys counts.
 */
function isLater(remembered: Checkpoint, stored: Checkpoint): boolean {
  const epochsAhead = (remembered.primaryEpoch ?? 0) - (stored.primaryEpoch ?? 0);
  if (epochsAhead !== 0) return epochsAhead > 0;
  const historiesAhead = (remembered.policy.history ?? 0) - (stored.policy.history ?? 0);
  const isBehind = (historiesAhead || remembered.index - stored.index) < 0;
  if (isBehind || promotionOf(stored) !== undefined) return false;
  return promotionOf(remembered) !== undefined || (ownsAllKeys(stored) && !ownsAllKeys(remembered));
}
