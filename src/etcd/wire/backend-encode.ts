import type { ByteString } from '../../base/model/bytes.ts';
import type { KeyRecord, Role, User } from '../../base/model/changes.ts';
import { Writer } from './cursor.ts';

/*
 * Encodes the records in etcd's bbolt backend, for the snapshot files that etcd-syncer writes.
 * backend.ts decodes them and lists their fields. Like etcd, it omits fields that have their
 * default value (proto3).
 */

/** Room for a KeyValue's numeric fields, tags and lengths. */
const FIELDS_BYTES = 64;

/** Writes a row of the `key` bucket. Without a record it is a tombstone, which has only the key. */
export function writeKeyValue(writer: Writer, key: ByteString, record?: KeyRecord): Writer {
  writer.byteStringField(1, key);
  if (record === undefined) return writer;
  const { createRevision, modRevision, version, value, lease } = record;
  writer.uintField(2, createRevision).uintField(3, modRevision).uintField(4, version);
  if (value.length > 0) writer.bytesField(5, value);
  if (lease !== 0n) writer.int64Field(6, lease);
  return writer;
}

export function encodeKeyValue(row: KeyRecord & { readonly key: ByteString }): Uint8Array {
  const { key, value } = row;
  return writeKeyValue(new Writer(key.length + value.length + FIELDS_BYTES), key, row).take();
}

export function encodeTombstone(key: ByteString): Uint8Array {
  return writeKeyValue(new Writer(key.length + FIELDS_BYTES), key).take();
}

/** @param ttl in seconds. The lease is stored with its full TTL remaining */
export function encodeLease(id: bigint, ttl: number): Uint8Array {
  return new Writer(32).int64Field(1, id).uintField(2, ttl).take();
}

export function encodeUser(user: User): Uint8Array {
  const writer = new Writer().byteStringField(1, user.name);
  // A user whose password is unknown is stored without one, and cannot log in.
  if (user.password !== 'unknown') writer.bytesField(2, user.password);
  for (const role of user.roles) writer.byteStringField(3, role);
  if (user.noPassword !== undefined) {
    writer.bytesField(4, user.noPassword ? new Writer(2).boolField(1, true).take() : NO_OPTIONS);
  }
  return writer.take();
}

export function encodeRole(role: Role): Uint8Array {
  const writer = new Writer().byteStringField(1, role.name);
  for (const { permType, key, rangeEnd } of role.permissions) {
    const permission = new Writer(key.length + rangeEnd.length + FIELDS_BYTES);
    if (permType !== 0) permission.uintField(1, permType);
    permission.byteStringField(2, key);
    if (rangeEnd !== '') permission.byteStringField(3, rangeEnd);
    writer.bytesField(2, permission.take());
  }
  return writer.take();
}

const NO_OPTIONS = new Uint8Array(0);
