import { BLOCK_BYTES, type BlockFile } from './block-file.ts';
import type { Meta } from './meta.ts';
import { readHeader } from './page.ts';

/*
 * etcd reuses the pages that compactions free, so the leaves of a long-running database lie all over
 * its file. Fetching a whole block for each would read the file many times over.
 */

/** How many of a branch's children are considered, and read, at once. */
export const LOOK_AHEAD_PAGES = 64;
/** A page at this distance from the previous one gains nothing from the blocks' read-ahead. */
const FAR_BYTES = 1024 * 1024;
const MIN_FAR_SHARE = 1 / 4;

/**
 * Reads pages concurrently, with their overflow pages, unless blocks would serve them better. They
 * are not validated. Pages that are large or out of range are left out.
 */
export async function readIfScattered(
  file: BlockFile,
  { pageSize, highWater }: Meta,
  ids: readonly number[],
): Promise<ReadonlyMap<number, Buffer>> {
  const pages = new Map<number, Buffer>();
  const far = ids.filter((id, i) => Math.abs(id - (ids[i - 1] ?? id)) * pageSize > FAR_BYTES);
  if (far.length < MIN_FAR_SHARE * ids.length) return pages;
  const read = async (id: number): Promise<void> => {
    const first = await file.readUncached(id * pageSize, pageSize);
    const span = readHeader(first).overflow + 1;
    if (id + span > highWater || span * pageSize > BLOCK_BYTES) return;
    pages.set(id, span === 1 ? first : await file.readUncached(id * pageSize, span * pageSize));
  };
  await Promise.all(ids.filter(id => id < highWater).map(read));
  return pages;
}
