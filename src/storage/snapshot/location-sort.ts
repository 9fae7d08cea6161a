import { randomUUID } from 'node:crypto';
import { readSync } from 'node:fs';
import { type FileHandle, open, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { ByteString } from '../../base/model/bytes.ts';
import { writeAll } from '../../base/util/files.ts';

/** Where a snapshot file has one row. */
export interface RowLocation {
  readonly key: ByteString;
  /** Of the encoded KeyValue. */
  readonly offset: number;
  /** 0 for a tombstone. */
  readonly size: number;
}

/** A run is sorted in one turn of the event loop, which takes about 20 ms. */
const RUN_ROWS = 32_000;
/** The keys of a larger run outlive V8's young generation, and fill the old one with garbage. */
const RUN_KEY_BYTES = 2 * 1024 * 1024;
/** Each run has such a buffer during the merge. */
const READ_BYTES = 32 * 1024;
/** u32 key length, u32 size and u48 offset. The key follows. */
const HEADER_BYTES = 14;

/**
 * An external merge sort of row locations by key. Sorted runs go to a temporary file, which has no
 * name, so that not even a crash leaves it behind. Its errors are those of the file system.
 */
export class LocationSort implements AsyncDisposable {
  readonly #handle: FileHandle;
  readonly #runRows: number;
  /** The end of each run in the file. */
  readonly #ends: number[] = [];
  #rows = new Map<ByteString, RowLocation>();
  #keyBytes = 0;
  /** Reused for each run. */
  #buffer = Buffer.alloc(0);
  /** How many locations `merge` yields. */
  count = 0;

  private constructor(handle: FileHandle, runRows: number) {
    this.#handle = handle;
    this.#runRows = runRows;
  }

  static async create(dir: string, runRows = RUN_ROWS): Promise<LocationSort> {
    const path = join(dir, `sort-${randomUUID()}`);
    const handle = await open(path, 'wx+', 0o600);
    await rm(path);
    return new LocationSort(handle, runRows);
  }

  /** Takes locations in the order in which their rows were written. */
  async add(locations: readonly RowLocation[]): Promise<void> {
    for (const location of locations) {
      this.#rows.set(location.key, location);
      this.#keyBytes += location.key.length;
      if (this.#rows.size >= this.#runRows || this.#keyBytes >= RUN_KEY_BYTES) await this.endRun();
    }
  }

  /** Call this after the last `add`. */
  async endRun(): Promise<void> {
    const rows = this.#rows;
    const length = rows.size * HEADER_BYTES + this.#keyBytes;
    if (length > this.#buffer.length) this.#buffer = Buffer.allocUnsafeSlow(2 * length);
    const bytes = this.#buffer;
    let at = 0;
    for (const key of [...rows.keys()].sort()) {
      const { offset, size } = rows.get(key) as RowLocation;
      at = bytes.writeUInt32LE(key.length, at);
      at = bytes.writeUInt32LE(size, at);
      at = bytes.writeUIntLE(offset, at, 6);
      at += bytes.write(key, at, 'latin1');
    }
    this.count += rows.size;
    this.#rows = new Map();
    this.#keyBytes = 0;
    const start = this.#ends.at(-1) ?? 0;
    this.#ends.push(start + at);
    if (at > 0) await writeAll(this.#handle, [bytes.subarray(0, at)], start);
  }

  /** Yields the locations in key order. Of several for one key, the newest comes first. */
  *merge(): Generator<RowLocation> {
    // In descending order, so that the next location is at the end.
    const heads: { readonly location: RowLocation; readonly run: Run }[] = [];
    const advance = (run: Run): void => {
      const location = run.next();
      if (location === undefined) return;
      let [low, high] = [0, heads.length];
      while (low < high) {
        const middle = (low + high) >>> 1;
        const other = heads[middle] as (typeof heads)[number];
        const { key } = other.location;
        if (key > location.key || (key === location.key && other.run.end < run.end))
          low = middle + 1;
        else high = middle;
      }
      heads.splice(low, 0, { location, run });
    };
    for (const [i, end] of this.#ends.entries())
      advance(new Run(this.#handle.fd, this.#ends[i - 1] ?? 0, end));
    for (let head = heads.pop(); head !== undefined; head = heads.pop()) {
      yield head.location;
      advance(head.run);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#handle.close();
  }
}

/** Reads one run through a small buffer. */
class Run {
  readonly end: number;
  readonly #descriptor: number;
  #position: number;
  #buffer = Buffer.allocUnsafeSlow(READ_BYTES);
  /** The part of the file that the buffer holds. */
  #bufferStart = 0;
  #bufferEnd = 0;

  constructor(descriptor: number, start: number, end: number) {
    this.#descriptor = descriptor;
    this.#position = start;
    this.end = end;
  }

  next(): RowLocation | undefined {
    if (this.#position === this.end) return undefined;
    const header = this.#take(HEADER_BYTES);
    const length = this.#buffer.readUInt32LE(header);
    const size = this.#buffer.readUInt32LE(header + 4);
    const offset = this.#buffer.readUIntLE(header + 8, 6);
    const start = this.#take(length);
    const key = this.#buffer.toString('latin1', start, start + length) as ByteString;
    return { key, offset, size };
  }

  /** Consumes the next bytes, and returns their offset in the buffer. */
  #take(length: number): number {
    const start = this.#position;
    this.#position += length;
    if (this.#position > this.#bufferEnd) {
      if (length > this.#buffer.length) this.#buffer = Buffer.allocUnsafeSlow(length);
      const read = readSync(this.#descriptor, this.#buffer, 0, this.#buffer.length, start);
      if (read < length) throw new Error('the file of sorted keys is truncated');
      [this.#bufferStart, this.#bufferEnd] = [start, start + read];
    }
    return start - this.#bufferStart;
  }
}
