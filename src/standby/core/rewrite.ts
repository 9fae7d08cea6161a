import { EMPTY_BYTES } from '../../model/bytes.ts';
import { Reader, WireType, Writer } from '../../wire/cursor.ts';
import { decodePayload } from '../../wire/internal-raft-request.ts';
import { type Entry, EntryType } from '../../wire/types.ts';

/**
 * The version of the rules below. Members may hold entries as older rules made them: when the versions differ, all
 * begin anew with a database, for one term and index may name one entry only.
 */
export const RULES = 1;

/** InternalRaftRequest: 3 range, 6 txn, 11 lease_checkpoint, 100 header. */
const FIRST_KV_TAG = 0x1a;
const TXN_TAG = 0x32;
const LAST_KV_TAG = 0x5a;
const HEADER_TAG = 0x322;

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
  if (first === TXN_TAG) return withReadsDeeper(data);
  // Nearly all others begin with the field of a request for keys or leases.
  if (first >= FIRST_KV_TAG && first <= LAST_KV_TAG && (first & 7) === WireType.Bytes) return data;
  const payload = decodePayload(data, { v2Requests: true });
  if (payload.kind !== 'v3' || LEFT_OUT.has(payload.request.kind)) return EMPTY_BYTES;
  return payload.request.kind === 'txn' ? withReadsDeeper(data) : data;
}

/**
 * Rewrites a transaction so that it fails at the standby whenever it failed for the client. Up to 3.6 a member at which
 * nobody waits for the outcome drops the reads at its top level (server.go, removeNeedlessRangeReqs), and so never
 * meets the error of a read, by which the member that was asked refused the whole. Reads in a nested transaction are
 * kept, so they are moved into one.
 */
function withReadsDeeper(data: Uint8Array): Uint8Array {
  const reader = new Reader(data);
  const writer = new Writer(data.length + 64);
  // With auth on any read may fail; without it only a read at a given revision.
  const isForUser = hasUser(data);
  let isChanged = false;
  while (!reader.done) {
    const start = reader.pos;
    const tag = reader.tag();
    const changed = tag === TXN_TAG ? deeper(reader.slice(), isForUser) : undefined;
    if (changed !== undefined) {
      writer.bytesField(TXN_TAG >>> 3, changed);
      isChanged = true;
      continue;
    }
    if (tag !== TXN_TAG) reader.skip(tag);
    writer.raw(data.subarray(start, reader.pos));
  }
  return isChanged ? writer.finish() : data;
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

/** TxnRequest: 2 success, 3 failure, both lists of RequestOp. undefined = nothing changes. */
function deeper(txn: Uint8Array, isForUser: boolean): Uint8Array | undefined {
  const reader = new Reader(txn);
  const writer = new Writer(txn.length + 64);
  let isChanged = false;
  while (!reader.done) {
    const start = reader.pos;
    const tag = reader.tag();
    if (tag !== 0x12 && tag !== 0x1a) reader.skip(tag);
    else {
      const op = reader.slice();
      if (mayFail(op, isForUser)) {
        // RequestOp { 4 request_txn { 2 success } }
        const inner = new Writer(op.length + 8).bytesField(2, op).finish();
        writer.bytesField(tag >>> 3, new Writer(op.length + 16).bytesField(4, inner).finish());
        isChanged = true;
        continue;
      }
    }
    writer.raw(txn.subarray(start, reader.pos));
  }
  return isChanged ? writer.finish() : undefined;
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
