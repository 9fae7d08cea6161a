import type { Connection } from './connection.ts';
import { JuteError, type JuteReader } from './jute.ts';
import { readAcl } from './transaction.ts';
import { type DataTree, type LoadedNode, type SnapshotNode, STAT_BYTES } from './tree.ts';

/** The path that marks the end of the nodes. */
const END_PATH = Buffer.from('/');
/** The string that a leader sends after a snapshot (LearnerHandler.java). */
const SIGNATURE = 'BenWasHere';
/** The ACL ID of nodes with an open ACL (ReferenceCountedACLCache.OPEN_UNSAFE_ACL_ID). */
const OPEN_ACL_ID = -1n;

/**
 * Reads a snapshot into an empty tree: sessions, the ACL cache, and all nodes. The snapshot is
 * fuzzy, and the transactions concurrent with it follow; see DataTree.apply. Throws JuteError on
 * malformed data.
 *
 * @param onNodes called with each group of received nodes, while their bytes are valid; reading
 *   resumes when it resolves
 */
export async function readSnapshot(
  connection: Connection,
  tree: DataTree,
  onNodes: (nodes: readonly SnapshotNode[]) => Promise<void>,
): Promise<void> {
  await readEach(connection, reader => {
    tree.sessions.set(BigInt.asUintN(64, reader.long()), Math.max(0, reader.int()));
  });
  const openAclIds = new Set([OPEN_ACL_ID]);
  await readEach(connection, reader => {
    const id = reader.long();
    if (readAcl(reader)) openAclIds.add(id);
  });
  let isComplete = false;
  while (!isComplete) {
    const nodes: SnapshotNode[] = [];
    for (;;) {
      const stored = connection.tryRead(readNode);
      isComplete = stored?.path.equals(END_PATH) === true;
      if (stored === undefined || isComplete) break;
      const { path, data, stat, acl } = stored;
      tree.load({ path, data, stat, isOpen: openAclIds.has(acl) });
      nodes.push({ path, data });
    }
    if (nodes.length > 0) await onNodes(nodes);
    if (!isComplete) await connection.waitForData();
  }
  const signature = await connection.read(reader => reader.text());
  if (signature !== SIGNATURE)
    throw new JuteError('the snapshot does not end with the expected signature');
}

/** Reads a count, and then that many records. */
async function readEach(connection: Connection, read: (reader: JuteReader) => void): Promise<void> {
  const count = await connection.read(reader => reader.count());
  for (let i = 0; i < count; i += 1) {
    await connection.read(reader => {
      read(reader);
      return true;
    });
  }
}

interface StoredNode extends Omit<LoadedNode, 'isOpen'> {
  readonly acl: bigint;
}

/** Reused for every node; the tree copies it. */
const STAT = Buffer.alloc(STAT_BYTES);

/**
 * Reads path, data, ACL ID and stat. The stat is reordered: pzxid is last on the wire, but third in
 * the digest.
 */
function readNode(reader: JuteReader): StoredNode {
  const path = reader.buffer();
  // The end marker has no other fields.
  if (path.equals(END_PATH)) return { path, data: path, acl: 0n, stat: path };
  const data = reader.buffer();
  const acl = reader.long();
  const at = reader.pos;
  reader.skip(STAT_BYTES);
  const { bytes } = reader;
  bytes.copy(STAT, 0, at, at + 16); // czxid, mzxid
  bytes.copy(STAT, 16, at + 52, at + 60); // pzxid
  bytes.copy(STAT, 24, at + 16, at + 52); // ctime, mtime, versions, owner
  return { path, data, acl, stat: STAT };
}
