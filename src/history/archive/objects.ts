import { createHash } from 'node:crypto';
import type { SyncerError } from '../../base/errors/errors.ts';
import { startTask } from '../../base/tasks.ts';
import { damagedObject } from './format/errors.ts';
import { decodeHeader, MAX_HEADER_BYTES, type SliceHeader } from './format/header.ts';
import {
  type ArchivedBase,
  BASES,
  MAX_SLICE_NUMBER,
  parseBaseName,
  parseSliceName,
  SLICES,
  sliceName,
} from './format/names.ts';
import { MAX_SLICE_BYTES, type SealedSlice, verifySlice } from './format/slice.ts';
import type { Store, StoredObject } from './stores/store.ts';

/* Finds and reads an archive's objects. None of this needs the key. */

/** A base a day would reach it after 270 years. */
const MAX_BASES = 100_000;
/** A short listing that reaches the end saves the last steps of a search. */
const PAGE = 16;

export type Announcement = NonNullable<SliceHeader['base']>;

export interface ListedBase extends ArchivedBase, StoredObject {}

export interface ListedSlice extends StoredObject {
  readonly number: number;
}

/** Throws ARCHIVE_DAMAGED, also if the slice is missing. */
export async function readHeader(
  store: Store,
  number: number,
  signal: AbortSignal,
): Promise<SliceHeader> {
  const chunks = chunksOf(store, sliceName(number), signal, { firstBytes: MAX_HEADER_BYTES });
  return decodeHeader(number, Buffer.concat(await Array.fromAsync(chunks)));
}

/** Throws ARCHIVE_DAMAGED, also if the slice is missing. */
export async function readSlice(
  store: Store,
  number: number,
  signal: AbortSignal,
): Promise<SealedSlice> {
  const chunks = chunksOf(store, sliceName(number), signal);
  return verifySlice(number, Buffer.concat(await Array.fromAsync(chunks)));
}

/** Yields a base as it is stored. Throws ARCHIVE_DAMAGED, at the latest at its end, unless it is the announced one. */
export async function* readBase(
  store: Store,
  { name, bytes, sha256 }: Announcement,
  signal: AbortSignal,
): AsyncGenerator<Buffer> {
  using task = startTask('downloading a base', 'bytes', bytes);
  const hash = createHash('sha256');
  for await (const chunk of chunksOf(store, name, signal, { maxBytes: bytes })) {
    hash.update(chunk);
    task.advance(chunk.length);
    yield chunk;
  }
  if (task.done < bytes) throw damagedObject(name, 'is truncated');
  if (hash.digest('hex') !== sha256)
    throw damagedObject(name, 'has been altered: its checksum does not match');
}

/** Throws ARCHIVE_DAMAGED if the object is missing, or larger than `maxBytes`. That defaults to any slice's. */
export async function* chunksOf(
  store: Store,
  name: string,
  signal: AbortSignal,
  limits: { readonly firstBytes?: number; readonly maxBytes?: number } = {},
): AsyncGenerator<Buffer> {
  const { firstBytes, maxBytes = MAX_HEADER_BYTES + MAX_SLICE_BYTES } = limits;
  const body = await store.read(name, signal, firstBytes);
  if (body === undefined) throw damagedObject(name, 'is missing');
  let bytes = 0;
  for await (const chunk of body) {
    bytes += chunk.length;
    if (bytes > maxBytes) throw damagedObject(name, `has more than ${maxBytes} bytes`);
    yield chunk;
  }
}

/** Oldest first. */
export async function listBases(store: Store, signal: AbortSignal): Promise<ListedBase[]> {
  const bases: ListedBase[] = [];
  let count = 0;
  for await (const object of store.list(BASES, signal)) {
    count += 1;
    if (count > MAX_BASES) throw damagedObject(BASES, `has more than ${MAX_BASES} objects`);
    const base = parseBaseName(object.name);
    if (base !== undefined) bases.push({ ...base, ...object });
  }
  return bases;
}

/** Yields the slices after `after`, in order. */
export async function* listSlices(
  store: Store,
  after: number,
  signal: AbortSignal,
): AsyncGenerator<ListedSlice> {
  for await (const object of store.list(SLICES, signal, { after: sliceName(after) })) {
    const number = parseSliceName(object.name);
    if (number !== undefined) yield { ...object, number };
  }
}

/** Finds the first hole in a range of slices. It lists them, at about one request for each thousand. */
export async function findHole(
  store: Store,
  first: number,
  last: number,
  signal: AbortSignal,
): Promise<SyncerError | undefined> {
  let expected = first;
  for await (const { number } of listSlices(store, first - 1, signal)) {
    if (number !== expected) break;
    expected += 1;
  }
  return expected > last ? undefined : damagedObject(sliceName(expected), 'is missing');
}

/**
 * Returns the slice with the highest number, if that is above `after`. A month has half a million, so
 * this searches with short listings. Unlike a failed read, an empty listing also rules out slices
 * beyond a hole.
 */
export async function findNewestSlice(
  store: Store,
  after: number,
  signal: AbortSignal,
): Promise<ListedSlice | undefined> {
  let newest: ListedSlice | undefined;
  // The answer is `newest`, or lies in (low, high].
  let [low, high] = [after, MAX_SLICE_NUMBER];
  for (let step = 0; low < high; step = 4 * step + PAGE) {
    const from = low + Math.min(step, Math.floor((high - low) / 2));
    const { last, isEnd } = await listPage(store, from, signal);
    if (last === undefined) high = from;
    else if (isEnd) return last;
    else [newest, low] = [last, last.number];
  }
  return newest;
}

/** Returns the highest number below `number` that a slice has, or 0. */
export async function findSliceBefore(
  store: Store,
  number: number,
  signal: AbortSignal,
): Promise<number> {
  let found = 0;
  for (let [step, after] = [PAGE, number]; found === 0 && after > 0; step *= 4) {
    after = Math.max(0, number - step);
    for await (const slice of listSlices(store, after, signal)) {
      if (slice.number >= number) break;
      found = slice.number;
    }
  }
  return found;
}

async function listPage(
  store: Store,
  afterSlice: number,
  signal: AbortSignal,
): Promise<{ last: ListedSlice | undefined; isEnd: boolean }> {
  // A page may hold only foreign names.
  for (let after = sliceName(afterSlice); ;) {
    const page = await Array.fromAsync(store.list(SLICES, signal, { after, limit: PAGE }));
    const slices = page.flatMap(object => {
      const number = parseSliceName(object.name);
      return number === undefined ? [] : { ...object, number };
    });
    const isEnd = page.length < PAGE;
    if (isEnd || slices.length > 0) return { last: slices.at(-1), isEnd };
    after = page.at(-1)?.name ?? after;
  }
}
