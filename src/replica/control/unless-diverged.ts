import type { DataDir } from '../../storage/data-dir/data-dir.ts';
import { followUnlessDiverged } from '../../storage/data-dir/divergence.ts';
import type { State } from '../core/role.ts';
import { isSeedingOffline } from '../core/undo.ts';

/** Like `followUnlessDiverged`, but lets an undo finish that takes nothing more from the source. */
export function unlessDiverged<T>(
  { undo }: State,
  dataDir: DataDir,
  work: () => Promise<T>,
): Promise<T> {
  return isSeedingOffline(undo) ? work() : followUnlessDiverged(dataDir, work);
}
