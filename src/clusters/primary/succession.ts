import type { KeyFilter } from '../../base/model/key-filter.ts';
import { isUnfiltered, mayOverlap, ownsAllKeys } from '../../checkpoint/scope.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import { isActive } from '../../checkpoint/upstream.ts';
import type { CopiedCheckpoint, OtherPairs, StoredRecord } from './other-pairs.ts';

/*
 * A mirror's destination may be the primary of another pair, and fail over. These functions decide
 * from that pair's keys what the cluster that the mirror has reached is to it. Pure.
 */

/** A mirror's own checkpoint at that cluster, and the revisions of the key. */
export interface OwnCheckpoint {
  readonly checkpoint: Checkpoint;
  readonly createRevision: number;
  readonly revision: number;
}

/** A failover, switchover or undo has made this cluster the primary since the mirror last wrote. */
export interface Succession {
  readonly record: StoredRecord;
  /** What says most about the mirror's keys there. Undefined if the other pair has kept nothing. */
  readonly base: Checkpoint | undefined;
  readonly copy: CopiedCheckpoint | undefined;
}

/** Another cluster has taken the role of the one that the mirror writes to. */
export interface Demotion {
  readonly primary: bigint;
  /** True if the cluster is that primary's standby by now, which overwrites it. */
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

/** Which mirror is asking. */
export interface Copier {
  readonly sourceId: bigint;
  /** As in its checkpoint. */
  readonly filter?: string;
}

/** Returns the copy of a mirror's checkpoint that the former primary's pair has left here. */
export function findCopy(pairs: OtherPairs, copier: Copier): CopiedCheckpoint | undefined {
  const former = findPromotion(pairs)?.record.standby;
  return pairs.copies.find(
    ({ origin, checkpoint: { clusterId, policy } }) =>
      origin === former &&
      clusterId === copier.sourceId &&
      (policy.filter ?? copier.filter) === copier.filter,
  );
}

/**
 * Returns undefined unless a succession is proven, and has not been followed yet.
 *
 * @param formerId the destination that the data directory names, unless that was lost
 */
export function findSuccession(
  pairs: OtherPairs,
  { formerId, ...copier }: Copier & { readonly formerId: bigint | undefined },
  own: OwnCheckpoint | undefined,
): Succession | undefined {
  const record = findPromotion(pairs);
  if (record === undefined || (own !== undefined && hasFollowed(own, record))) return undefined;
  const copy = findCopy(pairs, copier);
  const base = newerOf(own?.checkpoint, copy?.checkpoint);
  // At the same cluster, a missing checkpoint has been deleted or lost, which no failover explains.
  const isProven =
    formerId === undefined || formerId === pairs.clusterId
      ? base !== undefined
      : succeeds(pairs, formerId);
  return isProven ? { record, base, copy } : undefined;
}

/** Keys that are older than the mirror's own checkpoint were left by a pair that has ended. */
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
  // A pair that only contributes keys also writes a record, when its promotion is taken back.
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

/** A transaction's guard may happen to hold at the successor, so a later write proves nothing. */
function hasFollowed({ checkpoint, revision }: OwnCheckpoint, stored: StoredRecord): boolean {
  const { primaryEpoch } = checkpoint;
  return primaryEpoch === undefined
    ? revision > stored.revision
    : primaryEpoch >= stored.record.epoch;
}

/** Positions cannot be compared across a resync, but the epochs can. */
function newerOf(
  own: Checkpoint | undefined,
  copy: Checkpoint | undefined,
): Checkpoint | undefined {
  if (own === undefined || copy === undefined) return own ?? copy;
  return (copy.primaryEpoch ?? 0) > (own.primaryEpoch ?? 0) ? copy : own;
}
