import { type FileHandle, open, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { SyncerError } from '../../base/errors/errors.ts';
import { LogTerms } from '../../base/model/log-terms.ts';
import { EntryMarks } from './entry-marks.ts';
import type { HardState } from './records.ts';
import { type LogRecord, SEGMENT_HEADER_BYTES } from './records.ts';
import type { Segment } from './segment.ts';
import { readSegmentCluster, scanSegment, wasDurable } from './segment-scan.ts';

const SEGMENT_NAME = /^(\d{16})\.log$/;

/** The contents of the log, as read from its segments. */
export interface LogContents {
  readonly segments: Segment[];
  /** Segments that a reset has replaced, and a crash has kept from being removed. */
  readonly replaced: readonly Segment[];
  readonly marks: EntryMarks;
  readonly terms: LogTerms;
  readonly hardState: HardState;
}

/**
 * Reads what the segments in `dir` hold. A write that a crash cut off is removed from the end of the
 * last segment; anything else that can't be read is damage.
 *
 * Errors: LOG_DAMAGED with file and offset, LOG_FORMAT, SOURCE_CLUSTER_MISMATCH.
 */
export async function recoverLog(dir: string, clusterId: bigint): Promise<LogContents> {
  const recovery = new Recovery();
  const names = await segmentNames(dir);
  const files: FileHandle[] = [];
  try {
    for (const [i, name] of names.entries()) {
      const path = join(dir, name);
      const file = await open(path, 'r+');
      files.push(file);
      await recovery.readSegment(
        { path, file },
        Number.parseInt(name, 10),
        clusterId,
        i === names.length - 1,
      );
    }
    return recovery.contents();
  } catch (error) {
    // Node.js 26 ends the process when it collects a file that is open.
    await Promise.allSettled(files.map(file => file.close()));
    throw error;
  }
}

/**
 * Which source the log in `dir` is of, without opening it; undefined = there is no log. Errors: LOG_FORMAT, those of
 * the file system.
 */
export async function readLogCluster(dir: string): Promise<bigint | undefined> {
  // The newest first: the oldest may go at any moment.
  for (const name of (await segmentNames(dir)).reverse()) {
    const path = join(dir, name);
    await using file = await open(path, 'r');
    const clusterId = await readSegmentCluster(file, path);
    if (clusterId !== undefined) return clusterId;
  }
  return undefined;
}

async function segmentNames(dir: string): Promise<string[]> {
  return (await readdir(dir)).filter(name => SEGMENT_NAME.test(name)).sort();
}

class Recovery {
  #segments: Segment[] = [];
  readonly #replaced: Segment[] = [];
  readonly #marks = new EntryMarks();
  #terms = new LogTerms({ index: 0, term: 0 });
  #hardState: HardState = { term: 0, vote: 0n, commit: 0 };

  contents(): LogContents {
    return {
      segments: this.#segments,
      replaced: this.#replaced,
      marks: this.#marks,
      terms: this.#terms,
      hardState: this.#hardState,
    };
  }

  async readSegment(
    { path, file }: { readonly path: string; readonly file: FileHandle },
    number: number,
    clusterId: bigint,
    isLast: boolean,
  ): Promise<void> {
    let segment: Segment | undefined;
    const found = await readSegmentCluster(file, path);
    if (found !== undefined && found !== clusterId) {
      throw new SyncerError(
        'SOURCE_CLUSTER_MISMATCH',
        `${path} belongs to cluster ${found.toString(16)}, the source is ${clusterId.toString(16)}`,
      );
    }
    let fault: string | undefined;
    const { goodBytes, sizeBytes } =
      found === undefined
        ? { goodBytes: 0, sizeBytes: (await file.stat()).size }
        : await scanSegment(file, SEGMENT_HEADER_BYTES, (record, offset) => {
            if (record.kind === 'base') {
              segment ??= { number, path, file, isDurable: false, base: record.base, sizeBytes: 0 };
              this.#beginSegment(segment);
              return true;
            }
            fault =
              segment === undefined ? 'no base record' : this.#takeRecord(record, segment, offset);
            return fault === undefined;
          });
    if (fault === undefined && goodBytes < sizeBytes) {
      const damaged = !isLast || (await wasDurable(file, goodBytes));
      if (damaged) fault = 'record with a wrong checksum';
    }
    if (fault !== undefined) {
      throw new SyncerError('LOG_DAMAGED', `${path} is damaged at byte ${goodBytes}: ${fault}`, {
        file: path,
        offset: goodBytes,
      });
    }
    if (segment === undefined) {
      // A crash while the segment was made: nothing in it was ever relied on.
      await file.close();
      await rm(path);
      return;
    }
    if (goodBytes < sizeBytes) await file.truncate(goodBytes);
    // A process that was killed may have written what it never synced. From here on all of it counts as durable.
    if (isLast) await file.sync();
    segment.sizeBytes = goodBytes;
  }

  #beginSegment(segment: Segment): void {
    const { index, term } = segment.base;
    if (this.#segments.length === 0 || this.#terms.termAt(index) !== term) {
      // The first segment, or a reset: what came before is of no use.
      this.#terms = new LogTerms(segment.base);
      this.#replaced.push(...this.#segments);
      this.#segments = [];
      this.#marks.clear();
    }
    this.#segments.push(segment);
    this.#marks.breakRun();
  }

  /** Takes a record; returns what is wrong with it. */
  #takeRecord(record: LogRecord, segment: Segment, offset: number): string | undefined {
    if (record.kind === 'hard-state') {
      this.#hardState = record.hardState;
      segment.isDurable = true;
    }
    if (record.kind !== 'entries') return undefined;
    const { first, count, term } = record.run;
    if (first > this.#terms.lastIndex + 1 || first <= this.#terms.base.index) {
      return `entry ${first} after ${this.#terms.lastIndex}`;
    }
    if (first <= this.#terms.lastIndex) {
      this.#terms.truncate(first - 1);
      this.#marks.truncateFrom(first);
    }
    for (let i = 0; i < count; i += 1) this.#terms.push(term);
    this.#marks.add(first, count, segment, offset);
    return undefined;
  }
}
