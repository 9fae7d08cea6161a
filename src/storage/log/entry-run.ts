import { uint48At } from '../../base/model/bytes.ts';
import type { Entry } from '../../etcd/wire/types.ts';

/*
 * The log stores and caches entries in "runs": sequences of consecutive entries from one term,
 * which share one header and one checksum. Integers are big-endian.
 *
 *   u48 term, u48 first index, n x { u8 entry type, u32 length, data }
 */

export const RUN_FIELDS_BYTES = 12;
const ENTRY_FIELDS_BYTES = 5;
/**
 * Size at which a batch of entries is split into another run. A run is read or evicted as a whole.
 */
export const MAX_RUN_BYTES = 32 * 1024;

/** Returns the end and the encoded size of the run that starts at `entries[from]`. */
export function runAt(
  entries: readonly Entry[],
  from: number,
): { readonly to: number; readonly bytes: number } {
  const { term } = entries[from] as Entry;
  let bytes = RUN_FIELDS_BYTES;
  let to = from;
  for (; to < entries.length; to += 1) {
    const entry = entries[to] as Entry;
    if (to > from && (entry.term !== term || bytes >= MAX_RUN_BYTES)) break;
    bytes += ENTRY_FIELDS_BYTES + entry.data.length;
  }
  return { to, bytes };
}

/** Encodes the run `entries[from..to)` and returns its end offset. */
export function putRunEntries(
  buffer: Buffer,
  start: number,
  entries: readonly Entry[],
  from: number,
  to: number,
): number {
  const { term, index } = entries[from] as Entry;
  buffer.writeUIntBE(term, start, 6);
  buffer.writeUIntBE(index, start + 6, 6);
  let at = start + RUN_FIELDS_BYTES;
  for (let i = from; i < to; i += 1) {
    const { type, data } = entries[i] as Entry;
    const { length } = data;
    buffer[at] = type;
    buffer[at + 1] = length >>> 24;
    buffer[at + 2] = length >>> 16;
    buffer[at + 3] = length >>> 8;
    buffer[at + 4] = length;
    at += ENTRY_FIELDS_BYTES;
    buffer.set(data, at);
    at += length;
  }
  return at;
}

/**
 * An encoded run in memory. Entries become objects only when they are read, because thousands of
 * waiting objects would burden the garbage collector.
 */
export class EntryRun {
  readonly term: number;
  /** The index of the first entry. */
  readonly first: number;
  readonly count: number;
  readonly #buffer: Buffer;
  readonly #start: number;
  readonly #end: number;

  constructor(
    buffer: Buffer,
    start: number,
    end: number,
    term: number,
    first: number,
    count: number,
  ) {
    this.#buffer = buffer;
    this.#start = start;
    this.#end = end;
    this.term = term;
    this.first = first;
    this.count = count;
  }

  /**
   * Decodes the run that fills exactly [start, end). Returns undefined if the bytes are not a valid
   * run.
   */
  static read(buffer: Buffer, start: number, end: number): EntryRun | undefined {
    let count = 0;
    let at = start + RUN_FIELDS_BYTES;
    while (at + ENTRY_FIELDS_BYTES <= end) {
      at += ENTRY_FIELDS_BYTES + buffer.readUInt32BE(at + 1);
      count += 1;
    }
    if (at !== end || count === 0) return undefined;
    const [term, first] = [uint48At(buffer, start), uint48At(buffer, start + 6)];
    return new EntryRun(buffer, start, end, term, first, count);
  }

  get last(): number {
    return this.first + this.count - 1;
  }

  /** The encoded size. */
  get bytes(): number {
    return this.#end - this.#start;
  }

  /** Returns the part of the run before `index`, which must not be its first entry. */
  before(index: number): EntryRun {
    const count = index - this.first;
    return new EntryRun(this.#buffer, this.#start, this.#end, this.term, this.first, count);
  }

  /**
   * Appends the run's entries in from..to to `entries`, stopping once `maxBytes` of data were
   * added. Returns the bytes added.
   */
  read(from: number, to: number, maxBytes: number, entries: Entry[]): number {
    const buffer = this.#buffer;
    const { term } = this;
    const last = Math.min(to, this.last);
    let added = 0;
    let at = this.#start + RUN_FIELDS_BYTES;
    for (let index = this.first; index <= last && added < maxBytes; index += 1) {
      const length = buffer.readUInt32BE(at + 1);
      const dataStart = at + ENTRY_FIELDS_BYTES;
      if (index >= from) {
        const type = buffer[at] as number;
        entries.push({ type, term, index, data: buffer.subarray(dataStart, dataStart + length) });
        added += length;
      }
      at = dataStart + length;
    }
    return added;
  }
}
