import { join } from 'node:path';
import * as z from 'zod';
import { errorText } from '../../base/errors/errors.ts';
import { NATURAL } from '../../base/util/stored-json.ts';
import type { Context } from '../../config/context.ts';
import { AtomicFile, jsonFormat } from '../../storage/data-dir/atomic-file.ts';

/*
 * Lists the revisions of the promoted cluster that only rewrote a key for its watchers. Once both
 * clusters have compacted, nothing else tells them from clients' writes. The file is kept beside the
 * journal, and copied into a failback's folder.
 */

const REWRITES = z.object({
  /** The promoted cluster's last revision before clients could write, which identifies the promotion. */
  openRevision: NATURAL,
  revisions: z.array(NATURAL).readonly(),
});
type Rewrites = Readonly<z.output<typeof REWRITES>>;

function fileIn(folder: string): AtomicFile<Rewrites> {
  return new AtomicFile(join(folder, 'rewrites.json'), jsonFormat<Rewrites>(1, REWRITES));
}

/** Throws DATA_DIR if the file exists and cannot be read. */
export async function readRewrites(
  folder: string,
  openRevision: number | undefined,
): Promise<ReadonlySet<number>> {
  const stored = await fileIn(folder).read();
  return new Set(stored?.openRevision === openRevision ? stored?.revisions : []);
}

/** Reads the service's list. Never rejects: a rewrite that counts as a client's write loses no data. */
export async function loadRewrites(
  { config, logger }: Pick<Context, 'config' | 'logger'>,
  openRevision: number | undefined,
): Promise<ReadonlySet<number>> {
  try {
    return await readRewrites(config.dataDir.oldSource, openRevision);
  } catch (error) {
    logger.warn({ reason: errorText(error) }, 'could not read which keys were only rewritten');
    return new Set();
  }
}

export async function writeRewrites(
  folder: string,
  openRevision: number,
  revisions: ReadonlySet<number>,
): Promise<void> {
  await fileIn(folder).write({ openRevision, revisions: [...revisions] });
}
