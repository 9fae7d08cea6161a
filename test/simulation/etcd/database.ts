import type { FileHandle } from 'node:fs/promises';
import { type ByteString, EMPTY_BYTES } from '../../../src/base/model/bytes.ts';
import type { Position } from '../../../src/base/model/position.ts';
import { DatabaseWriter, elementOf } from '../../../src/etcd/bbolt/database-writer.ts';
import { encodeKeyValue } from '../../../src/etcd/wire/backend-encode.ts';
import { BucketName, encodeRevision } from '../../../src/storage/snapshot/schema.ts';
import { SnapshotFile } from '../../../src/storage/snapshot/snapshot-file.ts';
import { randomUUID } from '../edge/crypto.ts';
import { open, readFile, writeFile } from '../edge/fs.ts';
import {
  type AppliedState,
  CLUSTER_VERSION,
  memberJson,
  membershipOf,
  PRIMARY_KEY,
  PROMOTION_KEY,
  WRITE_PREFIX,
  type Write,
  writesOf,
} from './applied-state.ts';

/* Converts between a member's state and the bbolt file that etcd would have. */

type Row = readonly [key: string | Uint8Array, value: string | Uint8Array];

export function uint64(value: number | bigint): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE(BigInt(value));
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
  let lastWrite: Write | undefined;
  let promotionKey: string | undefined;
  let primaryRecord: string | undefined;
  for await (const rows of file.rows()) {
    for (const { key, revision } of rows) {
      if (key.startsWith(WRITE_PREFIX)) lastWrite = { key, revision, previous: lastWrite };
      if (key.startsWith(PRIMARY_KEY)) primaryRecord = key.slice(PRIMARY_KEY.length);
      if (key.startsWith(PROMOTION_KEY)) promotionKey = key.slice(PROMOTION_KEY.length);
    }
  }
  const { revision, compactRevision: compacted } = file.meta;
  const { members, removed } = file.meta.membership;
  return {
    membership: membershipOf(members.values(), removed),
    revision,
    compacted,
    lastWrite,
    promotionKey,
    primaryRecord,
  };
}

function bucketsOf(state: AppliedState, { index, term }: Position): Record<string, Row[]> {
  const { membership, revision, compacted, lastWrite } = state;
  const keys = writesOf(state).map(write => keyRow(write.key, write.revision));
  if (revision > Math.max(lastWrite?.revision ?? 1, compacted)) keys.push(keyRow('skip', revision));
  // The model's rows have no values, and no write has revision 1.
  if (state.promotionKey) keys.push(keyRow(PROMOTION_KEY + state.promotionKey, 1));
  if (state.primaryRecord) keys.push(keyRow(PRIMARY_KEY + state.primaryRecord, 1, 1));
  const meta: Row[] = [
    ['consistent_index', uint64(index)],
    ['term', uint64(term)],
  ];
  if (compacted >= 0) meta.push(['finishedCompactRev', encodeRevision(compacted)]);
  return {
    key: keys,
    meta,
    members: [...membership.members].map(([id, member]) => [id.toString(16), memberJson(member)]),
    members_removed: [...membership.removed].map(id => [id.toString(16), 'removed']),
    cluster: [['clusterVersion', CLUSTER_VERSION]],
  };
}

function keyRow(key: string, revision: number, sub = 0): Row {
  const revisions = { createRevision: revision, modRevision: revision, version: 1 };
  const row = { key: key as ByteString, ...revisions, value: EMPTY_BYTES, lease: 0n };
  return [Buffer.concat([uint64(revision), Buffer.from('_'), uint64(sub)]), encodeKeyValue(row)];
}
