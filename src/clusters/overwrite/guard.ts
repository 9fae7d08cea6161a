import type { ErrorCode } from '../../base/errors/error-codes.ts';
import { SyncerError } from '../../base/errors/errors.ts';
import { decidePrimary, standbyState } from '../primary/decide.ts';
import { findOwnRecord, hasPromotionRecord, hasStandbyLog } from '../primary/promoted-data.ts';
import type {
  AdoptionEvidence,
  Evidence,
  FailbackEvidence,
  PromotedDataEvidence,
  ResumedAdoptionEvidence,
  ResyncEvidence,
  SeedingEvidence,
  UndoEvidence,
} from './evidence.ts';

/* The one guard before every overwrite (invariant 26). Pure. See docs/internals/overwrites.md. */

/** Why a cluster must not be overwritten. */
export interface Objection {
  /**
   * - `unproven`: the evidence is missing. Only here can the operator's confirmation replace it.
   * - `outdated`: the cluster has moved on from what the operation expects.
   * - `primary`: it has, and clients may depend on it.
   */
  readonly kind: 'unproven' | 'outdated' | 'primary';
  readonly reason: string;
}

/** Returns undefined if the target may be overwritten. */
export function findObjection(evidence: Evidence, isConfirmed = false): Objection | undefined {
  const objection = objectionTo(evidence);
  return isConfirmed && objection?.kind === 'unproven' ? undefined : objection;
}

/** Returns an objection only if the target has moved on, and none for a lack of evidence. */
export function findContradiction(evidence: Evidence): Objection | undefined {
  return findObjection(evidence, true);
}

/** Throws `code` unless the target may be overwritten. */
export function guardOverwrite(evidence: Evidence, code: ErrorCode, isConfirmed = false): void {
  const objection = findObjection(evidence, isConfirmed);
  if (objection !== undefined) throw new SyncerError(code, objection.reason);
}

function objectionTo(evidence: Evidence): Objection | undefined {
  switch (evidence.kind) {
    case 'undo':
      return objectionToUndo(evidence);
    case 'failback':
      return objectionToFailback(evidence);
    case 'promoted-data':
      return objectionToPromotedData(evidence);
    case 'resync':
      return objectionToResync(evidence);
    case 'adoption':
      return objectionToAdoption(evidence);
    case 'resumed-adoption':
      return objectionToResumedAdoption(evidence);
    case 'seeding':
      return objectionToSeeding(evidence);
  }
}

function objectionToUndo(evidence: UndoEvidence): Objection | undefined {
  const { undoes, mark, trace, heldBy, isPrimary } = evidence;
  if (heldBy === 'another') return outdated(`another instance has undone the ${undoes}`);
  // Every real promotion replaces the mark, so a primary record beside it is from an earlier one.
  if (mark === 'same') return undefined;
  if (mark === 'other-rehearsal') return outdated('the standby is in a later rehearsal');
  if (mark === 'other-promotion' || (isPrimary && (undoes === 'rehearsal' || trace === 'erased')))
    return primary(`the standby has been promoted again since that ${undoes}, and is the primary`);
  if (trace === 'erased')
    return outdated(`the standby has been erased or seeded again since that ${undoes}`);
  if (trace === 'present' || heldBy === 'this-undo') return undefined;
  return unproven(`the standby does not prove that it still holds that ${undoes}'s data`);
}

function objectionToFailback(evidence: FailbackEvidence): Objection | undefined {
  const { pair, wasLed, wasPromotedLed } = evidence;
  const state = standbyState(pair, 'destination');
  if (state === 'following' || state === 'rehearsing')
    return primary('the promotion has been undone, so the old primary is the primary again');
  const { primary: named, record } = decidePrimary(pair);
  // A replica has copied such a record as a standby, before a promotion by 0.3.0 that wrote none.
  const isCopy =
    (wasLed ?? wasPromotedLed) === false &&
    (record?.cause === 'switchover' || record?.cause === 'promotion') &&
    pair.destination.records.some(({ epoch }) => epoch === record.epoch);
  if (record !== undefined && named === 'source' && !isCopy)
    return primary('the primary record says that the old primary has become the primary again');
  if (!wasLed) return undefined;
  return unproven(
    'the old primary has been a standby since that promotion, and may have been promoted itself',
  );
}

function objectionToPromotedData({
  promoted,
  promotion,
  highestEpoch,
}: PromotedDataEvidence): Objection | undefined {
  const hasLog = hasStandbyLog(promoted, promotion);
  const record = findOwnRecord(promoted, promotion.standby);
  if (record !== undefined) {
    // A backup from an earlier period as the primary has a promotion's record too.
    if (!hasLog && record.epoch < highestEpoch)
      return outdated(
        'the promoted cluster has been restored to a state before its latest primary record',
      );
    if (hasLog || hasPromotionRecord(promoted, promotion)) return undefined;
    return unproven(
      "the promoted cluster has been erased or restored, and does not prove that it has the promotion's data",
    );
  }
  // An earlier release wrote no record.
  if (hasLog && promotion.isWitnessed && highestEpoch === 0) return undefined;
  return outdated(
    'the promoted cluster has no record of the promotion, so it may have been erased, restored or released',
  );
}

function objectionToResync({ isFollowing, isPrimary }: ResyncEvidence): Objection | undefined {
  if (isFollowing) return undefined;
  return isPrimary
    ? primary('the destination has no checkpoint, and the primary record names it as the primary')
    : unproven('the destination has no checkpoint');
}

/** It can be confirmed, because it is the last resort for a promotion that cannot be undone. */
function objectionToAdoption({ pair }: AdoptionEvidence): Objection | undefined {
  if (standbyState(pair, 'destination') === 'following') return undefined;
  if (decidePrimary(pair).primary !== 'destination') return undefined;
  return unproven('the primary record names the destination as the primary');
}

function objectionToResumedAdoption({ isFenced }: ResumedAdoptionEvidence): Objection | undefined {
  if (isFenced) return undefined;
  return isFenced === undefined
    ? unproven('the destination does not prove that it is still fenced')
    : outdated('the destination has been seeded, promoted or released since that adoption');
}

function objectionToSeeding({
  revision,
  sourceRevision,
  saved,
}: SeedingEvidence): Objection | undefined {
  if (revision <= sourceRevision || (revision >= saved.from && revision <= saved.to))
    return undefined;
  return outdated(
    `the standby is at revision ${revision}, ahead of the primary at revision ${sourceRevision}`,
  );
}

function unproven(reason: string): Objection {
  return { kind: 'unproven', reason };
}

function outdated(reason: string): Objection {
  return { kind: 'outdated', reason };
}

function primary(reason: string): Objection {
  return { kind: 'primary', reason };
}
