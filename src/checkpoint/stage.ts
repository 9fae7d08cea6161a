import type {
  Checkpoint,
  Progress,
  Promoted,
  PromotionRecord,
  Rehearsing,
  Replicating,
  Seeding,
  SeedingProgress,
  Stage,
} from './types.ts';

/** The writer of the reverse direction's checkpoint, until that direction has started. */
export const FAILBACK_WRITER = 'failback';
/** The writer after a destination failover, until an instance has acquired the checkpoint. */
export const DESTINATION_FAILOVER_WRITER = 'succession';

export const REPLICATING: Replicating = { kind: 'replicating' };

/** A checkpoint or a part of one, if there is any. */
type Staged = Pick<Progress, 'stage'> | undefined;

/** True if the destination belongs to its clients: it is promoted, or in a rehearsal. */
export function isOpened<T extends Staged>(
  staged: T,
): staged is T & { readonly stage: PromotionRecord } {
  return staged?.stage.kind === 'promoted' || staged?.stage.kind === 'rehearsing';
}

export function isRehearsing<T extends Staged>(
  staged: T,
): staged is T & { readonly stage: Rehearsing } {
  return staged?.stage.kind === 'rehearsing';
}

export function promotionRecordOf(staged: Staged): PromotionRecord | undefined {
  return isOpened(staged) ? staged.stage : undefined;
}

export function promotionOf(staged: Staged): Promoted | undefined {
  return staged?.stage.kind === 'promoted' ? staged.stage : undefined;
}

/** Returns the unfinished seeding, even if a forced promotion has interrupted it. */
export function seedingOf(staged: Staged): Seeding | undefined {
  return staged?.stage.kind === 'seeding' ? staged.stage : promotionRecordOf(staged)?.interrupted;
}

export function seedingProgressOf(staged: Staged): SeedingProgress | undefined {
  return seedingOf(staged)?.progress;
}

/** True if only the data directory may have some of the entries that were received during a rehearsal. */
export function mayLackBacklog(checkpoint: Checkpoint | undefined): boolean {
  if (isRehearsing(checkpoint)) return true;
  return checkpoint?.hasBacklog === true || seedingProgressOf(checkpoint)?.rehearsed === true;
}

/** The fields that say why the comparison is made. They are kept when a seeding starts again. */
export function causeOf(
  progress: SeedingProgress | undefined,
): Pick<SeedingProgress, 'succession' | 'foreign' | 'rehearsed' | 'formerRevision'> {
  const { succession, foreign, rehearsed, formerRevision } = progress ?? {};
  return {
    ...(succession !== undefined && { succession }),
    ...(foreign && { foreign }),
    ...(rehearsed && { rehearsed }),
    ...(formerRevision !== undefined && { formerRevision }),
  };
}

/** Returns the stage with this seeding progress. It ends neither a promotion nor a failback. */
export function withSeedingProgress(stage: Stage, progress: SeedingProgress): Stage {
  const seeding: Seeding = { ...seedingOf({ stage }), kind: 'seeding', progress };
  const promotionRecord = promotionRecordOf({ stage });
  return promotionRecord === undefined ? seeding : { ...promotionRecord, interrupted: seeding };
}

/** The state of a mirror, including the step of an unfinished operation, as its checkpoint shows it. */
export type StageName =
  | 'unclaimed'
  | Stage['kind']
  | 'resyncing'
  | 'superseded'
  | `${PromotionRecord['kind']}: opening`
  | 'undoing'
  | `failing-back: ${'saved' | 'seeding'}`;

export function stageNameOf(checkpoint: Checkpoint | undefined): StageName {
  if (checkpoint === undefined) return 'unclaimed';
  const { stage, policy, successor, writer, index, partsDone } = checkpoint;
  if (stage.kind === 'promoted' || stage.kind === 'rehearsing')
    return stage.openMs === undefined ? `${stage.kind}: opening` : stage.kind;
  if (successor !== undefined) return 'superseded';
  if (writer === FAILBACK_WRITER) return 'failing-back: saved';
  if (stage.kind === 'seeding') {
    if (stage.savedRevision !== undefined) return 'failing-back: seeding';
    if (stage.progress.undo) return 'undoing';
  } else if (index > 0 && partsDone === 0) return 'replicating';
  return policy.history !== undefined && index === 0 ? 'resyncing' : 'seeding';
}
