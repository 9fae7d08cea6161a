import type { ByteString } from '../base/model/bytes.ts';
import { sliceToByteString } from '../base/model/bytes.ts';
import type { Applied, Change, StateReader } from '../base/model/changes.ts';
import { attachedLease, MANY_KEYS } from '../base/model/live-keys.ts';
import { decodeLease, KeyValueFields } from '../etcd/wire/backend.ts';
import { encodeLease } from '../etcd/wire/backend-encode.ts';
import { Reader, WireError, Writer } from '../etcd/wire/cursor.ts';
import { EVENT_TAG } from './messages.ts';

/*
 * Encodes one revision of a watched source for the local log, and turns it into changes to the
 * state.
 */

/*
 * The encoding of a revision, in memory and on disk. As in protobuf, fields may repeat and appear
 * in any order.
 *
 *   1   Lease { 1 ID, 2 TTL }   a lease that is first used in this revision
 *   11  Event                   exactly as the source sent it
 */
const LEASE_TAG = 0x0a;

/** A lease and its TTL in seconds. */
export type LeaseTtl = readonly [id: bigint, ttl: number];

/** Encodes a revision: its new leases, followed by its events. */
export function encodeRevisionEntry(events: Uint8Array, leases: readonly LeaseTtl[]): Uint8Array {
  if (leases.length === 0) return events;
  const writer = new Writer(events.length + 32 * leases.length);
  for (const [id, ttl] of leases) writer.bytesField(1, encodeLease(id, ttl));
  return writer.raw(events).take();
}

/** Yields the leases of an encoded revision. */
export function* leaseTtlsOf(data: Uint8Array): Generator<LeaseTtl> {
  const reader = new Reader(data);
  while (!reader.done && reader.tag() === LEASE_TAG) {
    const { id, ttl } = decodeLease(reader.nested());
    yield [id, ttl];
  }
}

/** Returns the IDs of the leases that the events attach keys to. */
export function leasesIn(events: Uint8Array): ReadonlySet<bigint> {
  const leases = new Set<bigint>();
  const reader = new Reader(events);
  while (!reader.done) {
    reader.tag();
    readEvent(reader.nested());
    if (fields.lease !== 0n) leases.add(fields.lease);
  }
  return leases;
}

/** Yields the KeyValue of each event in a revision, in order. */
export function* rowsIn(
  data: Uint8Array,
): Generator<{ readonly bytes: Uint8Array; readonly isPut: boolean }> {
  const reader = new Reader(data);
  while (!reader.done) {
    if (reader.tag() !== EVENT_TAG) {
      reader.slice();
      continue;
    }
    const event = reader.nested();
    let isPut = true;
    let bytes: Uint8Array | undefined;
    while (!event.done) {
      const tag = event.tag();
      if (tag === 0x08) isPut = event.int32() === 0;
      else if (tag === 0x12) bytes = event.slice();
      else event.skip(tag);
    }
    if (bytes !== undefined) yield { bytes, isPut };
  }
}

/** The effect of a revision on the state. */
export interface RevisionEffect {
  readonly applied: Applied;
  /**
   * True when a key's version does not follow from the local one, which means that an earlier event
   * is missing. The changes of this revision are still correct.
   */
  readonly isAfterGap: boolean;
  /**
   * Leases that may have expired or been granted again: they lost a key, or arrived with a
   * different TTL.
   */
  readonly leasesToRecheck: readonly bigint[];
}

/** The KeyValue of the event that `readEvent` read last. Reused to avoid allocations. */
const fields = new KeyValueFields();

/**
 * Computes the changes that a revision's events make to the preceding state. A revision can have
 * several events for one key, as when a transaction deletes a range and puts a key in it; the last
 * event wins. Pure. Throws WireError on malformed data.
 */
export function evaluateRevision(
  revision: number,
  data: Uint8Array,
  before: StateReader,
): RevisionEffect {
  const written = new Map<ByteString, WrittenKey>();
  const leases: Change[] = [];
  const granted = new Set<bigint>();
  const toRecheck = new Set<bigint>();
  let isAfterGap = false;
  const reader = new Reader(data);
  while (!reader.done) {
    const tag = reader.tag();
    const message = reader.nested();
    if (tag === LEASE_TAG) {
      const { id, ttl } = decodeLease(message);
      const localLease = before.getLease(id);
      if (localLease === undefined) leases.push({ kind: 'lease-grant', id, ttl });
      else if (localLease.ttl !== ttl) toRecheck.add(id);
      granted.add(id);
      continue;
    }
    if (tag !== EVENT_TAG)
      throw new WireError(`unexpected field ${tag >>> 3} in a revision`, reader.pos);
    const isPut = readEvent(message);
    const key = sliceToByteString(data, fields.keyStart, fields.keyEnd);
    const versionBefore = written.get(key)?.version ?? before.getKeyHead(key)?.version ?? 0;
    const version = isPut ? fields.version : 0;
    if (isPut ? version !== versionBefore + 1 : versionBefore === 0) isAfterGap = true;
    written.set(key, { version, record: isPut ? recordOf(data, granted, before) : undefined });
  }
  const changes = changesOf(written, before, toRecheck);
  const all: Change[] = [...leases, ...changes, { kind: 'revision', revision }];
  const outcome = changes.length + leases.length === 0 ? 'none' : 'applied';
  const applied: Applied = { outcome: { kind: outcome }, changes: all };
  return { applied, isAfterGap, leasesToRecheck: [...toRecheck] };
}

/** A key as it is at the end of a revision. */
interface WrittenKey {
  /** 0 = it was deleted. */
  readonly version: number;
  readonly record: Extract<Change, { kind: 'put' }>['record'] | undefined;
}

/**
 * Builds the record that `fields` describes. A lease that had expired before its TTL was looked up
 * is dropped from it.
 */
function recordOf(
  data: Uint8Array,
  granted: ReadonlySet<bigint>,
  before: StateReader,
): WrittenKey['record'] {
  const { createRevision, modRevision, version, lease, valueStart, valueEnd } = fields;
  const isLive = lease !== 0n && (granted.has(lease) || before.getLease(lease) !== undefined);
  const value = data.subarray(valueStart, valueEnd);
  return { createRevision, modRevision, version, lease: isLive ? lease : 0n, value };
}

/** @param detachedLeases collects the leases that lose a key */
function changesOf(
  written: ReadonlyMap<ByteString, WrittenKey>,
  before: StateReader,
  detachedLeases: Set<bigint>,
): readonly Change[] {
  const changes: Change[] = [];
  const deleted: ByteString[] = [];
  for (const [key, { record }] of written) {
    const head = before.getKeyHead(key);
    // The state already has this put if a full read of the source's keys, made after events were
    // lost, fetched it.
    if (record !== undefined && head?.modRevision === record.modRevision) continue;
    const previousLease = attachedLease(before, key, head);
    if (previousLease !== 0n && previousLease !== record?.lease) detachedLeases.add(previousLease);
    if (record !== undefined) changes.push({ kind: 'put', key, record, previousLease });
    else if (head !== undefined) {
      deleted.push(key);
      changes.push({ kind: 'delete', key, previousLease });
    }
  }
  // A bulk delete becomes one change, which the state can write without blocking the event loop.
  if (deleted.length < MANY_KEYS) return changes;
  const puts = changes.filter(({ kind }) => kind === 'put');
  return [{ kind: 'delete-keys', keys: deleted.sort() }, ...puts];
}

/** Reads an event into `fields`. Returns true for a put, false for a delete. */
function readEvent(event: Reader): boolean {
  let isPut = true;
  while (!event.done) {
    const tag = event.tag();
    if (tag === 0x08) isPut = event.int32() === 0;
    else if (tag === 0x12) fields.read(event.nested());
    else event.skip(tag);
  }
  return isPut;
}
