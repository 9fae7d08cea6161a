import type { Permit } from '../../clusters/overwrite/gate.ts';
import type { DataDir } from '../../storage/data-dir/data-dir.ts';

/**
 * Lets the next session replace a fenced cluster's data up to `revision`, without asking for its
 * history or saving it again. The operation that calls this has saved it.
 */
export async function allowSeeding(
  _: Permit<'adopted-data' | 'resumed-adoption' | 'undo' | 'promoted-data'>,
  dataDir: DataDir,
  revision: number,
): Promise<void> {
  await dataDir.standbySaved.write(revision);
}
