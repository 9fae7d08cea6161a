import { open } from 'node:fs/promises';
import { dirname } from 'node:path';
import { type ByteString, EMPTY_BYTES, toByteString } from '../../base/model/bytes.ts';
import type { Member } from '../../base/model/changes.ts';
import type { Position } from '../../base/model/position.ts';
import { startTask } from '../../base/tasks.ts';
import { diskSpaceShortage, requireFreeSpace } from '../../base/util/files.ts';
import { DatabaseWriter, type Element, elementOf } from '../../etcd/bbolt/database-writer.ts';
import type { Page } from '../../etcd/bbolt/page.ts';
import type { WrittenDatabase } from '../../etcd/bbolt/patched-database.ts';
import { writeKeyValue } from '../../etcd/wire/backend-encode.ts';
import { encodeMemberJson } from '../../etcd/wire/conf-change.ts';
import { Writer } from '../../etcd/wire/cursor.ts';
import type { PendingSnapshot } from '../../storage/snapshot/pending-snapshots.ts';
import { BucketName, encodeRevision, writeRowKey } from '../../storage/snapshot/schema.ts';
import { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';

/**
 * A file is patched if its keys occupy this share of it. In a sparser one, the free pages would use
 * up too much of the network and of each member's quota, so it is copied if the disk has room.
 */
const MIN_PATCH_DENSITY = 0.75;

/** A snapshot whose trailing hash, if it has one, has been checked. */
export type StoredSnapshot = Pick<PendingSnapshot, 'file' | 'keyPages'>;

/** The standby's metadata, which replaces the source's in a snapshot. */
export interface StandbyIdentity {
  readonly members: readonly Member[];
  /** The IDs that the standby has removed, if the snapshot is its own. */
  readonly removed?: readonly bigint[];
  /** As major.minor.0. */
  readonly clusterVersion: string;
  /** The snapshot's position in the standby's log. */
  readonly position: Position;
  /**
   * Raises the revision to this value and marks all earlier revisions as compacted. The next
   * compaction deletes their rows.
   */
  readonly compactedAt?: number;
  /** Raises the revision without a compaction. The key exists in exactly the skipped revisions. */
  readonly skipTo?: { readonly revision: number; readonly key: Uint8Array };
}

/**
 * Writes a database for the standby's members: the snapshot's data, with the standby's member list
 * and log position. If possible it writes only a patch, which leaves the `key` bucket in the
 * snapshot's file. Otherwise it copies that bucket row by row, like the others.
 */
export async function writeStandbyDatabase(
  path: string,
  { file, keyPages }: StoredSnapshot,
  identity: StandbyIdentity,
  signal: AbortSignal,
): Promise<WrittenDatabase> {
  await using snapshot = await SnapshotFile.open(file, 'known');
  const tree = keyPages ?? (await snapshot.keyPages(signal));
  const fitsCopy = (await diskSpaceShortage(dirname(path), snapshot.meta.bytes)) === undefined;
  const added = skippingRows(snapshot.meta.revision + 1, identity);
  const isPatch =
    added.length === 0 && tree.isRegular && (tree.density >= MIN_PATCH_DENSITY || !fitsCopy);
  if (!isPatch) await requireFreeSpace(dirname(path), snapshot.meta.bytes);
  await using handle = await open(path, 'w', 0o600);
  const kept = isPatch ? { name: BucketName.Key, tree } : undefined;
  const database = new DatabaseWriter(handle, { kept });
  const { removed = [] } = identity;
  const changed = new Map<ByteString, readonly Element[]>([
    [BucketName.Members, memberElements(identity.members)],
    [BucketName.MembersRemoved, sorted(removed.map(id => textElement(id.toString(16), 'removed')))],
    [BucketName.Cluster, [textElement('clusterVersion', identity.clusterVersion)]],
    [BucketName.Meta, await metaElements(snapshot, identity)],
  ]);
  using task = startTask('rewriting a snapshot', 'bytes', isPatch ? 0 : tree.bytes);
  const onLeaf = (leaf: Page): void => {
    signal.throwIfAborted();
    task.advance(leaf.bytes.length);
  };
  for (const name of Object.values(BucketName)) {
    if (name === kept?.name) continue;
    const replacement = changed.get(name);
    await database.bucket(
      name,
      replacement === undefined ? rowsOf(snapshot, name, added, onLeaf) : [replacement],
    );
  }
  return { path, bytes: await database.end(), base: kept && { path: file, tree } };
}

async function* rowsOf(
  snapshot: SnapshotFile,
  name: ByteString,
  addedKeys: readonly Element[],
  onLeaf: (leaf: Page) => void,
): AsyncGenerator<readonly Element[]> {
  for await (const leaf of snapshot.leaves(name)) {
    onLeaf(leaf);
    yield Array.from({ length: leaf.count }, (_, i) => elementAt(leaf, i));
  }
  if (name === BucketName.Key) yield addedKeys;
}

/** etcd continues from the revision of the last row, and accepts gaps between rows (mvcc, store.restore). */
function skippingRows(first: number, { skipTo }: StandbyIdentity): readonly Element[] {
  if (skipTo === undefined) return [];
  const put = {
    createRevision: first,
    modRevision: first,
    version: 1,
    lease: 0n,
    value: EMPTY_BYTES,
  };
  const row = (revision: number, record?: typeof put): Element => {
    const rowKey = new Writer();
    writeRowKey(rowKey, revision, 0, record === undefined);
    const value = writeKeyValue(new Writer(), toByteString(skipTo.key), record);
    return elementOf(rowKey.finish(), value.finish());
  };
  return [row(first, put), row(skipTo.revision)];
}

function elementAt(leaf: Page, index: number): Element {
  const start = leaf.keyStart(index);
  return {
    bytes: leaf.bytes,
    start,
    keySize: leaf.keySize(index),
    valueSize: leaf.valueSize(index),
  };
}

async function metaElements(
  snapshot: SnapshotFile,
  { members, position, compactedAt }: StandbyIdentity,
): Promise<readonly Element[]> {
  const voters = members.filter(({ isLearner }) => !isLearner).map(({ id }) => id);
  const learners = members.filter(({ isLearner }) => isLearner).map(({ id }) => id);
  const ids = `"voters":[${voters}]${learners.length > 0 ? `,"learners":[${learners}]` : ''}`;
  const replaced = new Map<string, Uint8Array>([
    ['confState', Buffer.from(`{${ids},"auto_leave":false}`)],
    ['consistent_index', uint64(position.index)],
    ['term', uint64(position.term)],
  ]);
  if (compactedAt !== undefined) {
    replaced.set('scheduledCompactRev', encodeRevision(compactedAt));
    replaced.set('finishedCompactRev', encodeRevision(compactedAt));
  }
  const elements = [...replaced].map(([key, value]) => elementOf(Buffer.from(key), value));
  for await (const leaf of snapshot.leaves(BucketName.Meta)) {
    for (let i = 0; i < leaf.count; i += 1) {
      if (!replaced.has(leaf.key(i).toString())) elements.push(elementAt(leaf, i));
    }
  }
  return sorted(elements);
}

function memberElements(members: readonly Member[]): readonly Element[] {
  return sorted(members.map(each => textElement(each.id.toString(16), encodeMemberJson(each))));
}

function sorted(elements: readonly Element[]): readonly Element[] {
  const keyOf = ({ bytes, start, keySize }: Element): Uint8Array =>
    bytes.subarray(start, start + keySize);
  return [...elements].sort((a, b) => Buffer.compare(keyOf(a), keyOf(b)));
}

function textElement(key: string, value: string): Element {
  return elementOf(Buffer.from(key), Buffer.from(value));
}

function uint64(value: number): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE(BigInt(value));
  return bytes;
}
