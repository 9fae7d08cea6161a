import { closeSync, fsyncSync, openSync, type Stats } from 'node:fs';
import {
  type FileHandle,
  lchown,
  lstat,
  mkdir,
  open,
  readdir,
  readFile,
  rename,
  rm,
  stat,
  statfs,
} from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { SyncerError } from '../errors/errors.ts';
import { formatBytes } from './units.ts';
import { unlessMissing } from './unless-missing.ts';

/**
 * Disk space that large files must leave free for the local log and the state. The process exits if
 * it cannot write those.
 */
export const RESERVE_BYTES = 256 * 1024 ** 2;
const REWRITE_CHUNK_BYTES = 1024 ** 2;

/** Reads a text file, or returns undefined if it does not exist. */
export function readIfExists(path: string): Promise<string | undefined> {
  return unlessMissing(readFile(path, 'utf8'));
}

/** Returns undefined if there is nothing at `path`, or if it belongs to another user. */
export async function statIfOwned(path: string): Promise<Stats | undefined> {
  const stats = await unlessMissing(lstat(path));
  return stats && stats.uid === (process.getuid?.() ?? stats.uid) ? stats : undefined;
}

/** Returns the space available to unprivileged users on a directory's file system. */
export async function freeBytes(dir: string): Promise<number> {
  const { bavail, bsize } = await statfs(dir);
  return bavail * bsize;
}

/**
 * Checks that a file of `bytes` fits into `dir` while leaving the reserve for the log and the
 * state. Returns a description of the shortage, or undefined if there is enough space.
 */
export async function diskSpaceShortage(
  dir: string,
  bytes: number,
  reserveBytes = RESERVE_BYTES,
): Promise<string | undefined> {
  const free = await freeBytes(dir);
  if (free >= bytes + reserveBytes) return undefined;
  const reserve = `a reserve of ${formatBytes(reserveBytes)}`;
  const needed = bytes > 0 ? `${formatBytes(bytes)} plus ${reserve}` : reserve;
  return `${formatBytes(free)} free, need ${needed}`;
}

/**
 * Throws SNAPSHOT_WRITE unless `bytes` are free. The local log is on the same disk, so filling it
 * would stop replication.
 */
export async function requireFreeSpace(
  dir: string,
  bytes: number,
  reserveBytes?: number,
): Promise<void> {
  const shortage = await diskSpaceShortage(dir, bytes, reserveBytes);
  if (shortage !== undefined) throw new SyncerError('SNAPSHOT_WRITE', `${dir}: ${shortage}`);
}

/** Fsyncs a directory. Creating, renaming or deleting a file is durable only after this. */
export async function syncDirectory(path: string): Promise<void> {
  await using dir = await open(path, 'r');
  await dir.sync();
}

export function syncDirectorySync(path: string): void {
  const dir = openSync(path, 'r');
  try {
    fsyncSync(dir);
  } finally {
    closeSync(dir);
  }
}

/** Fsyncs a file that has been closed. If this fails, the caller must discard the file. */
export async function syncFile(path: string): Promise<void> {
  await using file = await open(path, 'r+');
  await file.sync();
}

/** Durably deletes a file, if it exists. */
export async function removeFile(path: string): Promise<void> {
  await rm(path, { force: true });
  await unlessMissing(syncDirectory(dirname(path)));
}

/** Durably creates a directory and its missing parents, with mode 0700. */
export async function makeDirectory(path: string): Promise<void> {
  const target = resolve(path);
  const first = await mkdir(target, { recursive: true, mode: 0o700 });
  if (first === undefined) return;
  for (let dir = target; dir.length >= first.length; dir = dirname(dir)) {
    await syncDirectory(dirname(dir));
  }
}

/**
 * Makes a file durable from `start` to its end, even if an earlier fsync failed. Linux then marks
 * the pages clean without having stored them: reads still return them, and the next fsync succeeds
 * but skips them, unless they are written again.
 */
export async function rewriteTail(file: FileHandle, start: number): Promise<void> {
  const buffer = Buffer.allocUnsafe(REWRITE_CHUNK_BYTES);
  for (let at = start; ;) {
    const { bytesRead } = await file.read(buffer, 0, buffer.length, at);
    if (bytesRead === 0) break;
    await writeAll(file, [buffer.subarray(0, bytesRead)], at);
    at += bytesRead;
  }
  await file.sync();
}

/**
 * Atomically creates or replaces a file, with mode 0600. A crash leaves either the old or the new
 * contents.
 */
export async function replaceFile(path: string, contents: string | Uint8Array): Promise<void> {
  const file = await open(`${path}.tmp`, 'w', 0o600);
  try {
    await file.writeFile(contents);
    await file.sync();
  } finally {
    await file.close();
  }
  await rename(`${path}.tmp`, path);
  await syncDirectory(dirname(path));
}

/**
 * When run as root, changes the owner of everything in a directory to the directory's owner.
 * Otherwise the service could not read files left there by a manually run command. Failures, as in
 * some containers, are ignored.
 *
 * @param names limits the change to these paths, which are relative to the directory
 */
export async function restoreOwnership(dir: string, names?: readonly string[]): Promise<void> {
  if (process.getuid?.() !== 0) return;
  try {
    const { uid, gid } = await stat(dir);
    if (uid === 0) return;
    for (const name of names ?? (await readdir(dir, { recursive: true })))
      await lchown(join(dir, name), uid, gid);
  } catch {
    // The next process to start reports the file that it cannot access.
  }
}

/**
 * Writes all buffers at `offset`, continuing after short writes. On a nearly full disk, a write can
 * be short without reporting an error.
 */
export async function writeAll(
  file: FileHandle,
  buffers: readonly Uint8Array[],
  offset: number,
): Promise<void> {
  let at = offset;
  let rest = [...buffers];
  while (rest.length > 0) {
    let { bytesWritten } = await file.writev(rest.slice(0, 512), at);
    at += bytesWritten;
    while (bytesWritten > 0 && rest[0] !== undefined) {
      const first = rest[0];
      if (bytesWritten >= first.length) {
        bytesWritten -= first.length;
        rest.shift();
      } else {
        rest = [first.subarray(bytesWritten), ...rest.slice(1)];
        bytesWritten = 0;
      }
    }
  }
}
