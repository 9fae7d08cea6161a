import { EMPTY_BYTES } from '../../model/bytes.ts';
import { Reader, WireType, Writer } from '../../wire/cursor.ts';
import { decodePayload } from '../../wire/internal-raft-request.ts';
import { type Entry, EntryType } from '../../wire/types.ts';

/**
 * The version of the rules below. Members may hold entries as older rules made them: when the versions differ, all
 * begin anew with a database, for one term and index may name one entry only.
 */
export const RULES = 2;

/** InternalRaftRequest: 3 range, 6 txn, 11 lease_checkpoint, 100 header. */
const FIRST_KV_TAG = 0x1a;
const TXN_TAG = 0x32;
const LAST_KV_TAG = 0x5a;
const HEADER_TAG = 0x322;
/** TxnRequest: 2 success, 3 failure, both lists of RequestOp. */
const BRANCH_TAGS = [0x12, 0x1a];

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
  if (first === TXN_TAG) return withReadsRepeated(data);
  // Nearly all others begin with the field of a request for keys or leases.
  if (first >= FIRST_KV_TAG && first <= LAST_KV_TAG && (first & 7) === WireType.Bytes) return data;
  const payload = decodePayload(data, { v2Requests: true });
  if (payload.kind !== 'v3' || LEFT_OUT.has(payload.request.kind)) return EMPTY_BYTES;
  return payload.request.kind === 'txn' ? withReadsRepeated(data) : data;
}

/**
 * Rewrites a transaction so that it fails on every member whenever it fails for the client. Up to 3.6 a member at which
 * nobody waits for the outcome drops the reads at its top level (server.go, removeNeedlessRangeReqs), and so never
 * meets the error of a read, by which the member that was asked refused the whole. Reads in a nested transaction are
 * kept, so each branch gets one at its end that repeats them. Answers keep their places, for a client may wait at the
 * standby. Any other request is returned as it is, as is a transaction that was rewritten before.
 */
export function withReadsRepeated(data: Uint8Array): Uint8Array {
  const txn = txnIn(data);
  if (txn === undefined) return data;
  const added = guardsOf(txn.bytes, hasUser(data)).filter(({ isThere }) => !isThere);
  if (added.length === 0) return data;
  const longer = new Writer(2 * txn.bytes.length).raw(txn.bytes);
  for (const { branch, op } of added) longer.bytesField(branch >>> 3, op);
  return new Writer(2 * data.length)
    .raw(data.subarray(0, txn.start))
    .bytesField(TXN_TAG >>> 3, longer.finish())
    .raw(data.subarray(txn.end))
    .finish();
}

/** Returns true for a transaction of a user that has a read at its top level, which may be refused for lack of rights. */
export function readsForUser(data: Uint8Array): boolean {
  const txn = hasUser(data) ? txnIn(data) : undefined;
  return txn !== undefined && guardsOf(txn.bytes, true).length > 0;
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

/** RequestHeader: 2 username. */
function hasUser(data: Uint8Array): boolean {
  const reader = new Reader(data);
  while (!reader.done) {
    const tag = reader.tag();
    if (tag !== HEADER_TAG) {
      reader.skip(tag);
      continue;
    }
    const header = reader.nested();
    while (!header.done) {
      const field = header.tag();
      if (field === 0x12 && header.slice().length > 0) return true;
      if (field !== 0x12) header.skip(field);
    }
  }
  return false;
}

/** The nested transaction that repeats the reads of one branch. */
interface Guard {
  /** The branch's tag. */
  readonly branch: number;
  /** A RequestOp. */
  readonly op: Uint8Array;
  /** The branch ends with it already. */
  readonly isThere: boolean;
}

/** @param isForUser with auth on any read may fail; without it only a read at a given revision */
function guardsOf(txn: Uint8Array, isForUser: boolean): readonly Guard[] {
  return BRANCH_TAGS.flatMap(branch => {
    const ops = opsOf(txn, branch);
    const reads = ops.filter(op => mayFail(op, isForUser));
    if (reads.length === 0) return [];
    const nested = new Writer(txn.length);
    for (const read of reads) nested.bytesField(2, countOnly(read));
    // RequestOp { 4 request_txn { 2 success } }
    const op = new Writer(txn.length).bytesField(4, nested.finish()).finish();
    return [{ branch, op, isThere: Buffer.compare(op, ops.at(-1) ?? EMPTY_BYTES) === 0 }];
  });
}

function opsOf(txn: Uint8Array, branch: number): readonly Uint8Array[] {
  const reader = new Reader(txn);
  const ops: Uint8Array[] = [];
  while (!reader.done) {
    const tag = reader.tag();
    if (tag === branch) ops.push(reader.slice());
    else reader.skip(tag);
  }
  return ops;
}

/** Makes a read that fails as the given one does, but fetches no values: RequestOp { 1 request_range { 9 count_only } }. */
function countOnly(read: Uint8Array): Uint8Array {
  const range = new Reader(read, 1).slice();
  const counting = new Writer(range.length + 2).raw(range).uintField(9, 1).finish();
  return new Writer(read.length + 4).bytesField(1, counting).finish();
}

/** RequestOp { 1 request_range { 4 revision } } */
function mayFail(op: Uint8Array, isForUser: boolean): boolean {
  if (op[0] !== 0x0a) return false;
  if (isForUser) return true;
  const outer = new Reader(op);
  outer.tag();
  const range = outer.nested();
  while (!range.done) {
    const field = range.tag();
    if (field === 0x20) return true;
    range.skip(field);
  }
  return false;
}
