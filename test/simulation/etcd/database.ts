import type { FileHandle } from 'node:fs/promises';
import type { ByteString } from '../../../src/base/model/bytes.ts';
import type { Position } from '../../../src/base/model/position.ts';
import { DatabaseWriter, elementOf } from '../../../src/etcd/bbolt/database-writer.ts';
import { BucketName } from '../../../src/storage/snapshot/schema.ts';
import { SnapshotFile } from '../../../src/storage/snapshot/snapshot-file.ts';
import { randomUUID } from '../edge/crypto.ts';
import { open, readFile, writeFile } from '../edge/fs.ts';
import { currentHost } from '../machine/scheduler.ts';
import { type AppliedState, CLUSTER_VERSION } from './applied-state.ts';
import { type AuthStore, NEW_AUTH_STORE } from './auth/store.ts';
import { memberJson, membershipOf } from './membership.ts';
import { rowKey } from './store/hash.ts';
import { Store, type StoredRow } from './store/store.ts';
import { Alarm } from './wire/admin.ts';
import { Role, User } from './wire/auth.ts';
import { KeyValue } from './wire/kv.ts';
import { Lease } from './wire/lease.ts';

/* Converts between a member's state and the bbolt file that etcd would have. */

/** The size that a member reports, whatever it holds. */
export const DATABASE_BYTES = 32 * 1024;
export const QUOTA_BYTES = 2 ** 31;

type Element = readonly [key: string | Uint8Array, value: string | Uint8Array];

export function uint64(value: number | bigint): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE(BigInt.asUintN(64, BigInt(value)));
  return bytes;
}

export async function encodeDatabase(state: AppliedState, position: Position): Promise<Buffer> {
  const path = `/${randomUUID()}`;
  const database = new DatabaseWriter((await open(path, 'w')) as unknown as FileHandle);
  const buckets = bucketsOf(state, position);
  for (const name of Object.values(BucketName)) {
    const elements = (buckets[name] ?? [])
      .map(([key, value]) => [Buffer.from(key), Buffer.from(value)] as const)
      .sort(([a], [b]) => a.compare(b))
      .map(([key, value]) => elementOf(key, value));
    await database.bucket(name, [elements]);
  }
  await database.end();
  return (await readFile(path)) as Buffer;
}

/** A key with this value marks the page that a damaged member has lost. */
export const LOST_VALUE = 'in-the-lost-page';

export function loseKeyPage(database: Buffer): void {
  const pageSize = database.readUInt32LE(24);
  const at = database.indexOf(LOST_VALUE);
  if (at < 0) throw new Error(`no key has the value ${LOST_VALUE}`);
  const start = at - (at % pageSize);
  database.fill(0, start, start + pageSize);
}

export async function decodeDatabase(bytes: Buffer): Promise<AppliedState> {
  const path = `/${randomUUID()}`;
  await writeFile(path, bytes);
  const file = await SnapshotFile.open(path);
  const rows = await readBucket(file, BucketName.Key, decodeRow);
  const leases = await readBucket(file, BucketName.Lease, (_, value) => Lease.decode(value));
  const { compactRevision, finishedCompactRevision, membership, alarms } = file.meta;
  const auth = await readAuth(file);
  currentHost().disk.remove(path);
  return {
    membership: membershipOf(membership.members.values(), membership.removed),
    store: Store.of(rows, finishedCompactRevision, compactRevision),
    leases: new Map(leases.map(lease => [lease.id, lease])),
    alarms,
    auth,
  };
}

async function readBucket<T>(
  file: SnapshotFile,
  name: ByteString,
  decode: (key: Buffer, value: Buffer) => T,
): Promise<T[]> {
  const decoded: T[] = [];
  for await (const leaf of file.leaves(name))
    for (let i = 0; i < leaf.count; i += 1) decoded.push(decode(leaf.key(i), leaf.value(i)));
  return decoded;
}

async function readAuth(file: SnapshotFile): Promise<AuthStore> {
  const byName = async <T>(bucket: ByteString, decode: (value: Buffer) => T) =>
    new Map(
      await readBucket(file, bucket, (key, value) => [key.toString('latin1'), decode(value)]),
    );
  const settings = await byName(BucketName.Auth, value => Buffer.from(value));
  return {
    isEnabled: settings.get('authEnabled')?.[0] === 1,
    revision: Number(settings.get('authRevision')?.readBigUInt64BE() ?? NEW_AUTH_STORE.revision),
    users: await byName(BucketName.AuthUsers, User.decode),
    roles: await byName(BucketName.AuthRoles, Role.decode),
  };
}

function bucketsOf(state: AppliedState, { index, term }: Position): Record<string, Element[]> {
  const { membership, store, leases, alarms, auth } = state;
  const raw = (name: string): Buffer => Buffer.from(name, 'latin1');
  const meta: Element[] = [
    ['consistent_index', uint64(index)],
    ['term', uint64(term)],
  ];
  if (store.compacted >= 0) {
    const compacted = rowKey({ revision: store.compacted, sub: 0, isTombstone: false });
    meta.push(['scheduledCompactRev', compacted], ['finishedCompactRev', compacted]);
  }
  return {
    key: store.rowsAfter(0).map(row => [rowKey(row), KeyValue.encode(row.kv)]),
    lease: [...leases.values()].map(lease => [uint64(lease.id), Lease.encode(lease)]),
    alarm: alarms.map(alarm => [Alarm.encode(alarm), '']),
    auth: [
      ['authEnabled', Uint8Array.of(Number(auth.isEnabled))],
      ['authRevision', uint64(auth.revision)],
    ],
    authUsers: [...auth.users].map(([name, user]) => [raw(name), User.encode(user)]),
    authRoles: [...auth.roles].map(([name, role]) => [raw(name), Role.encode(role)]),
    meta,
    members: [...membership.members].map(([id, member]) => [id.toString(16), memberJson(member)]),
    members_removed: [...membership.removed].map(id => [id.toString(16), 'removed']),
    cluster: [['clusterVersion', CLUSTER_VERSION]],
  };
}

function decodeRow(key: Buffer, value: Buffer): StoredRow {
  return {
    revision: Number(key.readBigUInt64BE(0)),
    sub: Number(key.readBigUInt64BE(9)),
    isTombstone: key.length > 17,
    kv: KeyValue.decode(value),
  };
}
