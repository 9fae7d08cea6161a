import { EMPTY_BYTES } from '../../base/model/bytes.ts';
import { Reader, WireType, Writer } from '../../etcd/wire/cursor.ts';
import { decodePayload } from '../../etcd/wire/internal-raft-request.ts';
import { kindsWith } from '../../etcd/wire/request-traits.ts';
import { type Entry, EntryType } from '../../etcd/wire/types.ts';

/*
 * In replica mode the standby's members apply the source's raft entries, and this file adapts each
 * entry for them. Most pass unchanged, and those about the source's own members become no-ops.
 * Transactions that contain reads may get "guards": extra compares or nested reads that change
 * nothing, but make every member fail the transaction if one does (see `withReadsGuarded`).
 */

/**
 * The version of the rewrite rules in this file. Increment it whenever a rewritten entry would have
 * a different effect. Members may hold entries from the old rules, and a term and index must
 * identify a single effect, so a new version reseeds all members.
 */
export const REWRITE_RULES_VERSION = 3;

/** InternalRaftRequest: 3 range, 6 txn, 11 lease_checkpoint, 100 header. */
const FIRST_KV_TAG = 0x1a;
const TXN_TAG = 0x32;
const LAST_KV_TAG = 0x5a;
const HEADER_TAG = 0x322;
/** RequestHeader: 1 ID, 2 username. */
const ID_TAG = 0x08;
const USERNAME_TAG = 0x12;
/** TxnRequest: 1 compare, 2 success, 3 failure. */
const COMPARE_TAG = 0x0a;
const SUCCESS_TAG = 0x12;
const FAILURE_TAG = 0x1a;
const BRANCH_TAGS = [SUCCESS_TAG, FAILURE_TAG];
/** RequestOp: 1 request_range, 4 request_txn. */
const READ_TAG = 0x0a;
const NESTED_TAG = 0x22;
/** RangeRequest: 1 key, 2 range_end, 4 revision. */
const KEY_TAG = 0x0a;
const RANGE_END_TAG = 0x12;
const REVISION_TAG = 0x20;

const SKIPPED_REQUESTS = kindsWith('local');

/**
 * Describes the members that will apply a transaction. It affects the form of the guards, never
 * their effect.
 */
export interface GuardTarget {
  /**
   * True if all of them check permissions in nested transactions, as etcd does since 3.5.28 and
   * 3.6.9.
   */
  readonly checksNested: boolean;
  /** Returns true if a client of the standby may be waiting for the response to this request. */
  readonly isAwaited: (requestId: bigint) => boolean;
}

/**
 * Converts a source entry to the data of a normal entry in the standby's log. Empty data is a
 * no-op. The effect depends only on the entry (see REWRITE_RULES_VERSION). Throws WireError for an
 * unknown request, which would crash the members.
 */
export function rewriteEntry({ type, data }: Entry, target: GuardTarget): Uint8Array {
  if (type !== EntryType.Normal || data.length === 0) return EMPTY_BYTES;
  const first = data[0] as number;
  if (first === TXN_TAG) return withReadsGuarded(data, target);
  // Fast path: nearly all other entries start with the field of a key or lease request.
  if (first >= FIRST_KV_TAG && first <= LAST_KV_TAG && (first & 7) === WireType.Bytes) return data;
  const payload = decodePayload(data, { v2Requests: true });
  if (payload.kind !== 'v3' || SKIPPED_REQUESTS.has(payload.request.kind)) return EMPTY_BYTES;
  return payload.request.kind === 'txn' ? withReadsGuarded(data, target) : data;
}

/**
 * Rewrites a transaction so that it fails on every member whenever it fails for the client. Up to
 * etcd 3.6, a member with no client waiting for the result drops the top-level reads (server.go,
 * removeNeedlessRangeReqs). It then misses a read error that made the client's member reject the
 * whole transaction. This function adds guards that raise the same errors and that no member drops.
 * The reads are kept, because a client of the standby may be waiting for their results.
 *
 * Other requests, and transactions that are already guarded, are returned unchanged.
 */
export function withReadsGuarded(data: Uint8Array, target: GuardTarget): Uint8Array {
  const txn = findTxn(data);
  if (txn === undefined) return data;
  const guards = new Writer(0);
  for (const branch of BRANCH_TAGS) guardRevisions(txn.bytes, branch, guards);
  // Without a user, a denied read changes the outcome only if the transaction has a nested write:
  // top-level writes are denied as well, but etcd before 3.5.28 and 3.6.9 does not check nested
  // ones. The revision guards above are nested transactions too. Counting them here keeps a second
  // rewrite from adding anything.
  const isNested = guards.length > 0 || hasNested(txn.bytes);
  if ((isNested && !target.checksNested) || hasUser(data)) {
    const isFailureUnseen = (): boolean =>
      fieldsOf(txn.bytes, COMPARE_TAG).length === 0 || !target.isAwaited(requestIdOf(data));
    guardPermissions(txn.bytes, guards, target.checksNested, isFailureUnseen);
  }
  if (guards.length === 0) return data;
  return new Writer(data.length + guards.length + 8)
    .raw(data.subarray(0, txn.start))
    .bytesField(TXN_TAG >>> 3, Buffer.concat([txn.bytes, guards.finish()]))
    .raw(data.subarray(txn.end))
    .finish();
}

/**
 * Adds guards that require the same permissions as the reads, whichever branch is taken.
 *
 * The usual guard is a compare that is always true. But etcd loads every value in a compare's
 * range. Where possible, range reads are therefore guarded by a nested transaction at the end of
 * the failure branch, which repeats them in a branch that never runs. That adds a response to the
 * failure branch, so it is used only if no client can see that response.
 */
function guardPermissions(
  txn: Uint8Array,
  guards: Writer,
  checksNested: boolean,
  isFailureUnseen: () => boolean,
): void {
  const compares = fieldsOf(txn, COMPARE_TAG);
  const unguarded = BRANCH_TAGS.flatMap(branch => readsOf(txn, branch)).filter(
    read => !includes(compares, compareFor(read)),
  );
  const ranges = unguarded.filter(read => rangeEndOf(read).length > 0);
  let compared = unguarded;
  if (checksNested && ranges.length > 0) {
    const op = nestedOp(FAILURE_TAG, ranges);
    const isGuarded = includes(fieldsOf(txn, FAILURE_TAG), op);
    if (isGuarded || isFailureUnseen()) compared = unguarded.filter(read => !ranges.includes(read));
    if (!isGuarded && compared !== unguarded) guards.bytesField(FAILURE_TAG >>> 3, op);
  }
  for (const read of compared) guards.bytesField(COMPARE_TAG >>> 3, compareFor(read));
}

/**
 * Builds an always-true Compare { 1 result = GREATER, 3 key, 4 version = -1, 64 range_end }. A
 * missing key has version 0.
 */
function compareFor(read: Uint8Array): Uint8Array {
  const writer = new Writer(read.length + 24)
    .uintField(1, 1)
    .bytesField(3, fieldsOf(read, KEY_TAG).at(-1) ?? EMPTY_BYTES)
    .int64Field(4, -1n);
  const end = rangeEndOf(read);
  // A range_end that is present but empty would make members read all keys from this one on.
  if (end.length > 0) writer.bytesField(64, end);
  return writer.finish();
}

function rangeEndOf(read: Uint8Array): Uint8Array {
  return fieldsOf(read, RANGE_END_TAG).at(-1) ?? EMPTY_BYTES;
}

/**
 * Builds RequestOp { 4 request_txn { branch { 1 request_range } } }. It has no compares, so it
 * always takes the success branch.
 */
function nestedOp(branch: number, reads: readonly Uint8Array[]): Uint8Array {
  const nested = new Writer();
  for (const read of reads)
    nested.bytesField(branch >>> 3, new Writer().bytesField(1, read).finish());
  return new Writer().bytesField(NESTED_TAG >>> 3, nested.finish()).finish();
}

function includes(fields: readonly Uint8Array[], wanted: Uint8Array): boolean {
  return fields.some(field => Buffer.compare(field, wanted) === 0);
}

/**
 * Guards the reads at a specific revision, which may be compacted or in the future, by repeating
 * them in a nested transaction at the end of their branch.
 */
function guardRevisions(txn: Uint8Array, branch: number, guards: Writer): void {
  const ranges = readsOf(txn, branch).filter(hasRevision);
  if (ranges.length === 0) return;
  // RangeRequest { 9 count_only } avoids fetching the values twice.
  const counts = ranges.map(range => new Writer().raw(range).uintField(9, 1).finish());
  const op = nestedOp(SUCCESS_TAG, counts);
  if (!includes(fieldsOf(txn, branch), op)) guards.bytesField(branch >>> 3, op);
}

/** Finds the TxnRequest in an InternalRaftRequest, with the start and end offsets of its field. */
function findTxn(data: Uint8Array): { bytes: Uint8Array; start: number; end: number } | undefined {
  const reader = new Reader(data);
  while (!reader.done) {
    const start = reader.pos;
    const tag = reader.tag();
    if (tag === TXN_TAG) return { bytes: reader.slice(), start, end: reader.pos };
    reader.skip(tag);
  }
  return undefined;
}

function requestIdOf(data: Uint8Array): bigint {
  const reader = new Reader(fieldsOf(data, HEADER_TAG).at(-1) ?? EMPTY_BYTES);
  while (!reader.done) {
    const tag = reader.tag();
    if (tag === ID_TAG) return reader.uint64();
    reader.skip(tag);
  }
  return 0n;
}

function hasUser(data: Uint8Array): boolean {
  const names = fieldsOf(data, HEADER_TAG).flatMap(header => fieldsOf(header, USERNAME_TAG));
  return names.some(name => name.length > 0);
}

function hasNested(txn: Uint8Array): boolean {
  return BRANCH_TAGS.some(branch =>
    fieldsOf(txn, branch).some(op => fieldsOf(op, NESTED_TAG).length > 0),
  );
}

/** Returns the RangeRequests at the top level of a branch. */
function readsOf(txn: Uint8Array, branch: number): readonly Uint8Array[] {
  return fieldsOf(txn, branch).flatMap(op => fieldsOf(op, READ_TAG));
}

/** Returns the contents of every field with the given tag, which must be length-delimited. */
export function fieldsOf(message: Uint8Array, wanted: number): readonly Uint8Array[] {
  const reader = new Reader(message);
  const found: Uint8Array[] = [];
  while (!reader.done) {
    const tag = reader.tag();
    if (tag === wanted) found.push(reader.slice());
    else reader.skip(tag);
  }
  return found;
}

function hasRevision(range: Uint8Array): boolean {
  const reader = new Reader(range);
  while (!reader.done) {
    const tag = reader.tag();
    if (tag === REVISION_TAG) return true;
    reader.skip(tag);
  }
  return false;
}
