import { uint48At } from '../../../base/model/bytes.ts';
import type { Entry } from '../../../etcd/wire/types.ts';
import { SegmentedLog } from '../../../storage/log/segmented-log.ts';
import { digestOfEvents } from '../../../watch/history-fingerprint.ts';
import type { RevisionPart } from '../../../watch/messages.ts';

/*
 * Each record of the underlying SegmentedLog holds revisions that arrived together. Integers are
 * big-endian:
 *
 *   n x { u48 revision, u48 length, data }
 *
 * See entry-codec.ts for the data. A revision without data means that no watched key changed up to
 * it. SegmentedLog was made for raft entries: here a record's index is only a sequence number, and
 * its term is the last revision in it, so that the log's lookup by term finds a revision.
 */
const REVISION_HEADER_BYTES = 12;
/** Target size of a record; a single revision may be larger. */
const RECORD_BYTES = 64 * 1024;
const SEGMENT_BYTES = 64 * 1024 * 1024;
/** Disk space is freed by whole segments, so a small log gets small segments. */
const MIN_SEGMENTS = 8;
/** Entries must have a raft entry type, which means nothing here. */
const ENTRY_TYPE = 0;
/**
 * Number of trailing records that `newest` reads. Its caller needs a recent put, and that many
 * records very rarely hold only deletes.
 */
const NEWEST_RECORDS = 4;

/** One revision of the source, as a pipeline entry. Its index is the revision. */
export interface RevisionEntry extends Entry {
  /**
   * The revision's leases and events; see entry-codec.ts. `data` stays empty, because a watch does
   * not show requests.
   */
  readonly events: Uint8Array;
}

/**
 * The on-disk log of revisions that were received but have not reached the destination. It keeps
 * them safe from the source's compactions while the destination is unavailable.
 */
export class EntryLog {
  readonly #log: SegmentedLog;
  readonly #maxBytes: number;

  private constructor(log: SegmentedLog, maxBytes: number) {
    this.#log = log;
    this.#maxBytes = maxBytes;
  }

  static async open(
    dir: string,
    clusterId: bigint,
    maxBytes: number,
    onFsync?: (seconds: number) => void,
  ): Promise<EntryLog> {
    const segmentBytes = Math.min(SEGMENT_BYTES, Math.ceil(maxBytes / MIN_SEGMENTS));
    const options = { dir, clusterId, segmentBytes, ...(onFsync === undefined ? {} : { onFsync }) };
    return new EntryLog(await SegmentedLog.open(options), maxBytes);
  }

  /** The log holds the revisions after this one. */
  get base(): number {
    return this.#log.base.term;
  }

  /** Last revision that the log covers. */
  get last(): number {
    return this.#log.lastTerm;
  }

  /** Last revision that survives a crash. */
  get durable(): number {
    return this.#log.termAt(this.#log.durableIndex) ?? this.base;
  }

  get sizeBytes(): number {
    return this.#log.sizeBytes;
  }

  get isFull(): boolean {
    return this.sizeBytes >= this.#maxBytes;
  }

  /** Bytes that are not yet written to disk. */
  get unwrittenBytes(): number {
    return this.#log.unwrittenBytes;
  }

  bytesAfter(revision: number): number {
    return this.#log.bytesAfter(this.#log.terms.firstIndexOfTerm(revision + 1) - 1);
  }

  /**
   * Appends revisions, which must be ascending and newer than `last`, and records that there are no
   * others up to `upTo`. The bytes are copied. Throws LOG_WRITE.
   */
  append(revisions: readonly RevisionPart[], upTo: number): void {
    const last = revisions.at(-1)?.revision ?? this.last;
    const all = upTo > last ? [...revisions, { revision: upTo, bytes: NO_BYTES }] : revisions;
    const records: Entry[] = [];
    for (let from = 0; from < all.length;) {
      let bytes = 0;
      let to = from;
      while (to < all.length && (to === from || bytes < RECORD_BYTES)) {
        bytes += REVISION_HEADER_BYTES + (all[to] as RevisionPart).bytes.length;
        to += 1;
      }
      const index = this.#log.lastIndex + 1 + records.length;
      records.push(encodeRecord(all.slice(from, to), bytes, index));
      from = to;
    }
    this.#log.append(records);
  }

  /** Resolves when everything appended is on disk. Throws LOG_WRITE. */
  async sync(): Promise<void> {
    await this.#log.sync();
  }

  /**
   * Reads revisions from `from` up to `to`, or the first few of them; at least one. The log must
   * cover the range. Throws LOG_DAMAGED.
   */
  async read(from: number, to: number, maxBytes: number): Promise<readonly RevisionEntry[]> {
    const first = this.#log.terms.firstIndexOfTerm(from);
    const revisions: RevisionEntry[] = [];
    for (const { data } of await this.#log.read(first, this.#log.lastIndex, maxBytes)) {
      for (let at = 0; at < data.length;) {
        const index = uint48At(data, at);
        const start = at + REVISION_HEADER_BYTES;
        at = start + uint48At(data, at + 6);
        if (index > to) {
          // No watched key changed between the last revision and `to`.
          if (revisions.length === 0) revisions.push(revisionEntryOf(to, NO_BYTES));
          return revisions;
        }
        if (index >= from) revisions.push(revisionEntryOf(index, data.subarray(start, at)));
      }
    }
    return revisions;
  }

  /** Returns the last few revisions, newest first; none after a reset. */
  async newest(): Promise<readonly RevisionEntry[]> {
    const { lastIndex, base } = this.#log;
    if (lastIndex <= base.index) return [];
    const from = Math.max(base.index + 1, lastIndex - NEWEST_RECORDS);
    const first = (this.#log.termAt(from - 1) ?? this.base) + 1;
    return (await this.read(first, this.last, Number.POSITIVE_INFINITY)).toReversed();
  }

  /** Frees the space of revisions up to and including this one. */
  async trim(revision: number): Promise<void> {
    await this.#log.trim(this.#log.terms.firstIndexOfTerm(revision + 1) - 1);
  }

  /** Discards the whole log and restarts it after a revision. */
  async reset(revision: number): Promise<void> {
    await this.#log.reset({ index: this.#log.lastIndex, term: revision });
  }

  async close(): Promise<void> {
    await this.#log.close();
  }
}

const NO_BYTES = new Uint8Array(0);

function revisionEntryOf(index: number, events: Uint8Array): RevisionEntry {
  if (events.length > 0) return new RevisionWithEvents(index, events);
  return { index, term: 0, type: ENTRY_TYPE, data: NO_BYTES, events };
}

class RevisionWithEvents implements RevisionEntry {
  readonly term = 0;
  readonly type = ENTRY_TYPE;
  readonly data = NO_BYTES;
  readonly index: number;
  readonly events: Uint8Array;

  constructor(index: number, events: Uint8Array) {
    this.index = index;
    this.events = events;
  }

  get digest(): bigint {
    return digestOfEvents(this.events);
  }
}

function encodeRecord(revisions: readonly RevisionPart[], bytes: number, index: number): Entry {
  const data = Buffer.allocUnsafe(bytes);
  let at = 0;
  for (const each of revisions) {
    data.writeUIntBE(each.revision, at, 6);
    data.writeUIntBE(each.bytes.length, at + 6, 6);
    data.set(each.bytes, at + REVISION_HEADER_BYTES);
    at += REVISION_HEADER_BYTES + each.bytes.length;
  }
  return { type: ENTRY_TYPE, term: revisions.at(-1)?.revision ?? 0, index, data };
}
