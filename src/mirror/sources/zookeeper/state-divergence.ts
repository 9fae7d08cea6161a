import type { ByteString } from '../../../base/model/bytes.ts';
import type { KeyHead, StateReader } from '../../../base/model/changes.ts';
import { successor } from '../../../base/model/ranges.ts';
import { yieldTurn } from '../../../base/util/yield-turn.ts';
import type { KeySnapshot } from '../../../storage/snapshot/snapshot-file.ts';
import { ancestorsOf } from './keys.ts';
import { hex } from './packets.ts';
import type { DataTree, TreeNode } from './tree.ts';

/** Keys checked per turn of the event loop, which takes a few milliseconds. */
const KEYS_PER_TURN = 1_000;

/**
 * The parts of the local state that are needed here. The state holds the replicated nodes as etcd
 * keys: `modRevision` holds the mzxid, and `lease` the owning session.
 */
export type KnownState = Pick<StateReader, 'getKeyHead' | 'scanKeys'> & {
  /** The last transaction in the state. */
  readonly resolved: { readonly index: number };
};

/**
 * Returns the reason why a snapshot cannot be a later version of the ensemble that the local state
 * came from, or undefined if it can. ZooKeeper has no cluster ID, and the zxids of any two
 * ensembles look alike. But a node last written by an applied transaction must be the same in both,
 * a node deleted since must have advanced its parent's pzxid and be among the children that the
 * parent has counted, and at least one node must survive from that time. This detects a different
 * ensemble, or one restored from a backup. A node may still have been lost if nothing here
 * contradicts its deletion, which is for the gate to weigh (pipeline/compare-histories.ts).
 *
 * An ephemeral node that appears or vanishes proves nothing. One server may keep it after its
 * session has ended (ZOOKEEPER-2355), and a new leader removes such nodes without a transaction
 * (ZooKeeperServer.loadData).
 *
 * @param tree the tree of the snapshot, or a later one
 * @param isCommon returns true for paths that were read for both the snapshot and the state
 */
export async function findStateDivergence(
  snapshot: KeySnapshot,
  tree: DataTree,
  known: KnownState,
  isCommon: (path: ByteString) => boolean,
): Promise<string | undefined> {
  for await (const rows of snapshot.rows()) {
    for (const { key, record } of rows) {
      if (record === undefined || record.lease !== 0n || !isCommon(key)) continue;
      const { index } = known.resolved;
      // A node that was written or deleted since proves nothing.
      if (record.modRevision > index || !isCurrent(tree, key, record)) continue;
      const before = known.getKeyHead(key);
      // The local state has the same write, or an ephemeral node, which proves nothing.
      if (before?.modRevision === record.modRevision || (before?.lease ?? 0n) !== 0n) continue;
      const replicatedZxid = before === undefined ? 'none' : hex(before.modRevision);
      return `${JSON.stringify(key)} was written by transaction ${hex(record.modRevision)}, but its last replicated write at ${hex(index)} was ${replicatedZxid}`;
    }
  }
  return await findLostNodes(tree, known, isCommon);
}

/** Checks that the persistent keys of the state are unchanged or accounted for, and that they were not all replaced. */
async function findLostNodes(
  tree: DataTree,
  known: KnownState,
  isCommon: (path: ByteString) => boolean,
): Promise<string | undefined> {
  const survivors = new Survivors();
  const families = new Families();
  let from: ByteString | undefined = '' as ByteString;
  while (from !== undefined) {
    let [last, count]: [ByteString | undefined, number] = [undefined, 0];
    const { index } = known.resolved;
    for (const [key, record] of known.scanKeys(from, undefined)) {
      if (record.lease === 0n && isCommon(key)) {
        const path = Buffer.from(key, 'latin1');
        const node = tree.find(path);
        if (node === undefined && !isAccountedFor(path, tree, index)) {
          return `${JSON.stringify(key)} existed at ${hex(index)}, and has disappeared without being deleted`;
        }
        if (node?.modified === record.modRevision && !tree.hasValue(path, record.value)) {
          return `${JSON.stringify(key)} has a different value than the one replicated from transaction ${hex(node.modified)}`;
        }
        families.count(key, record.modRevision, node === undefined);
        const isLost = node === undefined || node.created > record.modRevision;
        // An empty node at the top of the scope may be a container, which is removed with its last
        // ephemeral child.
        const mayBeContainer =
          record.value.length === 0 && !isCommon(ancestorsOf(key).at(-1) ?? key);
        if (!(isLost && mayBeContainer)) survivors.count(node, record.modRevision);
      }
      last = key;
      count += 1;
      if (count === KEYS_PER_TURN) break;
    }
    from = count === KEYS_PER_TURN && last !== undefined ? successor(last) : undefined;
    await yieldTurn();
  }
  return survivors.divergence(known.resolved.index) ?? families.divergence(tree);
}

interface Family {
  children: number;
  /** The earliest of the transactions that last wrote each child. */
  firstWrite: number;
  hasVanishedChild: boolean;
}

/**
 * Counts the replicated children of each node. ZooKeeper counts the children that a node has ever
 * had, so a lower number there shows that the missing ones were never created.
 */
class Families {
  readonly #byParent = new Map<ByteString, Family>();

  count(key: ByteString, zxid: number, hasVanished: boolean): void {
    const parent = ancestorsOf(key).at(-1);
    if (parent === undefined || parent === key) return;
    const fresh = { children: 0, firstWrite: zxid, hasVanishedChild: false };
    const family = this.#byParent.get(parent) ?? fresh;
    family.children += 1;
    family.firstWrite = Math.min(family.firstWrite, zxid);
    family.hasVanishedChild ||= hasVanished;
    this.#byParent.set(parent, family);
  }

  divergence(tree: DataTree): string | undefined {
    for (const [key, { children, firstWrite, hasVanishedChild }] of this.#byParent) {
      const parent = hasVanishedChild ? tree.find(Buffer.from(key, 'latin1')) : undefined;
      // A parent that was created again has started a new count.
      if (parent === undefined || parent.created > firstWrite) continue;
      if (parent.childrenCreated < children)
        return `${children} children of ${JSON.stringify(key)} were replicated, but it has only ever had ${parent.childrenCreated}`;
    }
    return undefined;
  }
}

/**
 * Looks for at least one node that links the snapshot to what was replicated. If all nodes of a
 * different ensemble have higher zxids, nothing contradicts the local state: it merely looks as if
 * everything had been deleted.
 */
export class Survivors {
  #expected = 0;
  #found = 0;

  /** Counts a replicated persistent node that existed at `zxid`; `node` is what the snapshot has at its path. */
  count(node: TreeNode | undefined, zxid: number): void {
    // The root exists in every ensemble, and no transaction created it.
    if (node?.created === 0) return;
    this.#expected += 1;
    if (node !== undefined && node.created <= zxid) this.#found += 1;
  }

  /** Returns the reason if nodes were counted and none of them remains. */
  divergence(index: number): string | undefined {
    if (this.#expected === 0 || this.#found > 0) return undefined;
    return `none of the ${this.#expected} persistent nodes that it had at ${hex(index)} remains: it is a different ensemble, or they were all deleted while etcd-syncer was disconnected`;
  }
}

/**
 * Returns true when the node exists, or its nearest existing ancestor was created or had its children changed after
 * `index`. The latter only makes a deletion possible, because a change of any child advances the pzxid.
 */
export function isAccountedFor(path: Buffer, tree: DataTree, index: number): boolean {
  if (tree.has(path)) return true;
  for (let end = path.lastIndexOf(0x2f); end >= 0; end = path.lastIndexOf(0x2f, end - 1)) {
    const changed = tree.childrenChanged(path.subarray(0, end));
    if (changed !== undefined) return changed > index;
    if (end === 0) return false;
  }
  return false;
}

/** Returns true when a snapshot row is the newest version of its key. */
export function isCurrent(
  tree: DataTree,
  key: ByteString,
  { modRevision }: Pick<KeyHead, 'modRevision'>,
): boolean {
  return tree.find(Buffer.from(key, 'latin1'))?.modified === modRevision;
}
