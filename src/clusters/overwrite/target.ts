import { isOpened } from '../../checkpoint/stage.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import { decidePrimary, standbyState } from '../primary/decide.ts';
import {
  findOwnRecord,
  hasPrimaryRecordOfPromotion,
  hasStandbyLog,
} from '../primary/promoted-data.ts';
import { type Answer, type No, no, noEvidence, YES } from './answer.ts';
import type {
  AdoptionEvidence,
  DestinationFailoverEvidence,
  Evidence,
  FailbackEvidence,
  ForeignKeysEvidence,
  PromotedDataEvidence,
  ResumedAdoptionEvidence,
  ResyncEvidence,
  UndoEvidence,
  WatchResetEvidence,
} from './evidence.ts';

/* The gate's first question: is the target still in the state that the operation expects? Pure. */

export function isOwnTarget(evidence: Evidence): Answer {
  switch (evidence.kind) {
    case 'undo':
      return isUndoTarget(evidence);
    case 'failback':
      return isFailbackTarget(evidence);
    case 'promoted-data':
      return hasPromotedData(evidence);
    case 'acquire':
      return evidence.foreignKeys && !isOpened(evidence.checkpoint)
        ? hasNoOtherOwner(evidence.foreignKeys)
        : isUnpromoted(evidence.checkpoint);
    case 'comparison':
      return isUnpromoted(evidence.checkpoint);
    case 'key-repair':
      // A promoted standby gets a definite no, even if it is also inconsistent.
      return evidence.isConsistent || isOpened(evidence.checkpoint)
        ? isUnpromoted(evidence.checkpoint)
        : noEvidence('the standby does not match a single revision of the primary yet');
    case 'promotion':
      return isOpened(evidence.checkpoint)
        ? YES
        : no('the promotion record is missing from the standby');
    // Without the alarm, another process has finished the promotion, and clients may have arrived.
    case 'full-standby':
      return evidence.hasAlarm ? YES : no('the standby is no longer full');
    case 'key-rewrite':
      return evidence.isPrimary ? YES : no('the primary record does not name the promoted cluster');
    case 'plan':
      return evidence.roleProblem === undefined ? YES : no(evidence.roleProblem);
    case 'delete-copy':
      return evidence.instance === undefined
        ? isUnpromoted(evidence.checkpoint)
        : no(`instance ${evidence.instance} is still replicating`);
    case 'resync':
      return isResyncTarget(evidence);
    case 'destination-failover':
      return areCopiersKeys(evidence);
    case 'adoption':
      return isAdoptionTarget(evidence);
    case 'reservation':
      // The caller reports this reason as what the adoption is waiting for.
      return evidence.isHeld ? YES : no('another process that has reserved the new standby');
    case 'adopted-data':
      return evidence.isSaved || evidence.contents === undefined
        ? YES
        : no(`it is not empty (${evidence.contents})`);
    case 'watch-reset':
      return isUsableResetSnapshot(evidence);
    case 'resumed-adoption':
      return isStillFenced(evidence);
    // Raft checks the target here: a member installs a snapshot only from the leader that it
    // follows.
    case 'seeding':
      return YES;
    // These write nothing themselves: they lead to a comparison or a seeding, which asks again.
    case 'new-learner':
    case 'repair':
      return YES;
  }
}

function isUndoTarget(evidence: UndoEvidence): Answer {
  const { undoes, recordedPromotion, memberRemoval, heldBy, isPrimary } = evidence;
  if (heldBy === 'another') return no(`another instance has undone the ${undoes}`);
  // Every real promotion replaces the record of the previous one. So if that record still matches,
  // a primary record that names the target is older, and does not count.
  if (recordedPromotion === 'same') return YES;
  if (recordedPromotion === 'other-rehearsal') return no('the standby is in a later rehearsal');
  if (
    recordedPromotion === 'other-promotion' ||
    (isPrimary && (undoes === 'rehearsal' || memberRemoval === 'erased'))
  )
    return noButPrimary(
      `the standby has been promoted again since that ${undoes}, and is the primary`,
    );
  if (memberRemoval === 'erased')
    return no(`the standby has been erased or seeded again since that ${undoes}`);
  if (memberRemoval === 'present' || heldBy === 'this-undo') return YES;
  return noEvidence(`the standby does not prove that it still holds that ${undoes}'s data`);
}

function isFailbackTarget(evidence: FailbackEvidence): Answer {
  const { pair, wasLed, wasPromotedLed } = evidence;
  const state = standbyState(pair, 'destination');
  if (state === 'following' || state === 'rehearsing')
    return noButPrimary('the promotion has been undone, so the old primary is the primary again');
  const { primary: named, record } = decidePrimary(pair);
  // A replica's standby receives the source's primary record, and release 0.3.0 wrote no new one at
  // a promotion. Such a copied record still names the source, although the destination was
  // promoted.
  const isCopiedRecord =
    (wasLed ?? wasPromotedLed) === false &&
    (record?.cause === 'switchover' || record?.cause === 'promotion') &&
    pair.destination.records.some(({ epoch }) => epoch === record.epoch);
  if (record !== undefined && named === 'source' && !isCopiedRecord)
    return noButPrimary(
      'the primary record says that the old primary has become the primary again',
    );
  if (!wasLed) return YES;
  return noEvidence(
    'the old primary has been a standby since that promotion, and may have been promoted itself',
  );
}

function hasPromotedData({ promoted, promotion, highestEpoch }: PromotedDataEvidence): Answer {
  const hasLog = hasStandbyLog(promoted, promotion);
  const record = findOwnRecord(promoted, promotion.standby);
  if (record !== undefined) {
    // The record alone proves nothing: a backup from an earlier period as the primary has one too.
    if (!hasLog && record.epoch < highestEpoch)
      return no(
        'the promoted cluster has been restored to a state before its latest primary record',
      );
    if (hasLog || hasPrimaryRecordOfPromotion(promoted, promotion)) return YES;
    return noEvidence(
      "the promoted cluster has been erased or restored, and does not prove that it has the promotion's data",
    );
  }
  // Older releases wrote no primary record. Their promotions are accepted if the data directory has
  // recorded one, and the service has never read a primary record that could have been lost.
  if (hasLog && promotion.isRecordedLocally && highestEpoch === 0) return YES;
  return no(
    'the promoted cluster has no record of the promotion, so it may have been erased, restored or released',
  );
}

function isUnpromoted(checkpoint: Checkpoint | undefined): Answer {
  if (!isOpened(checkpoint)) return YES;
  return noButPrimary('the standby was promoted, so its data is now authoritative');
}

/** `merge` is meant for sharing ranges with other writers, but not for taking over another pair's. */
function hasNoOtherOwner({ mode, owners }: ForeignKeysEvidence): Answer {
  const harmed = owners.filter(({ keys }) => mode === 'prune' || keys === 'same');
  const owner = harmed.find(({ isPromoted }) => isPromoted) ?? harmed[0];
  if (owner === undefined) return YES;
  const id = owner.sourceId.toString(16);
  return owner.isPromoted
    ? noButPrimary(`the destination was promoted in place of cluster ${id}`)
    : no(`the destination holds data from cluster ${id} under these prefixes`);
}

function isResyncTarget({ isFollowing, isPrimary, isNamed }: ResyncEvidence): Answer {
  if (isFollowing || isNamed) return YES;
  return isPrimary
    ? noButPrimary('the destination has no checkpoint, and is recorded as the primary')
    : noEvidence('the destination has no checkpoint');
}

function areCopiersKeys({ checkpoint }: DestinationFailoverEvidence): Answer {
  if (checkpoint === undefined)
    return noEvidence(
      "neither the destination's new primary nor the data directory has this pair's checkpoint",
    );
  return isOpened(checkpoint)
    ? noButPrimary('the replicated keys have been opened to clients')
    : YES;
}

/**
 * Never answers no, so that the operator can always overrule it. An adoption is the last resort for
 * a promotion that cannot be undone.
 */
function isAdoptionTarget({ pair }: AdoptionEvidence): Answer {
  if (standbyState(pair, 'destination') === 'following') return YES;
  if (decidePrimary(pair).primary !== 'destination') return YES;
  return noEvidence('the primary record names the destination as the primary');
}

function isStillFenced({ isFenced }: ResumedAdoptionEvidence): Answer {
  if (isFenced) return YES;
  return isFenced === undefined
    ? noEvidence('the destination does not prove that it is still fenced')
    : no('the destination has been seeded, promoted or released since that adoption');
}

/** The snapshot must have all of the standby's writes, and must not result from this reset. */
function isUsableResetSnapshot(evidence: WatchResetEvidence): Answer {
  const { snapshotIndex, lastWriteIndex = 0, resetIndex = Number.POSITIVE_INFINITY } = evidence;
  if (snapshotIndex < lastWriteIndex)
    return no(`the standby's snapshot is older than entry ${lastWriteIndex}`);
  return snapshotIndex < resetIndex
    ? YES
    : no('a member has installed the snapshot already, and no other could supply the original');
}

function noButPrimary(reason: string): No {
  return { ...no(reason), isPrimary: true };
}
