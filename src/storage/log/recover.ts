import { type FileHandle, open, readdir, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { SyncerError } from '../../base/errors/errors.ts';
import { LogTerms } from '../../base/model/log-terms.ts';
import { startTask } from '../../base/tasks.ts';
import { rewriteTail, syncDirectory } from '../../base/util/files.ts';
import type { HardState } from './records.ts';
import { type LogRecord, SEGMENT_HEADER_BYTES } from './records.ts';
import type { Segment } from './segment.ts';
import { readSegmentCluster, scanSegment, wasDurable } from './segment-scan.ts';
import { SparseIndex } from './sparse-index.ts';

const SEGMENT_NAME = /^(\d{16})\.log$/;

/** The contents of the log, as read from its segments. */
export interface LogContents {
  readonly segments: Segment[];
  /**
   * Segments that are obsolete because the log was restarted from a snapshot
   * (`SegmentedLog.reset`), but that a crash left behind.
   */
  readonly replaced: readonly Segment[];
  /** A sparse index from entry index to segment file and offset. */
  readonly sparseIndex: SparseIndex;
  readonly terms: LogTerms;
  readonly hardState: HardState;
}

/**
 * Rebuilds the local raft log's in-memory index at startup, by reading its segment files in `dir`;
 * see records.ts for the format. A torn write at the end of the last segment is truncated. Anything
 * else that is unreadable is corruption.
 *
 * Throws LOG_DAMAGED with the file and offset, LOG_FORMAT or SOURCE_CLUSTER_MISMATCH.
 */
export async function recoverLog(dir: string, clusterId: bigint): Promise<LogContents> {
  const recovery = new Recovery();
  const names = await segmentNames(dir);
  const sizes = await Promise.all(names.map(async name => (await stat(join(dir, name))).size));
  const totalBytes = sizes.reduce((sum, size) => sum + size, 0);
  using task = startTask('reading the local log', 'bytes', totalBytes);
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
      task.advance(sizes[i]);
    }
    // The last segment's name may not be durable either.
    await syncDirectory(dir);
    return recovery.contents();
  } catch (error) {
    // Node.js 26 terminates the process if it garbage-collects an open file handle.
    await Promise.allSettled(files.map(file => file.close()));
    throw error;
  }
}

/**
 * Returns the cluster ID of the log in `dir` without opening the log, or undefined if there is
 * none. Throws LOG_FORMAT.
 */
export async function readLogCluster(dir: string): Promise<bigint | undefined> {
  // Start with the newest segment, because the oldest may be trimmed at any moment.
  for (const name of (await segmentNames(dir)).reverse()) {
    const path = join(dir, name);
    await using file = await open(path, 'r');
    const clusterId = await readSegmentCluster(file, path);
    if (clusterId !== undefined) return clusterId;
  }
  return undefined;
}

/** Checks the checksums of a log that no process is writing, and changes nothing. Throws like `recoverLog`. */
export async function verifyLog(dir: string): Promise<void> {
  const names = await segmentNames(dir);
  for (const name of names) {
    const path = join(dir, name);
    await using file = await open(path, 'r');
    const { size } = await file.stat();
    const hasHeader = (await readSegmentCluster(file, path)) !== undefined;
    const goodBytes = hasHeader
      ? await scanSegment(file, size, SEGMENT_HEADER_BYTES, () => true)
      : 0;
    if (goodBytes < size) await requireTornWrite({ path, file }, goodBytes, name === names.at(-1));
  }
}

/** A bad record is a torn write only in the last segment, if no later record says that it was fsynced. */
async function requireTornWrite(
  { path, file }: { readonly path: string; readonly file: FileHandle },
  offset: number,
  isLast: boolean,
): Promise<void> {
  if (!isLast || (await wasDurable(file, offset)))
    throw logDamaged(path, offset, 'record checksum mismatch');
}

function logDamaged(file: string, offset: number, fault: string): SyncerError {
  const text = `${file} is damaged at byte ${offset}: ${fault}`;
  return new SyncerError('LOG_DAMAGED', text, { file, offset });
}

export async function segmentNames(dir: string): Promise<string[]> {
  return (await readdir(dir)).filter(name => SEGMENT_NAME.test(name)).sort();
}

class Recovery {
  #segments: Segment[] = [];
  readonly #replaced: Segment[] = [];
  readonly #sparseIndex = new SparseIndex();
  #terms = new LogTerms({ index: 0, term: 0 });
  #hardState: HardState = { term: 0, vote: 0n, commit: 0 };

  contents(): LogContents {
    return {
      segments: this.#segments,
      replaced: this.#replaced,
      sparseIndex: this.#sparseIndex,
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
        `${path} belongs to cluster ${found.toString(16)}, but the source is cluster ${clusterId.toString(16)}`,
      );
    }
    let fault: string | undefined;
    let lastWriteOffset = 0;
    const { size: sizeBytes, mtimeMs: appendedMs } = await file.stat();
    const goodBytes =
      found === undefined
        ? 0
        : await scanSegment(file, sizeBytes, SEGMENT_HEADER_BYTES, (record, offset) => {
            if (record.kind === 'batch') lastWriteOffset = offset;
            if (record.kind === 'base') {
              const { base } = record;
              segment ??= { number, path, file, isDurable: false, base, sizeBytes: 0, appendedMs };
              this.#beginSegment(segment);
              return true;
            }
            fault =
              segment === undefined
                ? 'no base record'
                : this.#replayRecord(record, segment, offset);
            return fault === undefined;
          });
    if (fault !== undefined) throw logDamaged(path, goodBytes, fault);
    if (goodBytes < sizeBytes) await requireTornWrite({ path, file }, goodBytes, isLast);
    if (segment === undefined) {
      // The process crashed while creating this segment, so nothing in it was ever relied on.
      await file.close();
      await rm(path);
      return;
    }
    if (goodBytes < sizeBytes) await file.truncate(goodBytes);
    // The last write's fsync may have failed or never run, and from here on it counts as durable.
    if (isLast) await rewriteTail(file, lastWriteOffset);
    segment.sizeBytes = goodBytes;
  }

  #beginSegment(segment: Segment): void {
    const { index, term } = segment.base;
    if (this.#segments.length === 0 || this.#terms.termAt(index) !== term) {
      // The segment's base (the entry before its first) is not in the log read so far. It is either
      // the first segment or follows a reset, which makes earlier segments obsolete.
      this.#terms = new LogTerms(segment.base);
      this.#replaced.push(...this.#segments);
      this.#segments = [];
      this.#sparseIndex.clear();
    }
    this.#segments.push(segment);
    // The next entry is in a new file, so the sparse index needs a point (file and offset) for it.
    this.#sparseIndex.breakRun();
  }

  /** Replays a record. Returns a description of the problem if it is invalid. */
  #replayRecord(record: LogRecord, segment: Segment, offset: number): string | undefined {
    if (record.kind === 'hard-state') {
      this.#hardState = record.hardState;
      // A segment's first write ends with the hard state, so that write is complete, and earlier
      // segments are no longer needed for the term and vote. `readSegment` fsyncs the last segment.
      segment.isDurable = true;
    }
    if (record.kind !== 'entries') return undefined;
    // A record holds a "run": consecutive entries of one term.
    const { first, count, term } = record.run;
    if (first > this.#terms.lastIndex + 1 || first <= this.#terms.base.index) {
      return `unexpected entry ${first} after ${this.#terms.lastIndex}`;
    }
    if (first <= this.#terms.lastIndex) {
      this.#terms.truncate(first - 1);
      this.#sparseIndex.truncateFrom(first);
    }
    for (let i = 0; i < count; i += 1) this.#terms.push(term);
    this.#sparseIndex.add(first, count, segment, offset);
    return undefined;
  }
}
