import { createHash } from 'node:crypto';
import { constants, type FileHandle, open } from 'node:fs/promises';
import { SyncerError } from '../../base/errors/errors.ts';
import { startTask } from '../../base/tasks.ts';
import { writeAll } from '../../base/util/files.ts';
import { readFailed, snapshotDamaged } from '../../etcd/bbolt/errors.ts';
import { readRange } from '../../etcd/bbolt/page-reader.ts';
import { hashInThread } from './hash-thread.ts';

/**
 * The size of the SHA-256 that `etcdctl snapshot save` and the snapshot API append to a database.
 */
export const TRAILER_BYTES = 32;

/**
 * Returns true if a file of this size ends in a hash. The size of a bbolt file is a multiple of 512
 * (snapshot hasChecksum).
 */
export function hasTrailer(bytes: number): boolean {
  return bytes % 512 === TRAILER_BYTES;
}

/** Like `readRange` from the start of the file, and lists the pass as a task. */
export async function* chunksOf(
  path: string,
  handle: FileHandle,
  bytes: number,
  step: string,
): AsyncGenerator<Buffer> {
  using task = startTask(step, 'bytes', bytes);
  for await (const chunk of readRange(path, handle, 0, bytes)) {
    yield chunk;
    task.advance(chunk.length);
  }
}

/** Verifies the trailing hash of a database. Throws SNAPSHOT_HASH if it does not match. */
export async function checkTrailer(path: string, handle: FileHandle, bytes: number): Promise<void> {
  await compareTrailer(path, handle, bytes, await hashOf(path, handle, bytes));
}

/** Like `checkTrailer`, but leaves this thread free for other work. A file without a hash passes. */
export async function checkTrailerInThread(path: string, signal: AbortSignal): Promise<void> {
  try {
    await using handle = await open(path, constants.O_RDONLY | constants.O_NONBLOCK);
    const { size } = await handle.stat();
    if (!hasTrailer(size)) return;
    const bytes = size - TRAILER_BYTES;
    await compareTrailer(path, handle, bytes, await hashInThread(handle, bytes, signal));
  } catch (error) {
    throw readFailed(path, error);
  }
}

async function compareTrailer(
  path: string,
  handle: FileHandle,
  bytes: number,
  digest: Buffer,
): Promise<void> {
  const trailer = Buffer.alloc(TRAILER_BYTES);
  let bytesRead: number;
  try {
    ({ bytesRead } = await handle.read(trailer, 0, TRAILER_BYTES, bytes));
  } catch (error) {
    throw readFailed(path, error);
  }
  if (bytesRead < TRAILER_BYTES)
    throw snapshotDamaged(path, undefined, 'the trailing hash is truncated');
  if (!digest.equals(trailer)) {
    throw new SyncerError(
      'SNAPSHOT_HASH',
      `${path}: the trailing SHA-256 does not match the database`,
      { file: path },
    );
  }
}

/** Appends the hash to a database that has just been written. */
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
  for await (const chunk of chunksOf(path, handle, bytes, 'hashing a snapshot')) hash.update(chunk);
  return hash.digest();
}
