import { currentHost } from '../machine/scheduler.ts';
import { fileAt, list, makeDirectories, move, OPEN_FLAGS, openAt, statsAt } from './disk-calls.ts';
import { decode, FileHandle } from './file-handle.ts';
import { readFile, writeFile } from './fs.ts';
import type { Sink } from './stream.ts';

/* The parts of node:fs that the product uses. A synchronous call takes no time, and the sweep skips it. */

export const constants = OPEN_FLAGS;

const disk = () => currentHost().disk;

export const existsSync = (path: string) => disk().entries.has(path);
export const readdirSync = (path: string) => list(disk(), path);
export const renameSync = (from: string, to: string) => move(disk(), from, to);
export const rmSync = (path: string) => disk().remove(path);
export const mkdirSync = (path: string) => makeDirectories(disk(), path, true);
export const fsyncSync = (file: FileHandle) => file.syncNow();
export const closeSync = (): void => undefined;

const unchanged = (path: string) => path;
export const realpathSync = Object.assign(unchanged, { native: unchanged });

/** A removal does not change a directory's time here, so the exact time is always the present. */
export function statSync(path: string, options?: { readonly throwIfNoEntry?: boolean }) {
  if (options?.throwIfNoEntry === false && !existsSync(path)) return undefined;
  return { ...statsAt(disk(), path), mtimeNs: BigInt(Date.now()) * 1_000_000n };
}

export { statSync as lstatSync };

export function openSync(path: string, flags: string): FileHandle {
  return new FileHandle(path, openAt(disk(), path, flags), flags);
}

export function readSync(
  file: FileHandle,
  buffer: Uint8Array,
  offset: number,
  length: number,
  at: number | null,
): number {
  return file.readSync(buffer.subarray(offset, offset + length), at);
}

export function readFileSync(path: string, encoding?: unknown): string | Buffer {
  return decode(fileAt(disk(), path), encoding);
}

export function writeFileSync(target: string | FileHandle, data: string | Uint8Array): void {
  (typeof target === 'string' ? openSync(target, 'w') : target).writeSync(data);
}

export function appendFileSync(path: string, text: string): void {
  writeFileSync(path, readFileSync(path, 'utf8') + text);
}

export async function* createReadStream(
  path: string,
  encoding?: unknown,
): AsyncGenerator<string | Buffer> {
  yield await readFile(path, typeof encoding === 'string' ? 'utf8' : undefined);
}

export function createWriteStream(path: string): Sink {
  const chunks: Uint8Array[] = [];
  return { write: chunk => chunks.push(chunk), end: () => writeFile(path, Buffer.concat(chunks)) };
}
