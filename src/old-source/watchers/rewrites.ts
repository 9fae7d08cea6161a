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
  /**
   * Those that this instance has made itself. It has only recognized the others, which a client's put
   * of the same value would look like too.
   */
  proven: z.array(NATURAL).readonly().optional(),
});
type Rewrites = Readonly<z.output<typeof REWRITES>>;

function fileIn(folder: string): AtomicFile<Rewrites> {
  return new AtomicFile(join(folder, 'rewrites.json'), jsonFormat<Rewrites>(1, REWRITES));
}

async function read(
  folder: string,
  openRevision: number | undefined,
): Promise<Rewrites | undefined> {
  const stored = await fileIn(folder).read();
  return stored?.openRevision === openRevision ? stored : undefined;
}

/** Throws DATA_DIR if the file exists and cannot be read. */
export async function readProvenRewrites(
  folder: string,
  openRevision: number,
): Promise<ReadonlySet<number>> {
  return new Set((await read(folder, openRevision))?.proven);
}

/** Reads the service's list. Never rejects: a rewrite that counts as a client's write loses no data. */
export async function loadRewrites(
  { config, logger }: Pick<Context, 'config' | 'logger'>,
  openRevision: number | undefined,
): Promise<ReadonlySet<number>> {
  try {
    return new Set((await read(config.dataDir.oldSource, openRevision))?.revisions);
  } catch (error) {
    logger.warn({ reason: errorText(error) }, 'could not read which keys were only rewritten');
    return new Set();
  }
}

/** Replaces a list that is unreadable, or of another promotion. */
export async function addRewrites(
  folder: string,
  openRevision: number,
  proven: readonly number[],
  recognized: readonly number[] = [],
): Promise<void> {
  const stored = await read(folder, openRevision).catch(() => undefined);
  await fileIn(folder).write({
    openRevision,
    revisions: [...new Set([...(stored?.revisions ?? []), ...proven, ...recognized])],
    proven: [...new Set([...(stored?.proven ?? []), ...proven])],
  });
}
