import { EMPTY_BYTES } from '../../base/model/bytes.ts';
import { Reader, WireType, Writer } from '../../etcd/wire/cursor.ts';
import { decodePayload } from '../../etcd/wire/internal-raft-request.ts';
import { type Entry, EntryType } from '../../etcd/wire/types.ts';

/**
 * The version of the rules below. It changes when a rewritten entry has another effect: members may hold entries of the
 * older rules, and one term and index may name only one effect. So all members then get a new snapshot.
 */
export const RULES = 3;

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

/**
 * Requests that the standby does not get: those about the source's members and their versions, and logins, since a
 * token that comes twice crashes every member.
 */
const LEFT_OUT: ReadonlySet<string> = new Set([
  'cluster-member-attr-set',
  'cluster-version-set',
  'downgrade-info-set',
  'downgrade-version-test',
  'authenticate',
]);

/** The members that will apply a transaction. This decides the form of its guards, never their effect. */
export interface GuardTarget {
  /** True when all of them check permissions in nested transactions: since 3.5.28 and 3.6.9. */
  readonly checksNested: boolean;
  /** Returns true when a client of the standby may be waiting for the response to this request. */
  readonly isAwaited: (requestId: bigint) => boolean;
}

/**
 * The data of a source entry in the standby's log, always as a normal entry; empty = it does nothing there. Its effect
 * depends on the entry alone: see RULES. Throws WireError for a request that members don't know, and would not survive.
 */
export function rewritten({ type, data }: Entry, target: GuardTarget): Uint8Array {
  if (type !== EntryType.Normal || data.length === 0) return EMPTY_BYTES;
  const first = data[0] as number;
  if (first === TXN_TAG) return withReadsGuarded(data, target);
  // Nearly all others begin with the field of a request for keys or leases.
  if (first >= FIRST_KV_TAG && first <= LAST_KV_TAG && (first & 7) === WireType.Bytes) return data;
  const payload = decodePayload(data, { v2Requests: true });
  if (payload.kind !== 'v3' || LEFT_OUT.has(payload.request.kind)) return EMPTY_BYTES;
  return payload.request.kind === 'txn' ? withReadsGuarded(data, target) : data;
}

/**
 * Rewrites a transaction so that it fails on every member whenever it fails for the client. Up to 3.6 a member at which
 * nobody waits for the outcome drops the reads at its top level (server.go, removeNeedlessRangeReqs), and so never
 * meets the error of a read, by which the member that was asked refused the whole. Guards that all members keep stand in
 * for them. The reads stay where they are, for a client may wait for their answers at the standby.
 *
 * Any other request is returned as it is, as is a transaction that has its guards already.
 */
export function withReadsGuarded(data: Uint8Array, target: GuardTarget): Uint8Array {
  const txn = txnIn(data);
  if (txn === undefined) return data;
  const guards = new Writer(0);
  for (const branch of BRANCH_TAGS) guardRevisions(txn.bytes, branch, guards);
  // Without a user, only a nested write gets past a refused read: before 3.5.28 and 3.6.9 nobody checks its rights.
  // Guards of revisions count as nested, so that a second rewriting adds nothing.
  const isNested = guards.length > 0 || hasNested(txn.bytes);
  if ((isNested && !target.checksNested) || hasUser(data)) {
    const isFailureUnseen = (): boolean =>
      fieldsOf(txn.bytes, COMPARE_TAG).length === 0 || !target.isAwaited(requestIdOf(data));
    guardRights(txn.bytes, guards, target.checksNested, isFailureUnseen);
  }
  if (guards.length === 0) return data;
  return new Writer(data.length + guards.length + 8)
    .raw(data.subarray(0, txn.start))
    .bytesField(TXN_TAG >>> 3, Buffer.concat([txn.bytes, guards.finish()]))
    .raw(data.subarray(txn.end))
    .finish();
}

/**
 * Adds guards that take the same permissions as the reads, whichever branch is taken.
 *
 * The guard of a read is a compare that always holds. But etcd loads all values of a compare's range. So where possible the
 * reads of ranges are repeated in a branch that is never taken, in a nested transaction at the end of the failure branch.
 * That adds a response to the failure branch, so no client may get to see it.
 */
function guardRights(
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

/** Compare { 1 result = GREATER, 3 key, 4 version = -1, 64 range_end }; a key that is missing has version 0. */
function compareFor(read: Uint8Array): Uint8Array {
  const writer = new Writer(read.length + 24)
    .uintField(1, 1)
    .bytesField(3, fieldsOf(read, KEY_TAG).at(-1) ?? EMPTY_BYTES)
    .int64Field(4, -1n);
  const end = rangeEndOf(read);
  // An end that is there, and empty, would have members read all keys from this one on.
  if (end.length > 0) writer.bytesField(64, end);
  return writer.finish();
}

function rangeEndOf(read: Uint8Array): Uint8Array {
  return fieldsOf(read, RANGE_END_TAG).at(-1) ?? EMPTY_BYTES;
}

/** RequestOp { 4 request_txn { branch { 1 request_range } } }. Having no compares, it takes its success branch. */
function nestedOp(branch: number, reads: readonly Uint8Array[]): Uint8Array {
  const nested = new Writer();
  for (const read of reads)
    nested.bytesField(branch >>> 3, new Writer().bytesField(1, read).finish());
  return new Writer().bytesField(NESTED_TAG >>> 3, nested.finish()).finish();
}

function includes(fields: readonly Uint8Array[], wanted: Uint8Array): boolean {
  return fields.some(field => Buffer.compare(field, wanted) === 0);
}

/** Repeats the reads of a branch that name a revision, which may be compacted or yet to come, in a nested transaction at its end. */
function guardRevisions(txn: Uint8Array, branch: number, guards: Writer): void {
  const ranges = readsOf(txn, branch).filter(namesRevision);
  if (ranges.length === 0) return;
  // RangeRequest { 9 count_only }: no values are fetched twice.
  const counts = ranges.map(range => new Writer().raw(range).uintField(9, 1).finish());
  const op = nestedOp(SUCCESS_TAG, counts);
  if (!includes(fieldsOf(txn, branch), op)) guards.bytesField(branch >>> 3, op);
}

/** Finds the TxnRequest of an InternalRaftRequest, and where its field begins and ends. */
function txnIn(data: Uint8Array): { bytes: Uint8Array; start: number; end: number } | undefined {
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

/** Returns the contents of all fields of a message that have this tag, which is one of bytes or of a message. */
function fieldsOf(message: Uint8Array, wanted: number): readonly Uint8Array[] {
  const reader = new Reader(message);
  const found: Uint8Array[] = [];
  while (!reader.done) {
    const tag = reader.tag();
    if (tag === wanted) found.push(reader.slice());
    else reader.skip(tag);
  }
  return found;
}

function namesRevision(range: Uint8Array): boolean {
  const reader = new Reader(range);
  while (!reader.done) {
    const tag = reader.tag();
    if (tag === REVISION_TAG) return true;
    reader.skip(tag);
  }
  return false;
}
