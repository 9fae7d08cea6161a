import { type ByteString, EMPTY_BYTES, sliceToByteString } from '../../base/model/bytes.ts';
import type { AuthMutation, User } from '../../base/model/changes.ts';
import { Writer } from '../../etcd/wire/cursor.ts';
import { REQUEST_FIELDS } from '../../etcd/wire/internal-raft-request.ts';
import { writeDeleteOp, writePutOp } from '../../etcd/wire/txn-encode.ts';
import type { Request } from '../../etcd/wire/types.ts';
import { rowsIn } from '../entry-codec.ts';
import { fieldsOf } from '../messages.ts';

/* Composes requests that have the effects which a watch or a poll has shown. Pure. */

export interface EncodedRequest {
  readonly kind: Request['kind'];
  readonly body: Writer;
}

/**
 * Returns the data of a raft entry.
 *
 * @param revision the cluster's revision after the request. As its ID, it lets a replay check its result.
 */
export function entryDataOf({ kind, body }: EncodedRequest, revision: number): Uint8Array {
  return new Writer(body.length + 32)
    .uintField(1, revision)
    .bytesField(REQUEST_FIELDS[kind].field, body.finish())
    .take();
}

/** @param onLease is called for each key that the revision attaches to a lease */
export function txnRequest(events: Uint8Array, onLease: (id: bigint) => void): EncodedRequest {
  const body = new Writer(events.length);
  for (const { bytes, isPut } of rowsIn(events)) {
    const { keyStart, keyEnd, valueStart, valueEnd, lease } = fieldsOf(bytes);
    const key = sliceToByteString(bytes, keyStart, keyEnd);
    if (isPut) writePutOp(body, key, bytes.subarray(valueStart, valueEnd), lease);
    else writeDeleteOp(body, key, '' as ByteString);
    if (isPut && lease !== 0n) onLease(lease);
  }
  return { kind: 'txn', body };
}

export function grantRequest(id: bigint, ttl: number): EncodedRequest {
  return { kind: 'lease-grant', body: new Writer().uintField(1, ttl).int64Field(2, id) };
}

export function revokeRequest(id: bigint): EncodedRequest {
  return { kind: 'lease-revoke', body: new Writer().int64Field(1, id) };
}

export function compactionRequest(revision: number): EncodedRequest {
  return { kind: 'compaction', body: new Writer().uintField(1, revision) };
}

/** etcd/wire/requests/auth.ts lists the fields. */
export function authRequest(mutation: AuthMutation): EncodedRequest {
  const { kind } = mutation;
  switch (kind) {
    case 'enable':
    case 'disable':
      return { kind: `auth-${kind}`, body: strings() };
    case 'user-add': {
      const { user } = mutation;
      const options = new Writer().boolField(1, user.noPassword === true).take();
      return { kind, body: strings(user.name).bytesField(3, options).textField(4, hashOf(user)) };
    }
    case 'user-change-password':
      return { kind, body: strings(mutation.user.name).textField(3, hashOf(mutation.user)) };
    case 'user-delete':
    case 'role-add':
    case 'role-delete':
      return { kind, body: strings(mutation.name) };
    case 'user-grant-role':
    case 'user-revoke-role':
      return { kind, body: strings(mutation.user, mutation.role) };
    case 'role-grant-permission': {
      const { permType, key, rangeEnd } = mutation.permission;
      const permission = new Writer().uintField(1, permType);
      permission.byteStringField(2, key).byteStringField(3, rangeEnd);
      return { kind, body: strings(mutation.name).bytesField(2, permission.take()) };
    }
    case 'role-revoke-permission':
      return { kind, body: strings(mutation.name, mutation.key, mutation.rangeEnd) };
  }
}

/** Writes the fields from 1 on. */
function strings(...values: ByteString[]): Writer {
  return values.reduce((writer, value, i) => writer.byteStringField(i + 1, value), new Writer());
}

function hashOf({ password }: User): string {
  return Buffer.from(password === 'unknown' ? EMPTY_BYTES : password).toString('base64');
}
