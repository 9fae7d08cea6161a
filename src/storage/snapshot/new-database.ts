import { type ByteString, fromByteString, int64ToByteString } from '../../base/model/bytes.ts';
import type { AuthState } from '../../base/model/changes.ts';
import { type DatabaseWriter, type Element, elementOf } from '../../etcd/bbolt/database-writer.ts';
import { encodeLease, encodeRole, encodeUser } from '../../etcd/wire/backend-encode.ts';
import { BucketName } from './schema.ts';

/* The common parts of the databases that etcd-syncer writes for `etcdutl snapshot restore`. */

/**
 * Writes all buckets except `key`, `lease` and `meta`, and returns the database's size. The new
 * cluster gets neither members nor alarms.
 */
export async function finishDatabase(
  database: DatabaseWriter,
  auth: AuthState | undefined,
): Promise<number> {
  await database.bucket(BucketName.Auth, [authRows(auth)]);
  await database.bucket(BucketName.AuthUsers, [namedRows(auth?.users, encodeUser)]);
  await database.bucket(BucketName.AuthRoles, [namedRows(auth?.roles, encodeRole)]);
  for (const name of [
    BucketName.Alarm,
    BucketName.Cluster,
    BucketName.Members,
    BucketName.MembersRemoved,
  ]) {
    await database.bucket(name, []);
  }
  return await database.end();
}

/** @param ttl in seconds */
export function leaseRow(id: bigint, ttl: number): Element {
  return elementOf(fromByteString(int64ToByteString(id)), encodeLease(id, ttl));
}

export function uint64Row(name: string, value: number): Element {
  return elementOf(Buffer.from(name), fromByteString(int64ToByteString(BigInt(value))));
}

function authRows(auth: AuthState | undefined): readonly Element[] {
  if (auth === undefined) return [];
  return [
    elementOf(Buffer.from('authEnabled'), Buffer.from([auth.enabled ? 1 : 0])),
    uint64Row('authRevision', auth.revision),
  ];
}

function namedRows<T>(
  records: ReadonlyMap<ByteString, T> = new Map(),
  encode: (record: T) => Uint8Array,
): readonly Element[] {
  return [...records]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([name, record]) => elementOf(fromByteString(name), encode(record)));
}
