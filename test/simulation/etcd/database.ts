import type { FileHandle } from 'node:fs/promises';
import type { Position } from '../../../src/base/model/position.ts';
import { DatabaseWriter, elementOf } from '../../../src/etcd/bbolt/database-writer.ts';
import { BucketName } from '../../../src/storage/snapshot/schema.ts';
import { SnapshotFile } from '../../../src/storage/snapshot/snapshot-file.ts';
import { randomUUID } from '../edge/crypto.ts';
import { open, readFile, writeFile } from '../edge/fs.ts';
import { type AppliedState, AUTH_REVISION, CLUSTER_VERSION } from './applied-state.ts';
import { memberJson, membershipOf } from './membership.ts';
import { rowKey } from './store/hash.ts';
import { Store, type StoredRow } from './store/store.ts';
import { Alarm } from './wire/admin.ts';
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

export async function decodeDatabase(bytes: Buffer): Promise<AppliedState> {
  const path = `/${randomUUID()}`;
  await writeFile(path, bytes);
  const file = await SnapshotFile.open(path);
  const rows: StoredRow[] = [];
  for await (const leaf of file.leaves(BucketName.Key))
    for (let i = 0; i < leaf.count; i += 1) rows.push(decodeRow(leaf.key(i), leaf.value(i)));
  const leases: Lease[] = [];
  for await (const leaf of file.leaves(BucketName.Lease))
    for (let i = 0; i < leaf.count; i += 1) leases.push(Lease.decode(leaf.value(i)));
  const { compactRevision, finishedCompactRevision, membership, alarms } = file.meta;
  return {
    membership: membershipOf(membership.members.values(), membership.removed),
    store: Store.of(rows, finishedCompactRevision, compactRevision),
    leases: new Map(leases.map(lease => [lease.id, lease])),
    alarms,
  };
}

function bucketsOf(state: AppliedState, { index, term }: Position): Record<string, Element[]> {
  const { membership, store, leases, alarms } = state;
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
    auth: [['authRevision', uint64(AUTH_REVISION)]],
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
