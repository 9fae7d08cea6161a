import { required } from '../../base/util/required.ts';
import {
  DESTINATION_FAILOVER_WRITER,
  isOpened,
  withSeedingProgress,
} from '../../checkpoint/stage.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import { type Permit, requestPermit } from '../../clusters/overwrite/gate.ts';
import type { DestinationFailover } from '../../clusters/primary/destination-failover.ts';
import { startOfFullComparison } from '../writer/validate-checkpoint.ts';

/*
 * Decides how a copier continues at its destination's new primary. Pure.
 *
 * That cluster is in production, and only a checkpoint says which of its keys the copier may
 * overwrite. So the new checkpoint is always derived from an earlier one.
 */

export type DestinationFailoverPlan =
  /** The failover may have lost the copier's last writes, so it compares all its keys. */
  | {
      readonly kind: 'compare';
      readonly checkpoint: Checkpoint;
      readonly permit: Permit<'destination-failover'>;
    }
  /** The copier is promoted or rehearsing. Its checkpoint is moved, and no key is changed. */
  | { readonly kind: 'stay-open'; readonly checkpoint: Checkpoint }
  /** No checkpoint shows that the keys are the copier's, so nothing is written. */
  | { readonly kind: 'stop'; readonly reason: string };

/** What the copier's configuration and data directory say about its source. */
export interface LocalSource {
  readonly source: Checkpoint['source'];
  readonly history: number | undefined;
}

const NO_POSITION = { index: 0, term: 0, revision: 1, known: undefined };

export function planDestinationFailover(
  failover: DestinationFailover,
  local: LocalSource,
): DestinationFailoverPlan {
  const { permit, objection } = requestPermit({
    kind: 'destination-failover',
    checkpoint: failover.lastCheckpoint,
  });
  const { lastCheckpoint, record } = failover;
  const moved = lastCheckpoint && movedCheckpoint(lastCheckpoint, failover, local);
  if (moved && permit)
    return { kind: 'compare', checkpoint: withComparison(moved, record.revision), permit };
  if (isOpened(moved)) return { kind: 'stay-open', checkpoint: moved };
  return { kind: 'stop', reason: required(objection, 'an objection').reason };
}

/** Keeps the policy and the stage, and resets the fields that describe only the former primary. */
function movedCheckpoint(
  lastCheckpoint: Checkpoint,
  { record, isOnlyLocal }: DestinationFailover,
  { source, history }: LocalSource,
): Checkpoint {
  const moved = {
    ...lastCheckpoint,
    writer: DESTINATION_FAILOVER_WRITER,
    partsDone: 0,
    primaryEpoch: record.record.epoch,
    audited: undefined,
  };
  // The failover has lost a `resync`, so the position belongs to the source's earlier history.
  if ((history ?? 0) > (lastCheckpoint.policy.history ?? 0)) {
    const policy = { ...lastCheckpoint.policy, history };
    return { ...moved, ...NO_POSITION, source, policy, diverged: undefined };
  }
  // The local copy was made at the former primary. The new one may be at an earlier position, and
  // other clients may have written to it.
  if (isOnlyLocal && !isOpened(lastCheckpoint))
    return { ...moved, ...NO_POSITION, hasOtherWriters: true };
  return moved;
}

/** @param promotedAt the new primary's revision from which its clients may have written */
function withComparison(checkpoint: Checkpoint, promotedAt: number): Checkpoint {
  const progress = { ...startOfFullComparison(undefined), succession: promotedAt };
  return { ...checkpoint, stage: withSeedingProgress(checkpoint.stage, progress) };
}
