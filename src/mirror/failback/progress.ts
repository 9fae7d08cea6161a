import { FAILBACK_WRITER, isOpened, seedingOf } from '../../checkpoint/stage.ts';
import type { ClusterCheckpoints } from '../../checkpoint/upstream.ts';
import type { FailbackRecord } from './record.ts';

/** How far the reverse direction has got. `unpermitted` is also the state after an abort. */
export type Progress = 'unpermitted' | 'permitted' | 'seeding' | 'done';

export function progressOf(
  old: ClusterCheckpoints,
  { promoted_id, promoted_ms }: Pick<FailbackRecord, 'promoted_id' | 'promoted_ms'>,
): Progress {
  const checkpoint = old.checkpoints.find(({ clusterId }) => clusterId === promoted_id);
  if (checkpoint === undefined) return 'unpermitted';
  // An abort puts an earlier promotion's checkpoint back. Only a seeded standby gets a later one.
  if (isOpened(checkpoint)) return checkpoint.stage.atMs > promoted_ms ? 'done' : 'unpermitted';
  if (checkpoint.writer === FAILBACK_WRITER) return 'permitted';
  return seedingOf(checkpoint)?.savedRevision === undefined ? 'done' : 'seeding';
}
