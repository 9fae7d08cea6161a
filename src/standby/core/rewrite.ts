import { EMPTY_BYTES } from '../../model/bytes.ts';
import { Reader, WireType, Writer } from '../../wire/cursor.ts';
import { decodePayload } from '../../wire/internal-raft-request.ts';
import { type Entry, EntryType } from '../../wire/types.ts';

/**
 * The version of the rules below. Members may hold entries as older rules made them: when the versions differ, all
 * begin anew with a database, for one term and index may name one entry only.
 */
export const RULES = 3;

/** InternalRaftRequest: 3 range, 6 txn, 11 lease_checkpoint, 100 header. */
const FIRST_KV_TAG = 0x1a;
const TXN_TAG = 0x32;
const LAST_KV_TAG = 0x5a;
const HEADER_TAG = 0x322;
/** RequestHeader: 2 username. */
const USERNAME_TAG = 0x12;
/** TxnRequest: 1 compare, 2 success, 3 failure. */
const COMPARE_TAG = 0x0a;
const BRANCH_TAGS = [0x12, 0x1a];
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

/**
 * The data of an entry of the source in the standby's log, always as a normal entry; empty = it does nothing there. A function of the
 * entry alone, whatever we know otherwise: see RULES. Errors: WireError for a request that members don't know, and would not survive.
 */
export function rewritten({ type, data }: Entry): Uint8Array {
  if (type !== EntryType.Normal || data.length === 0) return EMPTY_BYTES;
  const first = data[0] as number;
  if (first === TXN_TAG) return withReadsGuarded(data);
  // Nearly all others begin with the field of a request for keys or leases.
  if (first >= FIRST_KV_TAG && first <= LAST_KV_TAG && (first & 7) === WireType.Bytes) return data;
  const payload = decodePayload(data, { v2Requests: true });
  if (payload.kind !== 'v3' || LEFT_OUT.has(payload.request.kind)) return EMPTY_BYTES;
  return payload.request.kind === 'txn' ? withReadsGuarded(data) : data;
}

/**
 * Rewrites a transaction so that it fails on every member whenever it fails for the client. Up to 3.6 a member at which
 * nobody waits for the outcome drops the reads at its top level (server.go, removeNeedlessRangeReqs), and so never
 * meets the error of a read, by which the member that was asked refused the whole. Guards that all members keep stand in
 * for them. The reads stay where they are, for a client may wait for their answers at the standby.
 *
 * Any other request is returned as it is, as is a transaction that has its guards already.
 */
export function withReadsGuarded(data: Uint8Array): Uint8Array {
  const txn = txnIn(data);
  if (txn === undefined) return data;
  const guards = new Writer(0);
  for (const branch of BRANCH_TAGS) guardRevisions(txn.bytes, branch, guards);
  // Without a user, only a nested write gets past a refused read: before 3.5.28 and 3.6.9 nobody checks its rights.
  // Guards of revisions count as nested, so that a second rewriting adds nothing.
  const isNested = guards.length > 0 || hasNested(txn.bytes);
  if (isNested || hasUser(data)) guardRights(txn.bytes, guards);
  if (guards.length === 0) return data;
  return new Writer(data.length + guards.length + 8)
    .raw(data.subarray(0, txn.start))
    .bytesField(TXN_TAG >>> 3, Buffer.concat([txn.bytes, guards.finish()]))
    .raw(data.subarray(txn.end))
    .finish();
}

/** Adds a compare that always holds for the keys of each read: it takes the same rights, whichever branch is taken. */
function guardRights(txn: Uint8Array, guards: Writer): void {
  const compares = fieldsOf(txn, COMPARE_TAG);
  for (const range of BRANCH_TAGS.flatMap(branch => readsOf(txn, branch))) {
    // Compare { 1 result = GREATER, 3 key, 4 version, 64 range_end }; a key that is missing has version 0.
    const writer = new Writer(range.length + 24)
      .uintField(1, 1)
      .bytesField(3, fieldsOf(range, KEY_TAG).at(-1) ?? EMPTY_BYTES)
      .int64Field(4, -1n);
    const end = fieldsOf(range, RANGE_END_TAG).at(-1) ?? EMPTY_BYTES;
    // An end that is there, and empty, would have members read all keys from this one on.
    if (end.length > 0) writer.bytesField(64, end);
    const compare = writer.finish();
    if (compares.every(other => Buffer.compare(other, compare) !== 0))
      guards.bytesField(1, compare);
  }
}

/** Repeats the reads of a branch that name a revision, which may be compacted or yet to come, in a nested transaction at its end. */
function guardRevisions(txn: Uint8Array, branch: number, guards: Writer): void {
  const ranges = readsOf(txn, branch).filter(namesRevision);
  if (ranges.length === 0) return;
  const nested = new Writer(txn.length);
  for (const range of ranges) {
    // TxnRequest { 2 success { 1 request_range { 9 count_only } } }: no values are fetched twice.
    const counting = new Writer(range.length + 2).raw(range).uintField(9, 1).finish();
    nested.bytesField(2, new Writer(range.length + 8).bytesField(1, counting).finish());
  }
  // RequestOp { 4 request_txn }
  const op = new Writer(txn.length).bytesField(4, nested.finish()).finish();
  const last = fieldsOf(txn, branch).at(-1) ?? EMPTY_BYTES;
  if (Buffer.compare(op, last) !== 0) guards.bytesField(branch >>> 3, op);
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
