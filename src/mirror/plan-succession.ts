import { required } from '../base/util/required.ts';
import { isOpened, SUCCESSOR_WRITER, withSeedingMark } from '../checkpoint/stage.ts';
import type { Checkpoint } from '../checkpoint/types.ts';
import { type Permit, requestPermit } from '../clusters/overwrite/gate.ts';
import type { Succession } from '../clusters/primary/succession.ts';
import { fullComparisonMark } from './writer/validate-checkpoint.ts';

/*
 * Decides how a copier continues at the cluster that has taken over from its destination. Pure.
 *
 * That cluster is in production, and only a checkpoint says which of its keys the copier may
 * overwrite. So the new checkpoint is always derived from an earlier one, and never made up.
 */

export type SuccessionPlan =
  /** The failover may have lost the copier's last writes, so it compares all its keys. */
  | { readonly kind: 'compare'; readonly checkpoint: Checkpoint }
  /** The keys belong to clients. The checkpoint says so at the successor too, and they stay. */
  | { readonly kind: 'stay-open'; readonly checkpoint: Checkpoint }
  /** Nothing shows whose keys they are, so nothing is written. */
  | { readonly kind: 'stop'; readonly reason: string };

/** What the copier's configuration and data directory say about its source. */
export interface LocalSource {
  readonly source: Checkpoint['source'];
  readonly history: number | undefined;
}

const NO_POSITION = { index: 0, term: 0, revision: 1, known: undefined };

export function planSuccession(succession: Succession, local: LocalSource): SuccessionPlan {
  const { permit, objection } = requestPermit({ kind: 'succession', checkpoint: succession.base });
  const { base, record } = succession;
  const moved = base && movedCheckpoint(base, succession, local);
  if (moved && permit)
    return { kind: 'compare', checkpoint: withComparison(permit, moved, record.revision) };
  if (isOpened(moved)) return { kind: 'stay-open', checkpoint: moved };
  return { kind: 'stop', reason: required(objection, 'an objection').reason };
}

/** Returns the checkpoint with its policy and stage, but without what is not true at the successor. */
function movedCheckpoint(
  base: Checkpoint,
  { record, isRemembered }: Succession,
  { source, history }: LocalSource,
): Checkpoint {
  const moved = {
    ...base,
    writer: SUCCESSOR_WRITER,
    partsDone: 0,
    primaryEpoch: record.record.epoch,
    audited: undefined,
  };
  // The failover has lost a `resync`, so the position belongs to the source's earlier history.
  if ((history ?? 0) > (base.policy.history ?? 0)) {
    const policy = { ...base.policy, history };
    return { ...moved, ...NO_POSITION, source, policy, diverged: undefined };
  }
  // The data directory's copy says neither how far the successor has got, nor who has written there.
  if (isRemembered && !isOpened(base)) return { ...moved, ...NO_POSITION, hasOtherWriters: true };
  return moved;
}

/** @param promotedAt the successor's revision from which its clients may have written */
function withComparison(
  _permit: Permit<'succession'>,
  checkpoint: Checkpoint,
  promotedAt: number,
): Checkpoint {
  const mark = { ...fullComparisonMark(undefined), succession: promotedAt };
  return { ...checkpoint, stage: withSeedingMark(checkpoint.stage, mark) };
}
