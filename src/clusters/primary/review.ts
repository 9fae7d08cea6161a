import type { Side } from '../../base/model/side.ts';
import type { ModeFacts } from '../../config/mode-facts.ts';
import { describeClosed } from './closed.ts';
import {
  decidePrimary,
  type NamedPrimary,
  otherSide,
  type PairView,
  type PrimaryDecision,
  standbyState,
  unseen,
} from './decide.ts';
import { findOwnRecord, hasStandbyLog, type KnownPromotion } from './promoted-data.ts';
import { confirmationCommand, latestOwnRecord, type PrimaryRecord, RETURNED } from './record.ts';

/* Compares the primary record with what a service is doing. Pure. */

export interface ServiceFacts extends Pick<ModeFacts, 'hasCheckpoint' | 'copiesAllKeys'> {
  /** The primary, as the service's own work shows it. */
  readonly primary: Side;
  /** How often the direction has been reversed, as far as that is known. */
  readonly reversals: number;
  /** The clusters that the service has replicated between, as far as they are known. */
  readonly clusterIds?: Readonly<Record<Side, bigint | undefined>>;
  /** The highest epoch of any primary record that the service has read. */
  readonly highestEpoch?: number;
  /** Replica mode, if the primary is the destination. */
  readonly promotion?: KnownPromotion | undefined;
}

interface Repair {
  readonly at: Side;
  readonly record: PrimaryRecord;
}

/**
 * Returns the record that an earlier release, or a manual procedure, has left unwritten. Its epoch is
 * as low as possible, so that it cannot override an operation that this service has missed.
 */
export function planRepair(pair: PairView, service: ServiceFacts): Repair | undefined {
  const { hasCheckpoint, primary, promotion, highestEpoch = 0 } = service;
  const isProven = promotion?.isRecordedLocally && hasStandbyLog(pair.destination, promotion);
  // Without a checkpoint, only its raft log can show that the destination was promoted.
  if (!hasCheckpoint && primary === 'destination' && !isProven) return undefined;
  const repair = findMissing(pair, service);
  // A primary that has lost a record may have lost data too, so only the operator may write it
  // again. A record at the standby is safe to write, because the standby's data is verified anyway.
  const isSafe = repair && (repair.record.isAtStandby || repair.record.epoch > highestEpoch);
  return isSafe ? repair : undefined;
}

function findMissing(pair: PairView, service: ServiceFacts): Repair | undefined {
  const { primary: side, hasCheckpoint, copiesAllKeys, reversals, clusterIds } = service;
  // An unrelated cluster at a side's address has no record either, and must not be given one.
  const isReplaced = (each: Side): boolean =>
    clusterIds?.[each] !== undefined && clusterIds[each] !== pair[each].clusterId;
  if (isReplaced(side) || isReplaced('destination')) return undefined;
  if (isReplaced('source'))
    return findMissing({ ...pair, source: unseen(clusterIds?.source) }, service);
  const { primary: named, record: found, conflict } = decidePrimary(pair);
  if (conflict !== undefined || standbyState(pair, side)) return undefined;
  const [primary, standby] = [pair[side].clusterId, pair[otherSide(side)].clusterId];
  if (primary === undefined || standby === undefined) return undefined;
  const record = { primary, standby, cause: 'observation', isOpen: true } as const;
  if (found === undefined) {
    // A promoted mirror derives its record from the checkpoint, when it resumes the promotion.
    const isDue = side === 'source' ? reversals > 0 : !hasCheckpoint;
    if (!isDue) return undefined;
    // A rebuilt standby has a new ID, and so the pair has a new key.
    const former = side === 'source' ? latestOwnRecord(pair.source) : undefined;
    if (former?.primary === primary) {
      const { epoch, isOpen, closedFor } = former;
      return { at: side, record: { ...record, epoch: epoch + 1, isOpen, closedFor } };
    }
    return { at: side, record: { ...record, epoch: reversals + Number(side === 'destination') } };
  }
  // The promoted replica still has the record that it had received as a standby.
  if (copiesAllKeys && side === 'destination' && named === 'source') {
    const isCopy = pair.destination.records.some(({ epoch }) => epoch === found.epoch);
    return isCopy ? { at: side, record: { ...record, epoch: found.epoch + 1 } } : undefined;
  }
  const isStandbyAgain = named === 'destination' && standbyState(pair, named) === 'following';
  if (copiesAllKeys || !isStandbyAgain) return undefined;
  return { at: named, record: { ...record, epoch: found.epoch + 1, isAtStandby: true } };
}

/** True if both clusters have only older records than one that was read before. */
export function hasLost(pair: PairView, remembered: NamedPrimary): boolean {
  const { primary, epoch } = remembered.record;
  // A confirmation may name a standby that has replaced the known one.
  const isLater = (each: PrimaryRecord): boolean => each.primary === primary && each.epoch > epoch;
  if (pair[remembered.primary].records.some(isLater)) return false;
  // Among equal epochs, a stored record wins. So the remembered one wins only if all others are
  // older.
  return decidePrimary(pair, remembered).record === remembered.record;
}

/** After a promotion: true if the operator has confirmed the old primary, and has yet to undo the promotion. */
export function isReturn(pair: PairView, highestEpoch = 0): boolean {
  const { primary, record } = decidePrimary(pair);
  if (primary !== 'source' || record?.cause !== 'confirmation') return false;
  // The promoted cluster can only have copied a record from before its promotion.
  const isCopied = pair.destination.records.some(({ epoch }) => epoch === record.epoch);
  return record.epoch >= highestEpoch && !isCopied && !standbyState(pair, 'destination');
}

/** After a promotion: true if the switchover that it has interrupted wrote the later record. */
export function isLateSwitchover(pair: PairView): boolean {
  const { primary, record } = decidePrimary(pair);
  if (primary !== 'source' || record?.cause !== 'switchover') return false;
  // Any other switchover leaves its source a standby, which then receives the record.
  if (standbyState(pair, 'destination') || standbyState(pair, 'source')) return false;
  return findOwnRecord(pair.destination, record.primary)?.cause === 'promotion';
}

/**
 * True if both clusters have been promoted, the source last, and nothing leads on from the destination's
 * promotion. After a return or a late switchover, that promotion can still be undone.
 */
export function isOvertaken(pair: PairView): boolean {
  const { primary, record } = decidePrimary(pair);
  if (primary !== 'source' || record === undefined) return false;
  if (isReturn(pair) || isLateSwitchover(pair)) return false;
  return findOwnRecord(pair.destination, record.primary) !== undefined;
}

/**
 * After a mirror's promotion: true if the destination has since failed over in a pair of its own. The
 * mirror's records there then name the former cluster, or are outdated.
 */
export function isOtherPairsPrimary(pair: PairView): boolean {
  const { source, destination } = pair;
  const isOfOtherPair = ({ primary, standby }: PrimaryRecord): boolean =>
    primary === destination.clusterId && standby !== (source.clusterId ?? standby);
  return destination.records.some(isOfOtherPair) && decidePrimary(pair).primary !== 'destination';
}

/** Returns why the record does not lead clients to the primary, and what to do. */
export function findProblem(
  pair: PairView,
  decision: PrimaryDecision,
  { primary, hasCheckpoint, reversals, highestEpoch }: ServiceFacts,
  isLost = false,
): string | undefined {
  const { conflict, record } = decision;
  const id = pair[primary].clusterId?.toString(16);
  const remedy =
    id === undefined
      ? ''
      : `: if cluster ${id} is the primary, run \`etcd-syncer promote --confirm-primary=${id}\``;
  if (conflict !== undefined) return `${conflict}${remedy}`;
  if (record === undefined) {
    const isDue = primary === 'source' ? reversals > 0 : !hasCheckpoint;
    if (!isDue || standbyState(pair, primary)) return undefined;
    return `the primary record is missing, as after a cluster was erased, restored or released${remedy}${describeWayBack(pair, primary)}`;
  }
  if (isLost)
    return `the primary record of epoch ${record.epoch} was deleted, or lost in a restore${remedy}${describeWayBack(pair, primary)}`;
  if (!record.isOpen) return describeClosed(record);
  // A cluster that has just become a standby has a newer record than the service's status.
  if (primary === decision.primary || standbyState(pair, primary)) return undefined;
  if (isReturn(pair, highestEpoch)) return RETURNED;
  return `the primary record names cluster ${record.primary.toString(16)}${remedy}`;
}

/** A promoted cluster that has lost its record may have lost its data too. */
function describeWayBack({ source, destination }: PairView, primary: Side): string {
  const [old, promoted] = [source.clusterId, destination.clusterId];
  if (primary !== 'destination' || old === undefined || promoted === undefined) return '';
  const command = confirmationCommand({ primary: old, standby: promoted });
  return `. Check its data first. To go back to the old primary instead, run \`${command} --accept-loss\``;
}
