import { constants } from 'node:fs';
import { open } from 'node:fs/promises';
import { Database } from '../../etcd/bbolt/database.ts';
import { readFailed } from '../../etcd/bbolt/errors.ts';
import { type Commit, readerOf, readMeta } from '../../etcd/bbolt/meta.ts';
import { PageReader } from '../../etcd/bbolt/page-reader.ts';
import { readSmallBuckets } from './small-buckets.ts';
import { hasTrailer, TRAILER_BYTES } from './trailer.ts';

/**
 * Returns the last entry that a database has applied, even if the pages with its keys are damaged.
 * Throws like `SnapshotFile.open`.
 */
export async function readAppliedIndex(path: string, commit: Commit): Promise<number> {
  try {
    // O_NONBLOCK prevents blocking if the path is a named pipe.
    await using handle = await open(path, constants.O_RDONLY | constants.O_NONBLOCK);
    const { size } = await handle.stat();
    const bytes = hasTrailer(size) ? size - TRAILER_BYTES : size;
    const meta = await readMeta(path, bytes, readerOf(handle), commit);
    const database = new Database(new PageReader(path, handle, meta));
    const seen = database.pageSet();
    return (await readSmallBuckets(database, await database.buckets(seen), seen)).index;
  } catch (error) {
    throw readFailed(path, error);
  }
}
