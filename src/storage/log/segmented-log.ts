import { type FileHandle, rm } from 'node:fs/promises';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { LogTerms } from '../../base/model/log-terms.ts';
import type { Position } from '../../base/model/position.ts';
import { makeDirectory, writeAll } from '../../base/util/files.ts';
import { undoOnError } from '../../base/util/undo-on-error.ts';
import type { Entry } from '../../etcd/wire/types.ts';
import type { Expiry } from '../data-dir/running-time.ts';
import { type DiskShare, measureDiskShare, UNMEASURED } from './disk-share.ts';
import { EntryCache } from './entry-cache.ts';
import { MAX_RUN_BYTES, runAt } from './entry-run.ts';
import type { HardState } from './records.ts';
import * as records from './records.ts';
import { type LogContents, recoverLog } from './recover.ts';
import { createSegmentFile, type LogObserver, type Segment, segmentPath } from './segment.ts';
import { scanSegment } from './segment-scan.ts';
import { endOfRead, type IndexPoint, type SparseIndex } from './sparse-index.ts';
import { WriteBuffer } from './write-buffer.ts';

/*
 * The durable local log of entries received from the source, similar to etcd's WAL. It treats
 * entries as opaque. They are stored in "runs" (consecutive entries from one term), and found
 * through a sparse index of file offsets. Read this file first, then records.ts.
 */

const SEGMENT_BYTES = 64 * 1024 * 1024;
/** Only whole segments are trimmed, so they are smaller on a disk that has room for fewer. */
const SEGMENTS_PER_DISK = 8;
const MIN_SEGMENT_BYTES = 4_096;
/**
 * Size of the cache of recent entries. Older ones that the destination needs are read from disk,
 * which is cheap.
 */
const CACHE_BYTES = 8 * 1024 * 1024;
const MAX_READ_BYTES = 1024 * 1024;
/** A new commit index is written on its own if no other write occurs for this long. */
const COMMIT_IDLE_MS = 1_000;
/** For a log without a history. */
const RETENTION_MS = 24 * 3_600_000;
/** Only whole segments expire, so each covers at most this share of the retention. */
const SEGMENT_OF_RETENTION = 1 / 2;

export interface LogRetention {
  /** How long entries that are no longer needed may stay. They may hold secrets that were deleted since. */
  readonly retentionMs?: number | undefined;
  /** Without it, the wall clock decides. */
  readonly expiry?: Expiry | undefined;
}

interface SegmentedLogOptions extends LogRetention {
  readonly dir: string;
  readonly clusterId: bigint;
  readonly segmentBytes?: number;
  readonly cacheBytes?: number;
  /** Called with the duration of each fsync. */
  readonly onFsync?: (seconds: number) => void;
}

/**
 * The raft log, stored in append-only segments; see records.ts for the format. Writes are ordered
 * and only one is in flight at a time. Everything appended in the meantime shares the next write,
 * with one fsync for all waiting callers.
 */
export class SegmentedLog {
  observer: LogObserver | undefined;
  readonly #options: SegmentedLogOptions;
  readonly #cache: EntryCache;
  readonly #buffer = new WriteBuffer();
  #segments: Segment[];
  readonly #sparseIndex: SparseIndex;
  #terms: LogTerms;
  #hardState: HardState;
  /** The last commit index written. */
  #writtenCommit: number;
  #commitTimer: NodeJS.Timeout | undefined;
  #needsWrite = false;
  #durableIndex: number;
  /**
   * Lowest index that the log was truncated to during the in-flight write. That write does not make
   * entries above it durable.
   */
  #truncatedTo = Number.POSITIVE_INFINITY;
  #writing: Promise<void> | undefined;
  #failure: SyncerError | undefined;
  #disk = UNMEASURED;
  /** The number of the segment that `endSegment` was last called for. */
  #endedSegment = 0;

  private constructor(options: SegmentedLogOptions, contents: LogContents) {
    this.#options = options;
    this.#cache = new EntryCache(options.cacheBytes ?? CACHE_BYTES);
    this.#segments = contents.segments;
    this.#sparseIndex = contents.sparseIndex;
    // Give the next appended entry a point of its own.
    this.#sparseIndex.breakRun();
    this.#terms = contents.terms;
    this.#hardState = contents.hardState;
    this.#writtenCommit = contents.hardState.commit;
    this.#durableIndex = contents.terms.lastIndex;
  }

  /**
   * Opens or creates the log in `dir` (mode 0700, files 0600), and repairs a torn write at its
   * tail. Throws LOG_DAMAGED with the file and offset, LOG_FORMAT, LOG_WRITE or
   * SOURCE_CLUSTER_MISMATCH.
   */
  static async open(options: SegmentedLogOptions): Promise<SegmentedLog> {
    try {
      await makeDirectory(options.dir);
      const contents = await recoverLog(options.dir, options.clusterId);
      const log = new SegmentedLog(options, contents);
      if (log.#segments.length === 0) log.#startSegment({ index: 0, term: 0 }, 1);
      if (contents.replaced.length > 0) {
        await undoOnError(
          () => log.#finishReset(contents.replaced),
          () => log.close(),
        );
      }
      return log;
    } catch (error) {
      throw error instanceof SyncerError ? error : writeError(error);
    }
  }

  /** The entry before the first one in the log (index 0, term 0 in a new log). */
  get base(): Position {
    return this.#terms.base;
  }

  get lastIndex(): number {
    return this.#terms.lastIndex;
  }

  get lastTerm(): number {
    return this.#terms.lastTerm;
  }

  /** Last index that survives a crash. */
  get durableIndex(): number {
    return this.#durableIndex;
  }

  get hardState(): HardState {
    return this.#hardState;
  }

  /** The terms of the entries in the log. The caller must not modify this. */
  get terms(): LogTerms {
    return this.#terms;
  }

  /** Total size of all segments, including bytes not yet written. */
  get sizeBytes(): number {
    let bytes = this.#buffer.bytes;
    for (const segment of this.#segments) bytes += segment.sizeBytes;
    return bytes;
  }

  /** The segments that are on disk, oldest first. */
  get durableSegments(): readonly Segment[] {
    return this.#segments.filter(segment => segment.isDurable || segment !== this.#current);
  }

  /** Makes the next write begin a new segment, even though the current one has room. */
  endSegment(): void {
    this.#endedSegment = this.#current.number;
  }

  /** The result of the last `fitToDisk`. The caller enforces the limit. */
  get disk(): DiskShare {
    return this.#disk;
  }

  /** Throws LOG_WRITE. */
  async measureDisk(): Promise<DiskShare> {
    try {
      return await measureDiskShare(this.#options.dir, this.sizeBytes - this.unwrittenBytes);
    } catch (error) {
      throw writeError(error);
    }
  }

  /** Updates `disk`, and with it the size of the segments. Throws LOG_WRITE. */
  async fitToDisk(): Promise<void> {
    this.#disk = await this.measureDisk();
  }

  /** Bytes in memory that are not on disk yet. */
  get unwrittenBytes(): number {
    return this.#buffer.unwritten;
  }

  /** Returns the term of an index in base.index..lastIndex, or undefined outside that range. */
  termAt(index: number): number | undefined {
    return this.#terms.termAt(index);
  }

  /**
   * Returns the size of the entries after `index`. It is exact where the sparse index has a point,
   * and interpolated in between.
   */
  bytesAfter(index: number): number {
    if (index >= this.lastIndex) return 0;
    const points = this.#sparseIndex.list;
    const at = Math.max(
      0,
      points.findLastIndex(point => point.index <= index + 1),
    );
    const point = points[at];
    if (point === undefined) return 0;
    const next = points[at + 1];
    const bytesFromPoint = this.#bytesFrom(point);
    const bytesFromNext = next === undefined ? 0 : this.#bytesFrom(next);
    const entries = (next?.index ?? this.lastIndex + 1) - point.index;
    const fraction = Math.max(0, index + 1 - point.index) / entries;
    return Math.round(bytesFromPoint - fraction * (bytesFromPoint - bytesFromNext));
  }

  /** Returns the size of the log from a point to its end. */
  #bytesFrom({ segment, offset }: IndexPoint): number {
    let bytes = this.#buffer.bytes - offset;
    for (const each of this.#segments) if (each.number >= segment.number) bytes += each.sizeBytes;
    return bytes;
  }

  /**
   * Appends a copy of consecutive entries. If entries[0].index <= lastIndex, the log is first
   * truncated from that index. Throws LOG_WRITE after a failed write.
   */
  append(entries: readonly Entry[]): void {
    this.#assertUsable();
    const first = entries[0];
    if (first === undefined) return;
    if (first.index > this.lastIndex + 1 || first.index <= this.base.index) {
      throw new SyncerError(
        'INTERNAL',
        `cannot append entry ${first.index} to a log that spans ${this.base.index}..${this.lastIndex}`,
      );
    }
    const nowMs = Date.now();
    if (this.#isFromEarlierPeriod(nowMs)) this.endSegment();
    this.#beginWrite();
    this.#current.appendedMs = nowMs;
    if (first.index <= this.lastIndex) this.#truncateFrom(first.index);
    for (let from = 0; from < entries.length;) from = this.#putRun(entries, from);
    this.#needsWrite = true;
  }

  /**
   * A new term or vote is written by the next `sync`. A new commit index alone is included in the
   * next write, or written on its own if there is none within a second.
   */
  setHardState(hardState: HardState): void {
    this.#assertUsable();
    const { term, vote } = this.#hardState;
    if (hardState.term !== term || hardState.vote !== vote) this.#needsWrite = true;
    this.#hardState = hardState;
    if (hardState.commit > this.#writtenCommit) this.#writeCommitWhenIdle();
    this.observer?.onCommit(hardState.commit);
  }

  /**
   * Writes the commit index unless another write includes it soon. It must survive even a killed
   * process, because a promotion may only apply entries that were known to be committed when the
   * source died.
   */
  #writeCommitWhenIdle(): void {
    this.#commitTimer ??= setTimeout(() => {
      this.#commitTimer = undefined;
      if (this.#failure !== undefined) return;
      if (this.#writing !== undefined) {
        this.#writeCommitWhenIdle();
        return;
      }
      this.#needsWrite = true;
      // After a failure the log rejects all writes, so the next caller gets the error.
      this.sync().catch(() => undefined);
    }, COMMIT_IDLE_MS).unref();
  }

  /**
   * Makes everything appended so far durable, and resolves with the durable index. Throws
   * LOG_WRITE, for example if the disk is full, after which the log rejects all writes.
   */
  async sync(): Promise<number> {
    // The in-flight write may predate the caller's append. Wait for it, then write whatever
    // remains.
    while (this.#writing !== undefined) await this.#writing;
    this.#assertUsable();
    if (!this.#needsWrite) return this.#durableIndex;
    const writing = this.#write();
    this.#writing = writing;
    try {
      await writing;
    } finally {
      this.#writing = undefined;
    }
    return this.#durableIndex;
  }

  /**
   * Returns entries from `from` up to `to` inclusive: at least one, and at most about `maxBytes`.
   * Recent entries come from the cache. Throws LOG_DAMAGED.
   */
  async read(from: number, to: number, maxBytes: number): Promise<Entry[]> {
    const last = Math.min(to, this.lastIndex);
    if (from <= this.base.index || from > last) {
      throw new SyncerError(
        'INTERNAL',
        `cannot read entries ${from}..${to} from a log that spans ${this.base.index}..${this.lastIndex}`,
      );
    }
    const cached = this.#cache.read(from, last, maxBytes);
    if (cached !== undefined) return cached;
    // Cached entries may not be on disk yet. Stop before them; the next read gets them from the
    // cache.
    const firstCached = this.#cache.firstIndex ?? last + 1;
    return await this.#readFromDisk(from, Math.min(last, firstCached - 1), maxBytes);
  }

  /**
   * Removes whole segments that hold nothing after `index`. `base` moves to a segment boundary at
   * or below `index`.
   *
   * @param keepBytes how much of the end of the log to keep in any case, unless it has expired
   */
  async trim(index: number, keepBytes = 0): Promise<void> {
    // This comes first, because a full disk has no room for a new segment.
    await this.#dropSegments(index, keepBytes);
    if (index < this.lastIndex || keepBytes > 0) return;
    await this.#rotateFullSegment();
    await this.#dropSegments(index, 0);
  }

  async #dropSegments(index: number, keepBytes: number): Promise<void> {
    const retentionMs = this.#retentionMs;
    const cutoffMs = this.#options.expiry?.cutoffMs(retentionMs) ?? Date.now() - retentionMs;
    let keptBytes = 0;
    // The first segment kept must be durable, because until then the older ones hold the only copy
    // of the term and vote. Its base entry must also still be in the log: if a leader overwrote
    // that entry, the segment holds replacements that precede its own base.
    const keep = this.#segments.findLastIndex(({ isDurable, base, sizeBytes }, at) => {
      keptBytes += sizeBytes;
      const canBeFirst = isDurable && this.#terms.termAt(base.index) === base.term;
      if (!canBeFirst || base.index > index) return false;
      return keptBytes >= keepBytes || this.#hasExpiredBefore(at, cutoffMs);
    });
    if (keep <= 0) return;
    const dropped = this.#segments.splice(0, keep);
    this.#terms.trim((this.#segments[0] as Segment).base.index);
    this.#sparseIndex.dropSegments(dropped);
    await removeSegments(dropped, this.observer);
  }

  /**
   * True if the segments before this one have expired. They never do while they have the last
   * committed request, by which a restored source is recognized. A term's first entry is no request.
   */
  #hasExpiredBefore(at: number, cutoffMs: number): boolean {
    const [previous, segment] = [this.#segments[at - 1], this.#segments[at] as Segment];
    if (previous === undefined || previous.appendedMs > cutoffMs) return false;
    for (let index = this.#hardState.commit; index > segment.base.index; index -= 1)
      if (this.termAt(index) === this.termAt(index - 1)) return true;
    return false;
  }

  /** The periods are fixed, so that a restart does not begin the current segment's time again. */
  #isFromEarlierPeriod(nowMs: number): boolean {
    const { base, appendedMs } = this.#current;
    const periodOf = (ms: number): number =>
      Math.floor(ms / (SEGMENT_OF_RETENTION * this.#retentionMs));
    return this.lastIndex > base.index && periodOf(appendedMs) < periodOf(nowMs);
  }

  get #retentionMs(): number {
    return this.#options.retentionMs ?? RETENTION_MS;
  }

  /**
   * Starts a new segment so that the full one can be trimmed. A log at its size limit receives no
   * append that would do so.
   */
  async #rotateFullSegment(): Promise<void> {
    const { number, sizeBytes } = this.#current;
    const isFull = sizeBytes >= this.#segmentBytes;
    if (!isFull || this.#buffer.bytes > 0 || this.#failure !== undefined) return;
    this.#startSegment({ index: this.lastIndex, term: this.lastTerm }, number + 1);
    await this.sync();
  }

  /**
   * Discards all entries and restarts the log after `base`, the position of a snapshot or of the
   * destination's checkpoint.
   */
  async reset(base: Position): Promise<void> {
    await this.sync();
    this.observer?.onReset(base);
    const dropped = this.#segments;
    this.#segments = [];
    this.#sparseIndex.clear();
    this.#cache.clear();
    this.#terms = new LogTerms(base);
    this.#durableIndex = base.index;
    this.#hardState = {
      ...this.#hardState,
      term: Math.max(this.#hardState.term, base.term),
      commit: Math.max(this.#hardState.commit, base.index),
    };
    this.#startSegment(base, (dropped.at(-1)?.number ?? 0) + 1);
    await this.#finishReset(dropped);
  }

  /**
   * Makes the new segment durable, with the term and vote, before removing the old ones. Recovery
   * trusts the last base record.
   */
  async #finishReset(dropped: readonly Segment[]): Promise<void> {
    this.#needsWrite = true;
    await undoOnError(
      () => this.sync(),
      () => closeSegments(dropped),
    );
    await removeSegments(dropped, this.observer);
  }

  /** Writes what remains, followed by a marker of a clean shutdown. */
  async close(): Promise<void> {
    try {
      if (this.#failure === undefined) {
        await this.sync();
        // One more batch record tells recovery that everything before it was durable.
        this.#needsWrite = true;
        await this.sync();
        this.#failure = new SyncerError('INTERNAL', 'the log is closed');
      }
    } finally {
      this.observer?.onClose();
      await this.observer?.idle();
      await closeSegments(this.#segments);
    }
  }

  /** Buffers the run that starts at `from`, and returns the start of the next run. */
  #putRun(entries: readonly Entry[], from: number): number {
    const segment = this.#current;
    const offset = segment.sizeBytes + this.#buffer.bytes;
    const { to, bytes } = runAt(entries, from);
    const { buffer, at } = this.#buffer.reserve(records.RECORD_HEADER_BYTES + bytes);
    const run = records.putEntries(buffer, at, entries, from, to);
    for (let i = 0; i < run.count; i += 1) this.#terms.push(run.term);
    this.#sparseIndex.add(run.first, run.count, segment, offset);
    this.#cache.push(run);
    return to;
  }

  #truncateFrom(index: number): void {
    this.#terms.truncate(index - 1);
    this.#cache.truncateFrom(index);
    this.#sparseIndex.truncateFrom(index);
    this.#truncatedTo = Math.min(this.#truncatedTo, index - 1);
    this.#durableIndex = Math.min(this.#durableIndex, index - 1);
  }

  get #segmentBytes(): number {
    const fitting = Math.max(MIN_SEGMENT_BYTES, this.#disk.limitBytes / SEGMENTS_PER_DISK);
    return Math.min(this.#options.segmentBytes ?? SEGMENT_BYTES, fitting);
  }

  get #current(): Segment {
    return this.#segments.at(-1) as Segment;
  }

  /**
   * Begins the next write with a new segment if the current one is full. Otherwise begins it with a
   * batch record, which lets recovery tell corruption from a torn write.
   */
  #beginWrite(): void {
    if (this.#buffer.bytes > 0) return;
    const { number, sizeBytes } = this.#current;
    if (sizeBytes >= this.#segmentBytes || number === this.#endedSegment) {
      this.#startSegment({ index: this.lastIndex, term: this.lastTerm }, number + 1);
      return;
    }
    // Writes are sequential, so everything before this record is durable by the time it is written.
    const { buffer, at } = this.#buffer.reserve(records.BATCH_RECORD_BYTES);
    records.putBatch(buffer, at, sizeBytes);
  }

  #startSegment(base: Position, number: number): void {
    const path = segmentPath(this.#options.dir, number);
    const empty = { file: undefined, isDurable: false, sizeBytes: 0, appendedMs: Date.now() };
    this.#segments.push({ number, path, base, ...empty });
    this.#sparseIndex.breakRun();
    const header = records.segmentHeader(this.#options.clusterId);
    const reserved = this.#buffer.reserve(header.length + records.BASE_RECORD_BYTES);
    header.copy(reserved.buffer, reserved.at);
    records.putBase(reserved.buffer, reserved.at + header.length, base);
    this.#needsWrite = true;
  }

  async #write(): Promise<void> {
    try {
      this.#beginWrite();
      const hardState = this.#buffer.reserve(records.HARD_STATE_RECORD_BYTES);
      records.putHardState(hardState.buffer, hardState.at, this.#hardState);
      this.#needsWrite = false;
      this.#writtenCommit = this.#hardState.commit;
      clearTimeout(this.#commitTimer);
      this.#commitTimer = undefined;
      this.#truncatedTo = Number.POSITIVE_INFINITY;
      const last = this.lastIndex;
      const segment = this.#current;
      const buffers = this.#buffer.take();
      const offset = segment.sizeBytes;
      for (const buffer of buffers) segment.sizeBytes += buffer.length;
      segment.file ??= await createSegmentFile(segment.path);
      const { file } = segment;
      // The page cache keeps showing a write that the disk has refused, so recovery would find it.
      await undoOnError(
        () => this.#store(file, buffers, offset),
        () => file.truncate(offset),
      );
      this.#buffer.markWritten();
      if (!segment.isDurable) this.observer?.onSegment(segment);
      segment.isDurable = true;
      this.#durableIndex = Math.max(this.#durableIndex, Math.min(last, this.#truncatedTo));
      this.#cache.evict(this.#durableIndex);
    } catch (error) {
      this.#failure = writeError(error);
      throw this.#failure;
    }
  }

  async #store(file: FileHandle, buffers: readonly Buffer[], offset: number): Promise<void> {
    await writeAll(file, buffers, offset);
    const started = performance.now();
    await file.datasync();
    this.#options.onFsync?.((performance.now() - started) / 1000);
  }

  async #readFromDisk(from: number, to: number, maxBytes: number): Promise<Entry[]> {
    const entries: Entry[] = [];
    let bytes = 0;
    // `trim` may replace the list during the read.
    const points = this.#sparseIndex.list;
    let at = points.findLastIndex(point => point.index <= from);
    while (at >= 0 && at < points.length && entries.length < to - from + 1) {
      const { segment, offset, index } = points[at] as IndexPoint;
      const wantedBytes = Math.min(MAX_READ_BYTES, maxBytes - bytes);
      at = endOfRead(points, at, to, wantedBytes);
      const endPoint = points[at];
      const end = Math.min(to, (endPoint?.index ?? this.lastIndex + 1) - 1);
      const chunkBytes = endPoint?.isContiguous
        ? endPoint.offset - offset
        : wantedBytes + MAX_RUN_BYTES;
      let next = index;
      if (segment.file === undefined) break;
      try {
        await scanSegment(
          segment.file,
          segment.sizeBytes,
          offset,
          record => {
            if (record.kind !== 'entries') return true;
            if (record.run.first !== next || next > end) return false;
            next = Math.min(record.run.last, end) + 1;
            bytes += record.run.read(from, end, maxBytes - bytes, entries);
            return next <= end && bytes < maxBytes;
          },
          chunkBytes,
        );
      } catch (error) {
        const text = `could not read ${segment.path}: ${errorText(error)}`;
        throw new SyncerError('LOG_DAMAGED', text, { file: segment.path }, { cause: error });
      }
      if (next <= end && bytes < maxBytes) {
        throw new SyncerError('LOG_DAMAGED', `${segment.path} no longer holds entry ${next}`, {
          file: segment.path,
        });
      }
      if (bytes >= maxBytes) break;
    }
    return entries;
  }

  #assertUsable(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }
}

/**
 * Removes segments, newest first. A crash then leaves an earlier version of the log, and recovery
 * detects the gap after it. Removing the oldest first could leave a segment whose entries replace
 * some before its own base.
 */
async function removeSegments(segments: readonly Segment[], observer?: LogObserver): Promise<void> {
  if (observer !== undefined) await observer.idle();
  try {
    await closeSegments(segments);
    for (const segment of [...segments].reverse()) {
      await rm(segment.path, { force: true });
    }
  } catch (error) {
    throw writeError(error);
  }
}

async function closeSegments(segments: readonly Segment[]): Promise<void> {
  await Promise.all(segments.map(segment => segment.file?.close()));
}

function writeError(error: unknown): SyncerError {
  return new SyncerError(
    'LOG_WRITE',
    `could not write the raft log: ${errorText(error)}`,
    {},
    { cause: error },
  );
}
