import type { FileHandle } from 'node:fs/promises';
import type { ByteString } from '../../base/model/bytes.ts';
import type { Member } from '../../base/model/changes.ts';
import type { Position } from '../../base/model/position.ts';
import { DatabaseWriter, type Element, elementOf } from '../../etcd/bbolt/database-writer.ts';
import type { Page } from '../../etcd/bbolt/page.ts';
import { BucketName, encodeRevision } from '../../storage/snapshot/schema.ts';
import type { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';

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
}

/**
 * Writes a database for the standby's members: a row-by-row copy of the snapshot, with the
 * standby's member list and log position. Holds only one page per tree level in memory. Returns the
 * size of the database in bytes.
 */
export async function writeStandbyDatabase(
  handle: FileHandle,
  snapshot: SnapshotFile,
  identity: StandbyIdentity,
  signal: AbortSignal,
): Promise<number> {
  const { removed = [] } = identity;
  const database = new DatabaseWriter(handle);
  const changed = new Map<ByteString, readonly Element[]>([
    [BucketName.Members, memberElements(identity.members)],
    [BucketName.MembersRemoved, sorted(removed.map(id => textElement(id.toString(16), 'removed')))],
    [BucketName.Cluster, [textElement('clusterVersion', identity.clusterVersion)]],
    [BucketName.Meta, await metaElements(snapshot, identity)],
  ]);
  for (const name of Object.values(BucketName)) {
    const replacement = changed.get(name);
    await database.bucket(
      name,
      replacement === undefined ? rowsOf(snapshot, name, signal) : [replacement],
    );
  }
  return await database.end();
}

async function* rowsOf(
  snapshot: SnapshotFile,
  name: ByteString,
  signal: AbortSignal,
): AsyncGenerator<readonly Element[]> {
  for await (const leaf of snapshot.leaves(name)) {
    signal.throwIfAborted();
    yield Array.from({ length: leaf.count }, (_, i) => elementAt(leaf, i));
  }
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
  const replaced = new Map<string, Uint8Array>([
    ['confState', Buffer.from(`{"voters":[${voters.join(',')}],"auto_leave":false}`)],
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

/**
 * Encodes members as etcd does (membership.Member). The ID is spliced in, because JSON.stringify
 * cannot encode 64-bit integers.
 */
function memberElements(members: readonly Member[]): readonly Element[] {
  const elements = members.map(({ id, name, peerUrls, clientUrls, isLearner }) => {
    const rest = JSON.stringify({
      peerURLs: peerUrls,
      ...(isLearner ? { isLearner } : {}),
      ...(name === '' ? {} : { name }),
      ...(clientUrls.length === 0 ? {} : { clientURLs: clientUrls }),
    });
    return textElement(id.toString(16), `{"id":${id},${rest.slice(1)}`);
  });
  return sorted(elements);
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
