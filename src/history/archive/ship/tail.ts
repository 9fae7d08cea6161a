import { open } from 'node:fs/promises';
import type { Entry } from '../../../etcd/wire/types.ts';
import { type LogRecord, SEGMENT_HEADER_BYTES } from '../../../storage/log/records.ts';
import { scanSegment } from '../../../storage/log/segment-scan.ts';
import { CommittedRuns } from '../../replay/segment-reader.ts';
import { damaged } from '../../store/damaged.ts';
import { filesAfter, listFiles, type SegmentFile, type StoredFile } from '../../store/layout.ts';
import { isInFuture, readMarksFrom, type TimeMark } from '../../store/time-marks.ts';
import { type HeaderFields, reachOf } from '../format/header.ts';
import type { SliceContents } from '../format/slice.ts';

/** These bound a slice, and so the memory that a backlog needs. */
const SLICE_BYTES = 8 * 1024 ** 2;
const SLICE_MARKS = 16_384;
const BATCH_BYTES = 1024 ** 2;

export type Changes = Pick<SliceContents, 'marks' | 'entries'>;

export const NO_CHANGES: Changes = { marks: [], entries: [] };

/** Approximates the memory that they take. */
export function sizeOfChanges({ marks, entries }: Changes): number {
  return entries.reduce((sum, { data }) => sum + data.length + 200, 50 * marks.length);
}

/** Returns the times of the slice that follows `head` with these marks. */
export function timesAfter(
  head: HeaderFields,
  marks: readonly TimeMark[],
): Pick<HeaderFields, 'time_ms' | 'complete_ms'> {
  const time_ms = marks.at(-1)?.timeMs ?? head.time_ms;
  const completeMs = marks.findLast(({ isLate }) => !isLate)?.timeMs ?? reachOf(head);
  return { time_ms, complete_ms: completeMs < time_ms ? completeMs : undefined };
}

/**
 * Follows a local timeline from where the archive ends, and reads each byte once. It keeps no file
 * open, so that the recorder can still free the disk.
 */
export class Tail {
  readonly #dir: string;
  readonly #runs: CommittedRuns;
  /** Read, but not yet taken. */
  readonly #marks: TimeMark[] = [];
  #lastMark: TimeMark;
  /** True if the last mark only says that nothing has arrived. */
  #isIdle = false;
  #times = { index: -1, offset: 0 };
  #segment = { number: -1, offset: 0 };
  /** The highest commit index in the records read so far. */
  #commit = 0;
  #taken: number;
  #completeMs: number | undefined;
  #hasBacklog = false;

  /** Continues after entry `index`. Its marks will not be earlier than `timeMs`. */
  constructor(dir: string, index: number, timeMs: number) {
    this.#dir = dir;
    this.#runs = new CommittedRuns(index);
    this.#lastMark = { index, timeMs, isLate: false };
    this.#taken = index;
  }

  get hasMarks(): boolean {
    return this.#marks.length > 0;
  }

  get hasEntries(): boolean {
    return this.#lastMark.index > this.#taken;
  }

  /** True if one slice could not hold all that was waiting. */
  get hasBacklog(): boolean {
    return this.#hasBacklog;
  }

  /** The last time at which the primary had nothing beyond the entries taken. */
  get completeMs(): number | undefined {
    return this.#completeMs;
  }

  /** True if the primary was last seen at rest, and all of its entries have been taken. */
  get isAtRest(): boolean {
    return this.#isIdle && !this.hasEntries;
  }

  /** Reads the new marks. */
  async poll(times: readonly StoredFile[]): Promise<void> {
    const files = filesAfter(times, this.#taken).filter(({ index }) => index >= this.#times.index);
    for (const { path, index } of files) {
      if (index > this.#times.index) this.#times = { index, offset: 0 };
      for (let isEnd = false; !isEnd;) {
        this.#hasBacklog = this.#marks.length >= SLICE_MARKS;
        if (this.#hasBacklog) return;
        const read = await readMarksFrom(path, this.#times.offset, SLICE_MARKS);
        for (const mark of read.marks) this.add(mark);
        this.#times.offset = read.offset;
        isEnd = read.isEnd;
      }
    }
  }

  /** Ignores a mark that is known. A late one without new entries says nothing about the primary. */
  add({ index, timeMs, isLate }: TimeMark): void {
    const last = this.#lastMark;
    if (!isLate && index <= this.#taken) this.#completeMs = timeMs;
    const isIdle = index === last.index;
    if (index < last.index || (isIdle && (isLate || timeMs <= last.timeMs))) return;
    if (isIdle && this.#isIdle && !isInFuture(timeMs, last.timeMs)) this.#marks.pop();
    // Times must not decrease, even if the previous writer's clock was ahead of this one's.
    this.#lastMark = {
      index,
      timeMs: Math.max(timeMs, last.timeMs),
      isLate: isLate || isInFuture(last.timeMs, timeMs),
    };
    this.#marks.push(this.#lastMark);
    this.#isIdle = isIdle;
  }

  /** Returns the next slice's contents. Throws HISTORY_DAMAGED. After any error, the tail is unusable. */
  async take(): Promise<Changes> {
    const entries: Entry[] = [];
    let bytes = 0;
    if (this.hasEntries)
      for await (const batch of this.#entries(this.#lastMark.index)) {
        for (const entry of batch) entries.push(entry);
        bytes += sizeOfChanges({ marks: [], entries: batch });
        if (bytes >= SLICE_BYTES) break;
      }
    this.#taken += entries.length;
    const count = this.#marks.findLastIndex(({ index }) => index <= this.#taken) + 1;
    const marks = this.#marks.splice(0, count);
    this.#completeMs = marks.findLast(({ isLate }) => !isLate)?.timeMs ?? this.#completeMs;
    this.#hasBacklog ||= this.hasEntries;
    return { marks, entries };
  }

  /** @param last an entry that is known to be committed and stored */
  async *#entries(last: number): AsyncGenerator<readonly Entry[]> {
    const runs = this.#runs;
    yield* runs.take(Math.min(this.#commit, last));
    // Listed after the marks were read, the segments hold every entry that has one.
    const segments = filesAfter((await listFiles(this.#dir)).segments, this.#taken);
    for (const segment of segments.filter(({ number }) => number >= this.#segment.number))
      while (Math.min(this.#commit, runs.lastIndex) < last && (await this.#readBatch(segment)))
        yield* runs.take(Math.min(this.#commit, last));
    if (runs.lastIndex < last)
      throw damaged(this.#dir, `entries ${runs.lastIndex + 1} to ${last} cannot be read`);
    yield* runs.take(last);
  }

  /** Returns false at the end of the segment's valid records. */
  async #readBatch({ path, number, bytes }: SegmentFile): Promise<boolean> {
    const start = number === this.#segment.number ? this.#segment.offset : SEGMENT_HEADER_BYTES;
    const records: LogRecord[] = [];
    const visit = (record: LogRecord, at: number): boolean => {
      records.push(record);
      return at - start < BATCH_BYTES;
    };
    await using file = await open(path, 'r');
    // Entries keep their whole chunk in memory, so it must not be larger than needed.
    const chunkBytes = Math.min(BATCH_BYTES, bytes - start);
    this.#segment = { number, offset: await scanSegment(file, bytes, start, visit, chunkBytes) };
    for (const record of records) {
      if (record.kind === 'hard-state') this.#commit = record.hardState.commit;
      if (record.kind !== 'entries') continue;
      if (record.run.first > this.#runs.lastIndex + 1)
        throw damaged(path, `the entries before ${record.run.first} are missing`);
      this.#runs.add(record.run);
    }
    return records.length > 0;
  }
}
