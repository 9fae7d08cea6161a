import { mkdir, rm } from 'node:fs/promises';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { LogTerms } from '../../base/model/log-terms.ts';
import type { Position } from '../../base/model/position.ts';
import { writeAll } from '../../base/util/files.ts';
import type { Entry } from '../../etcd/wire/types.ts';
import { EntryCache } from './entry-cache.ts';
import type { EntryMarks, Mark } from './entry-marks.ts';
import { MAX_RUN_BYTES, runAt } from './entry-run.ts';
import type { HardState } from './records.ts';
import * as records from './records.ts';
import { type LogContents, recoverLog } from './recover.ts';
import { createSegmentFile, type Segment, segmentPath } from './segment.ts';
import { scanSegment } from './segment-scan.ts';
import { WriteBuffer } from './write-buffer.ts';

/*
 * Steps that were received, durable on our disk. Read this file, then records.ts. It does not know what an entry means.
 */

const SEGMENT_BYTES = 64 * 1024 * 1024;
/**
 * Bytes of the newest entries kept in memory. Older ones that the destination needs are read from disk, which costs
 * little.
 */
const CACHE_BYTES = 8 * 1024 * 1024;
const MAX_READ_BYTES = 1024 * 1024;
/** Without another write for so long, a commit index is written alone. */
const COMMIT_IDLE_MS = 1_000;

interface SegmentedLogOptions {
  readonly dir: string;
  readonly clusterId: bigint;
  readonly segmentBytes?: number;
  readonly cacheBytes?: number;
  /** Told how long each fsync took, in seconds. */
  readonly onFsync?: (seconds: number) => void;
}

/**
 * The raft log in append-only segments; see records.ts for the format. All writes are ordered, one is under way at a time, and
 * what is appended meanwhile shares the next one, with one fsync for all callers that wait.
 */
export class SegmentedLog {
  readonly #options: SegmentedLogOptions;
  readonly #cache: EntryCache;
  readonly #buffer = new WriteBuffer();
  #segments: Segment[];
  readonly #marks: EntryMarks;
  #terms: LogTerms;
  #hardState: HardState;
  /** Commit index that was written last. */
  #writtenCommit: number;
  #commitTimer: NodeJS.Timeout | undefined;
  #needsWrite = false;
  #durableIndex: number;
  /** Lowest index that the log was truncated to during the current write: entries above it do not become durable. */
  #truncatedTo = Number.POSITIVE_INFINITY;
  #writing: Promise<void> | undefined;
  #failure: SyncerError | undefined;

  private constructor(options: SegmentedLogOptions, contents: LogContents) {
    this.#options = options;
    this.#cache = new EntryCache(options.cacheBytes ?? CACHE_BYTES);
    this.#segments = contents.segments;
    this.#marks = contents.marks;
    this.#marks.breakRun();
    this.#terms = contents.terms;
    this.#hardState = contents.hardState;
    this.#writtenCommit = contents.hardState.commit;
    this.#durableIndex = contents.terms.lastIndex;
  }

  /**
   * Opens or creates the log in `dir` (mode 0700, files 0600). A tail that a crash cut off is repaired.
   * Errors: LOG_DAMAGED with file and offset, LOG_FORMAT, LOG_WRITE, SOURCE_CLUSTER_MISMATCH.
   */
  static async open(options: SegmentedLogOptions): Promise<SegmentedLog> {
    try {
      await mkdir(options.dir, { recursive: true, mode: 0o700 });
      const contents = await recoverLog(options.dir, options.clusterId);
      const log = new SegmentedLog(options, contents);
      if (log.#segments.length === 0) log.#startSegment({ index: 0, term: 0 }, 1);
      if (contents.replaced.length > 0) await log.#endReset(contents.replaced);
      return log;
    } catch (error) {
      throw error instanceof SyncerError ? error : writeError(error);
    }
  }

  /** The entry before the first one held (index 0, term 0 on a new log). */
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

  /** Terms of what is held; the caller must not change it. */
  get terms(): LogTerms {
    return this.#terms;
  }

  /** Bytes of all segments, on disk and about to be written. */
  get sizeBytes(): number {
    let bytes = this.#buffer.bytes;
    for (const segment of this.#segments) bytes += segment.sizeBytes;
    return bytes;
  }

  /** Bytes in memory that are not on disk yet. */
  get unwrittenBytes(): number {
    return this.#buffer.unwritten;
  }

  /** Term of base.index..lastIndex, undefined outside. */
  termAt(index: number): number | undefined {
    return this.#terms.termAt(index);
  }

  /** Bytes that the entries after `index` take in the log: exact at each mark, interpolated in between. */
  bytesAfter(index: number): number {
    if (index >= this.lastIndex) return 0;
    const marks = this.#marks.list;
    const at = Math.max(
      0,
      marks.findLastIndex(mark => mark.index <= index + 1),
    );
    const mark = marks[at];
    if (mark === undefined) return 0;
    const next = marks[at + 1];
    const begin = this.#bytesBehind(mark);
    const end = next === undefined ? 0 : this.#bytesBehind(next);
    const entries = (next?.index ?? this.lastIndex + 1) - mark.index;
    const share = Math.max(0, index + 1 - mark.index) / entries;
    return Math.round(begin - share * (begin - end));
  }

  #bytesBehind({ segment, offset }: Mark): number {
    let bytes = this.#buffer.bytes - offset;
    for (const each of this.#segments) if (each.number >= segment.number) bytes += each.sizeBytes;
    return bytes;
  }

  /**
   * Appends consecutive entries; entries[0].index <= lastIndex truncates from there first. The bytes are copied.
   * Errors: LOG_WRITE.
   */
  append(entries: readonly Entry[]): void {
    this.#assertUsable();
    const first = entries[0];
    if (first === undefined) return;
    if (first.index > this.lastIndex + 1 || first.index <= this.base.index) {
      throw new SyncerError(
        'INTERNAL',
        `append of ${first.index} to a log of ${this.base.index}..${this.lastIndex}`,
      );
    }
    this.#beginWrite();
    if (first.index <= this.lastIndex) this.#truncateFrom(first.index);
    for (let from = 0; from < entries.length; ) from = this.#putRun(entries, from);
    this.#needsWrite = true;
  }

  /**
   * A change of term or vote makes the next `sync` write; a commit index alone rides along with the next write, and is
   * written by itself when none comes for a second.
   */
  setHardState(hardState: HardState): void {
    this.#assertUsable();
    const { term, vote } = this.#hardState;
    if (hardState.term !== term || hardState.vote !== vote) this.#needsWrite = true;
    this.#hardState = hardState;
    if (hardState.commit > this.#writtenCommit) this.#writeCommitWhenIdle();
  }

  /**
   * Writes the commit index when no other write, which would carry it, comes soon. A promotion may apply only entries
   * known to be committed when the source died, also after this process was killed.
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
      // After a failure the log takes no more writes: the next caller gets the error.
      this.sync().catch(() => undefined);
    }, COMMIT_IDLE_MS).unref();
  }

  /** Resolves with the durable index. Errors: LOG_WRITE (disk full ...), after which the log takes no more. */
  async sync(): Promise<number> {
    // The write under way may have begun before our caller's: wait for it, then look what is left.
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
   * Entries from `from` up to `to` inclusive, at least one, about maxBytes at most. Recent ones come from memory.
   * Errors: LOG_DAMAGED.
   */
  async read(from: number, to: number, maxBytes: number): Promise<Entry[]> {
    const last = Math.min(to, this.lastIndex);
    if (from <= this.base.index || from > last) {
      throw new SyncerError(
        'INTERNAL',
        `read of ${from}..${to} from a log of ${this.base.index}..${this.lastIndex}`,
      );
    }
    const cached = this.#cache.read(from, last, maxBytes);
    if (cached !== undefined) return cached;
    // Cached entries may not be on disk yet: stop before them, and the next read takes them from the cache.
    const firstCached = this.#cache.firstIndex ?? last + 1;
    return await this.#readFromDisk(from, Math.min(last, firstCached - 1), maxBytes);
  }

  /** Frees whole segments behind `index`; `base` moves to a segment border at or below it. */
  async trim(index: number): Promise<void> {
    if (index >= this.lastIndex) await this.#leaveFullSegment();
    // Term and vote are in the newest segment. Until that is on disk, the older ones hold the only copy. Nor can the
    // log begin with a segment before whose base a leader has replaced entries: these are in it, too.
    const keep = this.#segments.findLastIndex(
      ({ isDurable, base }) =>
        isDurable && base.index <= index && this.#terms.termAt(base.index) === base.term,
    );
    if (keep <= 0) return;
    const dropped = this.#segments.splice(0, keep);
    this.#terms.trim((this.#segments[0] as Segment).base.index);
    this.#marks.dropSegments(dropped);
    await removeSegments(dropped);
  }

  /**
   * Starts a new segment, so that the full one can be freed: a log at its size limit gets no append that would start
   * one.
   */
  async #leaveFullSegment(): Promise<void> {
    const { number, sizeBytes } = this.#current;
    const isFull = sizeBytes >= (this.#options.segmentBytes ?? SEGMENT_BYTES);
    if (!isFull || this.#buffer.bytes > 0 || this.#failure !== undefined) return;
    this.#startSegment({ index: this.lastIndex, term: this.lastTerm }, number + 1);
    await this.sync();
  }

  /** Drops everything and starts behind a snapshot or checkpoint. */
  async reset(base: Position): Promise<void> {
    await this.sync();
    const dropped = this.#segments;
    this.#segments = [];
    this.#marks.clear();
    this.#cache.clear();
    this.#terms = new LogTerms(base);
    this.#durableIndex = base.index;
    this.#hardState = {
      ...this.#hardState,
      term: Math.max(this.#hardState.term, base.term),
      commit: Math.max(this.#hardState.commit, base.index),
    };
    this.#startSegment(base, (dropped.at(-1)?.number ?? 0) + 1);
    await this.#endReset(dropped);
  }

  /** The new segment is durable, with term and vote, before the old ones go: recovery believes the last base record. */
  async #endReset(dropped: readonly Segment[]): Promise<void> {
    this.#needsWrite = true;
    await this.sync();
    await removeSegments(dropped);
  }

  /** Writes what is left, and the mark of a clean end. */
  async close(): Promise<void> {
    if (this.#failure === undefined) {
      await this.sync();
      // One more batch record tells recovery that everything before it was durable.
      this.#needsWrite = true;
      await this.sync();
      this.#failure = new SyncerError('INTERNAL', 'the log is closed');
    }
    for (const segment of this.#segments) await segment.file?.close();
  }

  /** Puts the run that begins at `from`; returns where the next one does. */
  #putRun(entries: readonly Entry[], from: number): number {
    const segment = this.#current;
    const offset = segment.sizeBytes + this.#buffer.bytes;
    const { to, bytes } = runAt(entries, from);
    const { buffer, at } = this.#buffer.room(records.RECORD_HEADER_BYTES + bytes);
    const run = records.putEntries(buffer, at, entries, from, to);
    for (let i = 0; i < run.count; i += 1) this.#terms.push(run.term);
    this.#marks.add(run.first, run.count, segment, offset);
    this.#cache.push(run);
    return to;
  }

  #truncateFrom(index: number): void {
    this.#terms.truncate(index - 1);
    this.#cache.truncateFrom(index);
    this.#marks.truncateFrom(index);
    this.#truncatedTo = Math.min(this.#truncatedTo, index - 1);
    this.#durableIndex = Math.min(this.#durableIndex, index - 1);
  }

  get #current(): Segment {
    return this.#segments.at(-1) as Segment;
  }

  /** Starts what the next write will hold: a new segment when the current one is full, or a batch record. */
  #beginWrite(): void {
    if (this.#buffer.bytes > 0) return;
    const { number, sizeBytes } = this.#current;
    if (sizeBytes >= (this.#options.segmentBytes ?? SEGMENT_BYTES)) {
      this.#startSegment({ index: this.lastIndex, term: this.lastTerm }, number + 1);
      return;
    }
    // By the time this is written, everything before it is durable: writes go one after the other.
    const { buffer, at } = this.#buffer.room(records.BATCH_RECORD_BYTES);
    records.putBatch(buffer, at, sizeBytes);
  }

  #startSegment(base: Position, number: number): void {
    const path = segmentPath(this.#options.dir, number);
    this.#segments.push({ number, path, file: undefined, isDurable: false, base, sizeBytes: 0 });
    this.#marks.breakRun();
    const header = records.segmentHeader(this.#options.clusterId);
    const room = this.#buffer.room(header.length + records.BASE_RECORD_BYTES);
    header.copy(room.buffer, room.at);
    records.putBase(room.buffer, room.at + header.length, base);
    this.#needsWrite = true;
  }

  async #write(): Promise<void> {
    try {
      this.#beginWrite();
      const hardState = this.#buffer.room(records.HARD_STATE_RECORD_BYTES);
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
      await writeAll(segment.file, buffers, offset);
      const started = performance.now();
      await segment.file.datasync();
      this.#options.onFsync?.((performance.now() - started) / 1000);
      this.#buffer.written();
      segment.isDurable = true;
      this.#durableIndex = Math.max(this.#durableIndex, Math.min(last, this.#truncatedTo));
      this.#cache.evict(this.#durableIndex);
    } catch (error) {
      this.#failure = writeError(error);
      throw this.#failure;
    }
  }

  async #readFromDisk(from: number, to: number, maxBytes: number): Promise<Entry[]> {
    const entries: Entry[] = [];
    let bytes = 0;
    // `trim` may put another list in place while we wait for the disk.
    const marks = this.#marks.list;
    let at = marks.findLastIndex(mark => mark.index <= from);
    for (; at >= 0 && at < marks.length && entries.length < to - from + 1; at += 1) {
      const { segment, offset, index } = marks[at] as Mark;
      const end = Math.min(to, (marks[at + 1]?.index ?? this.lastIndex + 1) - 1);
      let next = index;
      if (segment.file === undefined) break;
      try {
        await scanSegment(
          segment.file,
          offset,
          record => {
            if (record.kind !== 'entries') return true;
            if (record.run.first !== next || next > end) return false;
            next = Math.min(record.run.last, end) + 1;
            bytes += record.run.read(from, end, maxBytes - bytes, entries);
            return next <= end && bytes < maxBytes;
          },
          Math.min(MAX_READ_BYTES, maxBytes + MAX_RUN_BYTES),
        );
      } catch (error) {
        const text = `${segment.path} cannot be read: ${errorText(error)}`;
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
 * Removes segments, the newest first: a crash then leaves the log as it once was, and recovery sees that what follows
 * does not join on. A segment whose predecessor is gone may hold entries that replace some before its base.
 */
async function removeSegments(segments: readonly Segment[]): Promise<void> {
  try {
    for (const segment of [...segments].reverse()) {
      await segment.file?.close();
      await rm(segment.path, { force: true });
    }
  } catch (error) {
    throw writeError(error);
  }
}

function writeError(error: unknown): SyncerError {
  return new SyncerError(
    'LOG_WRITE',
    `can't write the raft log: ${errorText(error)}`,
    {},
    { cause: error },
  );
}
