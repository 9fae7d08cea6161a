import {
  type FileHandle,
  lchown,
  open,
  readdir,
  readFile,
  rename,
  stat,
  statfs,
} from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { systemCode } from '../errors/errors.ts';
import { formatBytes } from './units.ts';

/** Disk space that large files must leave free for the log and the state: without room for them the process ends. */
const RESERVE_BYTES = 256 * 1024 ** 2;

/** The text of a file; undefined when there is none. Errors: those of the file system. */
export async function readIfThere(path: string): Promise<string | undefined> {
  try {
    return await readFile(path, 'utf8');
  } catch (error) {
    if (systemCode(error) === 'ENOENT') return undefined;
    throw error;
  }
}

/** Room for us on the disk of a directory. Errors: those of the file system. */
export async function freeBytes(dir: string): Promise<number> {
  const { bavail, bsize } = await statfs(dir);
  return bavail * bsize;
}

/**
 * Says why a file of `bytes` must not be written in a directory, whose disk also holds log and state; undefined = there
 * is room. Errors: those of the file system.
 */
export async function lackOfRoom(dir: string, bytes: number): Promise<string | undefined> {
  const free = await freeBytes(dir);
  if (free >= bytes + RESERVE_BYTES) return undefined;
  const needed = `${formatBytes(bytes)}, and ${formatBytes(RESERVE_BYTES)} beside it`;
  return `${formatBytes(free)} free, needed are ${needed}`;
}

/** A name that was made, replaced or removed survives a power cut only when its directory was synced. */
export async function syncDirectory(path: string): Promise<void> {
  await using dir = await open(path, 'r');
  await dir.sync();
}

/**
 * Replaces a file, or makes it, with mode 0600: a crash leaves the old text or the new one. Errors: those of the file
 * system.
 */
export async function replaceFile(path: string, text: string): Promise<void> {
  const file = await open(`${path}.tmp`, 'w', 0o600);
  try {
    await file.writeFile(text);
    await file.sync();
  } finally {
    await file.close();
  }
  await rename(`${path}.tmp`, path);
  await syncDirectory(dirname(path));
}

/**
 * When run as root, gives all files in a directory to its owner: otherwise a service could not read what a command run by
 * hand has left there. Files that can't be given away, as in some containers, stay as they are.
 */
export async function giveToOwner(dir: string): Promise<void> {
  if (process.getuid?.() !== 0) return;
  try {
    const { uid, gid } = await stat(dir);
    if (uid === 0) return;
    for (const name of await readdir(dir, { recursive: true }))
      await lchown(join(dir, name), uid, gid);
  } catch {
    // The next process to start fails on the file, and names it.
  }
}

/** Writes all buffers at `offset`: on a disk that fills up, one write may take a part of them and report no error. */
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
