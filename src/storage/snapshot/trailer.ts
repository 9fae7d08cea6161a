import { createHash } from 'node:crypto';
import type { FileHandle } from 'node:fs/promises';
import { SyncerError } from '../../base/errors/errors.ts';
import { writeAll } from '../../base/util/files.ts';
import { damaged, readFailed } from '../../etcd/bbolt/faults.ts';

/** SHA-256 of the database, which `etcdctl snapshot save` and the snapshot API append to it. */
export const TRAILER_BYTES = 32;
const CHUNK_BYTES = 1024 * 1024;

/** True when a file of this size ends in a hash: bbolt files consist of 512-byte blocks (snapshot hasChecksum). */
export function hasTrailer(bytes: number): boolean {
  return bytes % 512 === TRAILER_BYTES;
}

/**
 * Reads the first bytes of a file in order, a chunk at a time; the chunk is used again for the next. Errors:
 * SNAPSHOT_READ, SNAPSHOT_DAMAGED.
 */
export async function* chunksOf(
  path: string,
  handle: FileHandle,
  bytes: number,
): AsyncGenerator<Buffer> {
  const buffer = Buffer.allocUnsafe(CHUNK_BYTES);
  for (let at = 0; at < bytes; ) {
    const length = Math.min(CHUNK_BYTES, bytes - at);
    let bytesRead: number;
    try {
      ({ bytesRead } = await handle.read(buffer, 0, length, at));
    } catch (error) {
      throw readFailed(path, error);
    }
    if (bytesRead === 0) throw damaged(path, undefined, `it ends at byte ${at}`);
    yield buffer.subarray(0, bytesRead);
    at += bytesRead;
  }
}

/** Compares the hash behind the database with the database. Errors: SNAPSHOT_HASH, SNAPSHOT_READ. */
export async function checkTrailer(path: string, handle: FileHandle, bytes: number): Promise<void> {
  const digest = await hashOf(path, handle, bytes);
  const trailer = Buffer.alloc(TRAILER_BYTES);
  let bytesRead: number;
  try {
    ({ bytesRead } = await handle.read(trailer, 0, TRAILER_BYTES, bytes));
  } catch (error) {
    throw readFailed(path, error);
  }
  if (bytesRead < TRAILER_BYTES) throw damaged(path, undefined, 'it ends inside its hash');
  if (!digest.equals(trailer)) {
    throw new SyncerError(
      'SNAPSHOT_HASH',
      `${path}: the SHA-256 at its end is not that of the database`,
      { file: path },
    );
  }
}

/** Writes the hash behind a database that has just been written. Errors: SNAPSHOT_READ, those of the file system. */
export async function appendTrailer(
  path: string,
  handle: FileHandle,
  bytes: number,
): Promise<void> {
  const digest = await hashOf(path, handle, bytes);
  await writeAll(handle, [digest], bytes);
}

async function hashOf(path: string, handle: FileHandle, bytes: number): Promise<Buffer> {
  const hash = createHash('sha256');
  for await (const chunk of chunksOf(path, handle, bytes)) hash.update(chunk);
  return hash.digest();
}
