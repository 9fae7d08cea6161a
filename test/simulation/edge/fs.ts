import { StoredFile } from '../machine/disk.ts';
import { currentHost } from '../machine/scheduler.ts';
import { systemError } from '../machine/socket.ts';
import { randomBytes } from './crypto.ts';
import {
  call,
  commit,
  fileAt,
  type ListOptions,
  later,
  list,
  makeDirectories,
  move,
  OPEN_FLAGS,
  openAt,
  type Stats,
  statsAt,
} from './disk-calls.ts';
import { decode, FileHandle } from './file-handle.ts';

/* The parts of node:fs/promises that the product uses, on the current host's disk. */

export const constants = OPEN_FLAGS;

export function open(path: string, flags: string | number): Promise<FileHandle> {
  return call('open', path, disk => new FileHandle(path, openAt(disk, path, flags), flags));
}

export function readFile(path: string, encoding?: 'utf8'): Promise<string | Buffer> {
  return call('read', path, disk => decode(fileAt(disk, path), encoding));
}

export async function writeFile(
  path: string,
  data: string | Uint8Array,
  options?: { readonly flag?: string },
): Promise<void> {
  await (await open(path, options?.flag ?? 'w')).writeFile(data);
}

export async function rename(from: string, to: string): Promise<void> {
  const { contents } = fileAt(currentHost().disk, from);
  await commit('rename', to, contents, disk => move(disk, from, to));
}

export function link(from: string, to: string): Promise<void> {
  return call('link', to, disk => {
    if (disk.entries.has(to)) throw systemError('EEXIST', to);
    disk.entries.set(to, fileAt(disk, from));
  });
}

export function copyFile(from: string, to: string): Promise<void> {
  return call('copy', to, disk => {
    disk.entries.set(to, Object.assign(new StoredFile(), fileAt(disk, from)));
  });
}

export async function rm(path: string, options?: { readonly force?: boolean }): Promise<void> {
  if (options?.force && !currentHost().disk.entries.has(path)) return;
  fileAt(currentHost().disk, path);
  await commit('remove', path, undefined, disk => disk.remove(path));
}

export function mkdir(path: string, options?: { readonly recursive?: boolean }) {
  return call('mkdir', path, disk => makeDirectories(disk, path, options?.recursive));
}

export async function mkdtemp(prefix: string): Promise<string> {
  const path = prefix + randomBytes(3).toString('hex');
  await mkdir(path);
  return path;
}

export async function mkdtempDisposable(prefix: string) {
  const path = await mkdtemp(prefix);
  return { path, [Symbol.asyncDispose]: () => rm(path, { force: true }) };
}

export function readdir(path: string, options?: ListOptions): Promise<unknown[]> {
  return call('list', path, disk => list(disk, path, options));
}

export function stat(path: string): Promise<Stats> {
  return call('stat', path, disk => statsAt(disk, path));
}

export { rm as unlink, stat as access, stat as chmod, stat as lstat };

export async function realpath(path: string): Promise<string> {
  await stat(path);
  return path;
}

/** Only the list of local services has links, and each command names its service. */
export async function symlink(_target: string, path: string): Promise<never> {
  throw systemError('EPERM', path);
}

export function utimes(path: string, _accessed: Date, modified: Date): Promise<void> {
  return later(disk => {
    fileAt(disk, path).mtimeMs = modified.getTime();
  });
}

export function statfs(path: string): Promise<{ bavail: number; bsize: number }> {
  return call('statfs', path, disk => {
    fileAt(disk, path);
    return { bavail: disk.freeBytes / 4_096, bsize: 4_096 };
  });
}
