import { constants } from 'node:fs';
import { type FileHandle, open, readFile } from 'node:fs/promises';
import { crc32 } from 'node:zlib';
import { uint48At } from '../../base/model/bytes.ts';
import { replaceFile, writeAll } from '../../base/util/files.ts';
import { damaged } from './damaged.ts';

/*
 * Raft entries carry no time, so the history notes when they arrived. A file is a list of marks,
 * with big-endian integers:
 *
 *   u48 index, u48 Unix time in milliseconds, u8 late, u32 CRC-32 of the rest
 *
 * A file is fsynced only when it is closed. Each begins with a late mark, so that entries whose own
 * marks were lost count as late.
 */

const FIELDS_BYTES = 13;
const MARK_BYTES = FIELDS_BYTES + 4;
const SECTOR_BYTES = 512;
/** A sector's first bytes can complete a valid mark, so this is somewhat shorter. */
const ZEROED_SECTOR = Buffer.alloc(256);

/** The largest step expected of a synchronized clock. */
const CLOCK_STEP_MS = 5_000;

export const CLOCK_WAS_AHEAD =
  "the history has times in the future, so this host's clock is wrong or has been. Use revisions instead of times until the clock is right, and the service has confirmed that with the primary";

export function isInFuture(timeMs: number, nowMs = Date.now()): boolean {
  return timeMs > nowMs + CLOCK_STEP_MS;
}

/** At `timeMs`, the entries up to `index` were known to be committed. */
export interface TimeMark {
  readonly index: number;
  readonly timeMs: number;
  /** True if etcd-syncer was catching up, so that the source may have committed them much earlier. */
  readonly isLate: boolean;
}

/** A period for which the source's position is unknown. Both ends are known. */
export interface TimeGap {
  /** undefined if the timeline begins with the gap. */
  readonly fromMs: number | undefined;
  readonly toMs: number;
}

/** The marks of a timeline. There can be millions, so they stay encoded. */
export class TimeMarks {
  #bytes: Buffer;
  #count: number;

  constructor(bytes: Buffer = Buffer.alloc(0)) {
    this.#bytes = bytes;
    this.#count = bytes.length / MARK_BYTES;
  }

  /** Throws HISTORY_DAMAGED. */
  static async read(paths: readonly string[]): Promise<TimeMarks> {
    const parts: Buffer[] = [];
    for (const path of paths) parts.push(...validParts(path, await readFile(path)));
    return new TimeMarks(Buffer.concat(parts));
  }

  get last(): TimeMark | undefined {
    return this.#at(this.#count - 1);
  }

  /** The mark must not be before the last one. */
  append(mark: TimeMark): void {
    const at = this.#count * MARK_BYTES;
    if (at === this.#bytes.length) this.#bytes = Buffer.concat([this.#bytes], 2 * at + MARK_BYTES);
    this.#bytes.set(encodeMark(mark), at);
    this.#count += 1;
  }

  arrivalOf(index: number): TimeMark | undefined {
    return this.#at(this.#search(mark => mark.index >= index));
  }

  /** Returns the last entry that had arrived at `timeMs`, or 0. */
  indexAt(timeMs: number): number {
    return this.#at(this.#search(mark => mark.timeMs > timeMs) - 1)?.index ?? 0;
  }

  /**
   * Returns the gap that contains `timeMs`, if there is one. An outage during which the source
   * committed nothing is no gap.
   */
  gapAt(timeMs: number): TimeGap | undefined {
    const next = this.#search(mark => mark.timeMs > timeMs);
    const previous = this.#at(next - 1);
    let [start, end] = [next, next];
    while (this.#at(end)?.isLate) end += 1;
    const lastLate = this.#at(end - 1);
    if (lastLate === undefined || lastLate.index === previous?.index) return undefined;
    while (this.#at(start - 1)?.isLate) start -= 1;
    const fromMs = this.#at(start - 1)?.timeMs;
    return fromMs === timeMs ? undefined : { fromMs, toMs: lastLate.timeMs };
  }

  #at(position: number): TimeMark | undefined {
    if (position < 0 || position >= this.#count) return undefined;
    return decodeMark(this.#bytes, position * MARK_BYTES);
  }

  /** Finds the first mark that satisfies `holds`, which all later ones must too. */
  #search(holds: (mark: TimeMark) => boolean): number {
    let [low, high] = [0, this.#count];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (holds(decodeMark(this.#bytes, middle * MARK_BYTES))) high = middle;
      else low = middle + 1;
    }
    return low;
  }
}

/** Appends marks to a file. */
export class TimeMarkWriter {
  readonly #file: FileHandle;
  #offset: number;
  #last: TimeMark;
  /** True if the last mark only says that nothing has arrived. The next of its kind replaces it. */
  #isIdle = false;

  private constructor(file: FileHandle, offset: number, last: TimeMark) {
    this.#file = file;
    this.#offset = offset;
    this.#last = last;
  }

  /** Creates or continues a file for the entries after `index`. */
  static async open(path: string, index: number, timeMs: number): Promise<TimeMarkWriter> {
    const file = await open(path, constants.O_RDWR | constants.O_CREAT, 0o600);
    try {
      const first = { index, timeMs, isLate: true };
      const writer = new TimeMarkWriter(file, validLength(await file.readFile()), first);
      await file.truncate(writer.#offset);
      await writer.append([first]);
      return writer;
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  get last(): TimeMark {
    return this.#last;
  }

  async append(marks: readonly TimeMark[]): Promise<void> {
    for (const mark of marks.filter(({ index }) => index >= this.#last.index)) {
      const isIdle = mark.index === this.#last.index && !mark.isLate;
      // An idle mark replaces the previous one. After the clock has jumped ahead, the previous one has
      // the last correct time, so it is kept.
      const isNext = !isInFuture(mark.timeMs, this.#last.timeMs);
      if (isIdle && this.#isIdle && isNext) this.#offset -= MARK_BYTES;
      // Searches need ascending times, even if the clock was set back.
      const timeMs = Math.max(mark.timeMs, this.#last.timeMs);
      this.#last = { ...mark, timeMs, isLate: mark.isLate || isInFuture(timeMs, mark.timeMs) };
      this.#isIdle = isIdle;
      await writeAll(this.#file, [encodeMark(this.#last)], this.#offset);
      this.#offset += MARK_BYTES;
    }
  }

  async close(): Promise<void> {
    await using file = this.#file;
    if (file.fd !== -1) await file.datasync();
  }
}

/** Returns a file's last valid mark. A file without one is dated by its last change. */
export async function readLastMark(path: string): Promise<TimeMark> {
  await using file = await open(path, 'r');
  const { size, mtimeMs } = await file.stat();
  const bytes = Buffer.alloc(MARK_BYTES);
  for (let at = size - (size % MARK_BYTES) - MARK_BYTES; at >= 0; at -= MARK_BYTES) {
    await file.read(bytes, 0, MARK_BYTES, at);
    if (isValid(bytes, 0)) return decodeMark(bytes, 0);
  }
  return { index: 0, timeMs: Math.floor(mtimeMs), isLate: true };
}

/**
 * Reads up to `count` marks of a file that may be growing. `offset` is where to continue: at the last
 * valid mark, which may yet be replaced. A mark that follows an invalid one counts as late.
 */
export async function readMarksFrom(
  path: string,
  start: number,
  count: number,
): Promise<{ marks: TimeMark[]; offset: number; isEnd: boolean }> {
  await using file = await open(path, 'r');
  const buffer = Buffer.allocUnsafe(count * MARK_BYTES);
  const bytes = buffer.subarray(0, (await file.read(buffer, 0, buffer.length, start)).bytesRead);
  const marks: TimeMark[] = [];
  let last = 0;
  for (let at = 0; at < bytes.length; at += MARK_BYTES) {
    if (!isValid(bytes, at)) continue;
    const mark = decodeMark(bytes, at);
    marks.push(at > 0 && !isValid(bytes, at - MARK_BYTES) ? { ...mark, isLate: true } : mark);
    last = at;
  }
  const isEnd = bytes.length < buffer.length;
  return { marks, offset: start + (isEnd ? last : bytes.length - MARK_BYTES), isEnd };
}

/** Replaces the marks after `timeMs` with late ones at that time. No writer may have the file open. */
export async function lowerMarks(path: string, timeMs: number): Promise<void> {
  if ((await readLastMark(path)).timeMs <= timeMs) return;
  const bytes = await readFile(path);
  for (let at = 0; at + MARK_BYTES <= bytes.length; at += MARK_BYTES) {
    const mark = decodeMark(bytes, at);
    if (mark.timeMs > timeMs && isValid(bytes, at))
      bytes.set(encodeMark({ index: mark.index, timeMs, isLate: true }), at);
  }
  await replaceFile(path, bytes);
}

export function encodeMark({ index, timeMs, isLate }: TimeMark): Buffer {
  const bytes = Buffer.allocUnsafe(MARK_BYTES);
  bytes.writeUIntBE(index, 0, 6);
  bytes.writeUIntBE(timeMs, 6, 6);
  bytes.writeUInt8(Number(isLate), 12);
  bytes.writeUInt32BE(crc32(bytes.subarray(0, FIELDS_BYTES)), FIELDS_BYTES);
  return bytes;
}

/** Returns undefined unless all the bytes are valid marks. */
export function decodeMarks(bytes: Buffer): TimeMark[] | undefined {
  if (validLength(bytes) < bytes.length) return undefined;
  return Array.from({ length: bytes.length / MARK_BYTES }, (_, i) =>
    decodeMark(bytes, i * MARK_BYTES),
  );
}

function decodeMark(bytes: Buffer, at: number): TimeMark {
  return {
    index: uint48At(bytes, at),
    timeMs: uint48At(bytes, at + 6),
    isLate: bytes[at + 12] === 1,
  };
}

function isValid(bytes: Buffer, at: number): boolean {
  if (at + MARK_BYTES > bytes.length) return false;
  return crc32(bytes.subarray(at, at + FIELDS_BYTES)) === bytes.readUInt32BE(at + FIELDS_BYTES);
}

function validLength(bytes: Buffer): number {
  let length = 0;
  while (isValid(bytes, length)) length += MARK_BYTES;
  return length;
}

/** A write that never reached the disk leaves zeros: whole sectors, or the rest of one. */
function isLostWrite(bytes: Buffer, start: number, end: number): boolean {
  if (bytes.subarray(start, end).includes(ZEROED_SECTOR)) return true;
  const sectorEnd = start - (start % SECTOR_BYTES) + SECTOR_BYTES;
  return end < sectorEnd + MARK_BYTES && bytes.subarray(start, sectorEnd).every(byte => byte === 0);
}

/** Leaves out a torn tail, and the zeroed sectors that a power loss can leave in the middle. */
function* validParts(path: string, bytes: Buffer): Generator<Buffer> {
  for (let start = 0; ;) {
    const end = start + validLength(bytes.subarray(start));
    yield bytes.subarray(start, end);
    for (start = end; !isValid(bytes, start); start += MARK_BYTES) if (start > bytes.length) return;
    if (!isLostWrite(bytes, end, start)) throw damaged(path, `checksum mismatch at byte ${end}`);
    yield encodeMark({ ...decodeMark(bytes, start), isLate: true });
  }
}
