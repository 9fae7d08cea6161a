import { dirname } from 'node:path';
import { type Disk, StoredFile } from '../machine/disk.ts';
import { currentHost } from '../machine/scheduler.ts';
import { systemError } from '../machine/socket.ts';

/* What the synchronous and the asynchronous file functions share. Modes and links are not modelled. */

export const UID = 1_000;

/** Of the numeric flags of `open`, only O_CREAT has an effect. */
export const OPEN_FLAGS = { O_RDONLY: 0, O_RDWR: 0, O_NONBLOCK: 0, O_CREAT: 0o100 };

export interface Stats {
  readonly ino: unknown;
  readonly size: number;
  readonly blocks: number;
  readonly mtimeMs: number;
  readonly mtime: Date;
  readonly uid: number;
  readonly mode: number;
  isFile(): boolean;
  isDirectory(): boolean;
  isSymbolicLink(): boolean;
}

/** Runs a system call as an event of its own. */
export function later<T>(action: (disk: Disk) => T, delayMs = 0): Promise<T> {
  const host = currentHost();
  return new Promise((resolve, reject) => {
    host.after(delayMs, () => {
      try {
        resolve(action(host.disk));
      } catch (error) {
        reject(error);
      }
    });
  });
}

/** Like `later`, for a call that the sweep may fail. */
export function call<T>(name: string, path: string, action: (disk: Disk) => T, delayMs = 0) {
  const host = currentHost();
  const failure = host.network.failureOf?.(host, name, path);
  if (failure === undefined) return later(action, delayMs);
  if (failure === 'timeout') return later(action, STALL_MS);
  if (failure === 'kill') return later(() => host.crash()).then(() => new Promise<T>(() => {}));
  return later(disk => {
    if (failure === 'lost-response') action(disk);
    throw systemError('EIO', path);
  });
}

/** Longer than any lease or election timeout. */
const STALL_MS = 20_000;

/** Makes a durable change. The host may crash or freeze just before or after it. */
export async function commit(
  name: string,
  path: string,
  contents: Buffer | undefined,
  change: (disk: Disk) => void,
): Promise<void> {
  const host = currentHost();
  host.after(0, () => host.onWrite('before', path, contents));
  const { stallMs } = await later(disk => disk);
  host.disk.stallMs = 0;
  await call(name, path, change, stallMs + 1 + host.network.dice.roll(4));
  host.after(0, () => host.onWrite('after', path, contents));
  await later(() => undefined);
}

export function fileAt({ entries }: Disk, path: string): StoredFile {
  const entry = entries.get(path);
  if (entry === undefined) throw systemError('ENOENT', path);
  return entry === 'directory' ? new StoredFile() : entry;
}

/** open(2). */
export function openAt(disk: Disk, path: string, flags: string | number = 'r'): StoredFile {
  const letters = typeof flags === 'string' ? flags : '';
  if (typeof flags === 'number' ? flags & OPEN_FLAGS.O_CREAT : /^[wa]/.test(letters)) {
    fileAt(disk, dirname(path));
    if (!disk.entries.has(path)) disk.put(path, '').mtimeMs = Date.now();
    else if (letters.includes('x')) throw systemError('EEXIST', path);
    else if (letters.startsWith('w')) fileAt(disk, path).contents = Buffer.alloc(0);
  }
  return fileAt(disk, path);
}

export function statsOf(file: StoredFile, isDirectory = false): Stats {
  const { contents, mtimeMs } = file;
  return {
    ino: file,
    size: contents.length,
    blocks: Math.ceil(contents.length / 512),
    mtimeMs,
    mtime: new Date(mtimeMs),
    uid: UID,
    mode: isDirectory ? 0o700 : 0o600,
    isFile: () => !isDirectory,
    isDirectory: () => isDirectory,
    isSymbolicLink: () => false,
  };
}

export function statsAt(disk: Disk, path: string): Stats {
  if (disk.entries.get(path) !== 'directory') return statsOf(fileAt(disk, path));
  const times = disk.below(path).map(each => fileAt(disk, each).mtimeMs);
  const mtimeMs = Math.max(0, ...times) || Date.now();
  return statsOf(Object.assign(new StoredFile(), { mtimeMs }), true);
}

export interface ListOptions {
  readonly recursive?: boolean;
  readonly withFileTypes?: boolean;
}

export function list(disk: Disk, path: string, options: ListOptions = {}): unknown[] {
  fileAt(disk, path);
  const all = disk.below(path).map(each => each.slice(path.length + 1));
  const names = all.filter(name => options.recursive || !name.includes('/')).sort();
  if (!options.withFileTypes) return names;
  return names.map(name => ({ name, parentPath: path, ...statsAt(disk, `${path}/${name}`) }));
}

/** Returns the first directory that it has created. */
export function makeDirectories({ entries }: Disk, path: string, isRecursive = false) {
  if (!isRecursive && entries.has(path)) throw systemError('EEXIST', path);
  let first: string | undefined;
  for (let each = path; !entries.has(each); each = dirname(each)) {
    entries.set(each, 'directory');
    first = each;
  }
  return first;
}

export function move(disk: Disk, from: string, to: string): void {
  fileAt(disk, from);
  if (disk.below(to).length > 0) throw systemError('ENOTEMPTY', to);
  for (const path of [from, ...disk.below(from)]) {
    const entry = disk.entries.get(path) ?? 'directory';
    disk.entries.delete(path);
    disk.entries.set(to + path.slice(from.length), entry);
  }
}
