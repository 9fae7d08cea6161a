import { type ByteString, sliceToByteString } from '../base/model/bytes.ts';
import { KeyValueFields } from '../etcd/wire/backend.ts';
import { Reader, WireError } from '../etcd/wire/cursor.ts';

/*
 * Minimal decoders for the source's responses. Events and rows (KeyValues) stay encoded until they
 * are needed, and are written to disk as received. The protobuf field numbers are:
 *
 *   WatchResponse   1 header, 2 watch_id, 3 created, 4 canceled, 5 compact_revision,
 *                   6 cancel_reason, 7 fragment, 11 events*
 *   Event           1 type (0 put, 1 delete), 2 kv, 3 prev_kv
 *   RangeResponse   1 header, 2 kvs*, 3 more, 4 count
 *   ResponseHeader  1 cluster_id, 2 member_id, 3 revision, 4 raft_term
 */

/** The protobuf tag of an event, both in a WatchResponse and in the local log. */
export const EVENT_TAG = 0x5a;

export interface Header {
  readonly clusterId: bigint;
  readonly memberId: bigint;
  readonly revision: number;
}

/**
 * The events of one revision in one watched range, as consecutive `events` fields of a
 * WatchResponse.
 */
export interface RevisionPart {
  readonly revision: number;
  readonly bytes: Uint8Array;
}

export interface WatchMessage {
  readonly header: Header;
  readonly isCreated: boolean;
  readonly isCanceled: boolean;
  /** Above 0 when the watch's next revision is compacted. */
  readonly compactRevision: number;
  readonly cancelReason: string;
  readonly parts: readonly RevisionPart[];
}

const NO_HEADER: Header = { clusterId: 0n, memberId: 0n, revision: 0 };

/** Reused for every event and row, to avoid allocations. */
const fields = new KeyValueFields();

/**
 * Decodes a WatchResponse and groups its events by revision. Throws WireError on malformed data.
 */
export function readWatchMessage(bytes: Uint8Array): WatchMessage {
  const reader = new Reader(bytes);
  const events = new PartReader(bytes);
  let header = NO_HEADER;
  let [isCreated, isCanceled] = [false, false];
  let [compactRevision, cancelReason] = [0, ''];
  while (!reader.done) {
    const start = reader.pos;
    const tag = reader.tag();
    if (tag === EVENT_TAG) events.add(start, reader.nested(), reader.pos);
    else if (tag === 0x0a) header = readHeader(reader.nested());
    else if (tag === 0x18) isCreated = reader.bool();
    else if (tag === 0x20) isCanceled = reader.bool();
    else if (tag === 0x28) compactRevision = reader.uint();
    else if (tag === 0x32) cancelReason = reader.text();
    else if (tag === 0x38) refuseFragment(reader);
    else reader.skip(tag);
  }
  const parts = events.end();
  return { header, isCreated, isCanceled, compactRevision, cancelReason, parts };
}

/**
 * Fragments are never requested. A revision that continued in the next message would be applied
 * only in part.
 */
function refuseFragment(reader: Reader): void {
  if (reader.bool()) throw new WireError('unexpected fragmented watch response', reader.pos);
}

/** Groups events by revision without copying them. Events must be in revision order. */
class PartReader {
  readonly #bytes: Uint8Array;
  readonly #parts: RevisionPart[] = [];
  #revision = 0;
  #start = 0;
  #end = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  add(start: number, event: Reader, end: number): void {
    const revision = revisionOf(event);
    if (revision < this.#revision) {
      throw new WireError(
        `events out of order: revision ${revision} after ${this.#revision}`,
        start,
      );
    }
    if (revision > this.#revision) {
      this.#close();
      this.#start = start;
      this.#revision = revision;
    } else if (start !== this.#end) {
      throw new WireError(`unexpected field between the events of revision ${revision}`, start);
    }
    this.#end = end;
  }

  end(): readonly RevisionPart[] {
    this.#close();
    return this.#parts;
  }

  #close(): void {
    if (this.#revision === 0) return;
    const bytes = this.#bytes.subarray(this.#start, this.#end);
    this.#parts.push({ revision: this.#revision, bytes });
  }
}

function revisionOf(event: Reader): number {
  while (!event.done) {
    const tag = event.tag();
    if (tag !== 0x12) {
      event.skip(tag);
      continue;
    }
    fields.read(event.nested());
    if (fields.modRevision > 0 && fields.keyStart < fields.keyEnd) return fields.modRevision;
    break;
  }
  throw new WireError('an event without a key or a revision', event.pos);
}

function readHeader(reader: Reader): Header {
  let [clusterId, memberId, revision] = [0n, 0n, 0];
  while (!reader.done) {
    const tag = reader.tag();
    if (tag === 0x08) clusterId = reader.uint64();
    else if (tag === 0x10) memberId = reader.uint64();
    else if (tag === 0x18) revision = reader.uint();
    else reader.skip(tag);
  }
  return { clusterId, memberId, revision };
}

/** A RangeResponse whose rows are still encoded KeyValues. */
export interface RangePage {
  readonly header: Header;
  readonly rows: readonly Uint8Array[];
  readonly hasMore: boolean;
  readonly count: number;
}

/** Decodes a RangeResponse. Throws WireError on malformed data. */
export function readRangePage(bytes: Uint8Array): RangePage {
  const reader = new Reader(bytes);
  const rows: Uint8Array[] = [];
  let header = NO_HEADER;
  let [hasMore, count] = [false, 0];
  while (!reader.done) {
    const tag = reader.tag();
    if (tag === 0x12) rows.push(reader.slice());
    else if (tag === 0x0a) header = readHeader(reader.nested());
    else if (tag === 0x18) hasMore = reader.bool();
    else if (tag === 0x20) count = reader.uint();
    else reader.skip(tag);
  }
  return { header, rows, hasMore, count };
}

/** Decodes a row, an encoded KeyValue. The result is valid only until the next call. */
export function fieldsOf(row: Uint8Array): KeyValueFields {
  fields.read(new Reader(row));
  return fields;
}

export function keyOf(row: Uint8Array): ByteString {
  const { keyStart, keyEnd } = fieldsOf(row);
  return sliceToByteString(row, keyStart, keyEnd);
}
