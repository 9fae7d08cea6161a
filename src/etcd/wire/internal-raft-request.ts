import type { ByteString } from '../../base/model/bytes.ts';
import { Reader, WireError } from './cursor.ts';
import {
  decodeRoleAdd,
  decodeRoleDelete,
  decodeRoleGet,
  decodeRoleGrantPermission,
  decodeRoleRevokePermission,
  decodeUserAdd,
  decodeUserChangePassword,
  decodeUserDelete,
  decodeUserGet,
  decodeUserGrantRole,
  decodeUserRevokeRole,
} from './requests/auth.ts';
import {
  decodeClusterMemberAttrSet,
  decodeClusterVersionSet,
  decodeDowngradeInfoSet,
  emptyRequest,
} from './requests/cluster.ts';
import {
  decodeCompaction,
  decodeDeleteRange,
  decodePut,
  decodeRange,
  decodeTxn,
} from './requests/kv.ts';
import {
  decodeAlarm,
  decodeLeaseCheckpoint,
  decodeLeaseGrant,
  decodeLeaseRevoke,
} from './requests/lease.ts';
import type { Payload, Request, RequestHeader } from './types.ts';

/*
 * etcdserverpb.InternalRaftRequest (api raft_internal.proto): 100 header, 1 ID, 2 v2 (not in 3.7),
 * then one optional field per request kind. These are not a oneof: if several are set, the first in
 * etcd's dispatch order wins (server apply: Apply, dispatch).
 *
 * RequestHeader: 1 ID, 2 username, 3 auth_revision.
 */

interface Kind {
  readonly field: number;
  readonly decode: (reader: Reader) => Request;
}

/** In etcd's dispatch order. */
export const REQUEST_FIELDS: Readonly<Record<Request['kind'], Kind>> = {
  'cluster-version-set': { field: 1300, decode: decodeClusterVersionSet },
  'cluster-member-attr-set': { field: 1301, decode: decodeClusterMemberAttrSet },
  'downgrade-info-set': { field: 1302, decode: decodeDowngradeInfoSet },
  'downgrade-version-test': { field: 9900, decode: emptyRequest('downgrade-version-test') },
  range: { field: 3, decode: decodeRange },
  put: { field: 4, decode: decodePut },
  'delete-range': { field: 5, decode: decodeDeleteRange },
  txn: { field: 6, decode: decodeTxn },
  compaction: { field: 7, decode: decodeCompaction },
  'lease-grant': { field: 8, decode: decodeLeaseGrant },
  'lease-revoke': { field: 9, decode: decodeLeaseRevoke },
  'lease-checkpoint': { field: 11, decode: decodeLeaseCheckpoint },
  alarm: { field: 10, decode: decodeAlarm },
  authenticate: { field: 1012, decode: emptyRequest('authenticate') },
  'auth-enable': { field: 1000, decode: emptyRequest('auth-enable') },
  'auth-disable': { field: 1011, decode: emptyRequest('auth-disable') },
  'auth-status': { field: 1013, decode: emptyRequest('auth-status') },
  'user-add': { field: 1100, decode: decodeUserAdd },
  'user-delete': { field: 1101, decode: decodeUserDelete },
  'user-change-password': { field: 1103, decode: decodeUserChangePassword },
  'user-grant-role': { field: 1104, decode: decodeUserGrantRole },
  'user-get': { field: 1102, decode: decodeUserGet },
  'user-revoke-role': { field: 1105, decode: decodeUserRevokeRole },
  'role-add': { field: 1200, decode: decodeRoleAdd },
  'role-grant-permission': { field: 1203, decode: decodeRoleGrantPermission },
  'role-get': { field: 1202, decode: decodeRoleGet },
  'role-revoke-permission': { field: 1204, decode: decodeRoleRevokePermission },
  'role-delete': { field: 1201, decode: decodeRoleDelete },
  'user-list': { field: 1106, decode: emptyRequest('user-list') },
  'role-list': { field: 1107, decode: emptyRequest('role-list') },
};

const KINDS = Object.values(REQUEST_FIELDS);
const RANK = new Map(KINDS.map(({ field }, rank) => [field, rank]));
const NO_NAME = '' as ByteString;
const NO_HEADER: RequestHeader = { id: 0n, username: NO_NAME, authRevision: 0 };

/** Decoding rules that depend on the source's minor version. */
interface PayloadOptions {
  /**
   * Up to 3.6, data that does not parse as an InternalRaftRequest is a bare v2 request
   * (pbutil.MaybeUnmarshal).
   */
  readonly v2Requests: boolean;
}

/**
 * Decodes a normal entry's data as a member does: as an InternalRaftRequest or, failing that, as a
 * bare v2 request. The envelope's own fields must have the right wire types; those of the requests
 * inside it need not.
 *
 * Throws WireError. Its code is WIRE_EMPTY_REQUEST if no request is set, which would also crash
 * every member.
 */
export function decodePayload(data: Uint8Array, options: PayloadOptions): Payload {
  if (data.length === 0) return { kind: 'empty' };
  let envelope: Envelope;
  try {
    envelope = decodeEnvelope(data, options);
  } catch (error) {
    if (!(error instanceof WireError) || !options.v2Requests) throw error;
    return decodeAsV2(data, error);
  }
  if (envelope.v2 !== undefined) return decodeV2Request(envelope.v2);
  if (envelope.request === undefined) {
    throw new WireError('request is of an unknown kind', 0, 'WIRE_EMPTY_REQUEST');
  }
  const header = envelope.header;
  return {
    kind: 'v3',
    header: envelope.id === 0n ? header : { ...header, id: envelope.id },
    request: envelope.request,
  };
}

/**
 * If the data is not a v2 request either, throws the v3 error, since nearly all entries are meant
 * to be v3.
 */
function decodeAsV2(data: Uint8Array, v3Error: WireError): Payload {
  try {
    return decodeV2Request(data);
  } catch (error) {
    throw error instanceof WireError ? v3Error : error;
  }
}

interface Envelope {
  readonly id: bigint;
  readonly header: RequestHeader;
  readonly v2: Uint8Array | undefined;
  readonly request: Request | undefined;
}

function decodeEnvelope(data: Uint8Array, options: PayloadOptions): Envelope {
  const reader = new Reader(data);
  let id = 0n;
  let header = NO_HEADER;
  let v2: Uint8Array | undefined;
  let request: Request | undefined;
  let bestRank = KINDS.length;
  while (!reader.done) {
    const tag = reader.tag();
    const field = tag >>> 3;
    const rank = RANK.get(field);
    if (rank !== undefined) {
      reader.expect(tag, 2);
      // Decode every request, since a malformed one invalidates the entry, but keep the first in
      // dispatch order.
      const decoded = (KINDS[rank] as Kind).decode(reader.nested());
      if (rank <= bestRank) {
        bestRank = rank;
        request = decoded;
      }
    } else if (field === 1) {
      reader.expect(tag, 0);
      id = reader.uint64();
    } else if (field === 100) {
      reader.expect(tag, 2);
      header = decodeHeader(reader.nested());
    } else if (field === 2 && options.v2Requests) {
      reader.expect(tag, 2);
      v2 = reader.slice();
      // This field must be a valid message. In a bare v2 request it holds the method ("PUT"), which
      // fails the check.
      checkV2(v2);
    } else {
      reader.skip(tag);
    }
  }
  return { id, header, v2, request };
}

function checkV2(bytes: Uint8Array): void {
  const reader = new Reader(bytes);
  while (!reader.done) {
    const tag = reader.tag();
    const field = tag >>> 3;
    if (field <= 17)
      reader.expect(tag, field === 2 || field === 3 || field === 4 || field === 6 ? 2 : 0);
    reader.skip(tag);
  }
}

function decodeHeader(reader: Reader): RequestHeader {
  let id = 0n;
  let username = NO_NAME;
  let authRevision = 0;
  while (!reader.done) {
    const tag = reader.tag();
    const field = tag >>> 3;
    if (field <= 3) reader.expect(tag, field === 2 ? 2 : 0);
    if (field === 1) id = reader.uint64();
    else if (field === 2) username = reader.byteString();
    else if (field === 3) authRevision = reader.uint();
    else reader.skip(tag);
  }
  return { id, username, authRevision };
}

/*
 * etcdserverpb.Request of the v2 store (3.4 to 3.6; etcdserver.proto). Every scalar is written,
 * even when zero:
 *
 *   1 ID  2 Method  3 Path  4 Val  5 Dir  6 PrevValue  7 PrevIndex  8 PrevExist  9 Expiration
 *   10 Wait  11 Since  12 Recursive  13 Sorted  14 Quorum  15 Time  16 Stream  17 Refresh
 */

const STRING_FIELDS = new Set([2, 3, 4, 6]);

function decodeV2Request(data: Uint8Array): Extract<Payload, { kind: 'v2' }> {
  const reader = new Reader(data);
  let method = '';
  let path = '';
  let value = '';
  while (!reader.done) {
    const tag = reader.tag();
    const field = tag >>> 3;
    if (field > 17) {
      reader.skip(tag);
    } else if (STRING_FIELDS.has(field)) {
      reader.expect(tag, 2);
      const text = reader.text();
      if (field === 2) method = text;
      else if (field === 3) path = text;
      else if (field === 4) value = text;
    } else {
      reader.expect(tag, 0);
      reader.uint64();
    }
  }
  if (method === '') throw new WireError('v2 request has no method', 0);
  return { kind: 'v2', method, path, value };
}
