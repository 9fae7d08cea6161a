import { SyncerError } from '../../../base/errors/errors.ts';
import { type ByteString, fromByteString } from '../../../base/model/bytes.ts';
import { epochOf } from '../../../base/model/position.ts';
import { Condition } from '../../../base/util/condition.ts';
import { hex } from './packets.ts';
import type { Transaction } from './transaction.ts';
import { DataTree, type NodeData, STAT_BYTES } from './tree.ts';

/** Nodes that a client has read again after watch events. They reflect all changes up to `zxid`. */
export interface NodeBatch {
  readonly zxid: number;
  /** undefined = the server reported that the node does not exist. */
  readonly nodes: ReadonlyMap<ByteString, NodeData | undefined>;
}

/**
 * The received transactions have a gap, or belong to a different history. Only a snapshot can
 * recover from this.
 */
export class BrokenHistoryError extends SyncerError {
  constructor(text: string) {
    super('ZOOKEEPER_COPY', text);
  }
}

/**
 * The local copy of an ensemble since its last snapshot: the tree after the last transaction, and
 * the checks that no transaction is missing. One check is the digest, ZooKeeper's checksum of the
 * whole tree. The copy outlives connections, so a server that still has the later transactions can
 * resume after `zxid`.
 */
export class History {
  /** Notified when a transaction or a batch was applied, but not when a snapshot starts. */
  readonly advanced = new Condition();
  #tree = new DataTree();
  #zxid = 0;
  #isSynced = false;
  #leaderHasQuorum = false;
  #committed = 0;
  #digestMatches = 0;
  #withoutDigest = 0;
  #digestMismatches = 0;
  /**
   * The result of the digest check for the last transaction since the snapshot, if there was one.
   */
  #lastDigestCheck: 'equal' | 'differs' | 'absent' | undefined;
  /** The current connection continues the tree of an earlier one, so only the digest shows that the ensemble is the same. */
  #isResumed = false;

  get tree(): DataTree {
    return this.#tree;
  }

  /** The last transaction in the tree; 0 = none. */
  get zxid(): number {
    return this.#zxid;
  }

  /** True when the tree is exactly the ensemble's at `zxid`. */
  get isSynced(): boolean {
    return this.#isSynced;
  }

  /**
   * The last transaction from a leader that has a quorum; 0 = none yet. Transactions that a leader
   * sends before that are lost if it fails early, so they must not be replicated.
   */
  get committed(): number {
    return this.#committed;
  }

  /** Number of transactions after which the local digest matched the leader's. */
  get digestMatches(): number {
    return this.#digestMatches;
  }

  /**
   * Number of transactions without a digest: before ZooKeeper 3.6, or with
   * `zookeeper.digest.enabled=false`.
   */
  get withoutDigest(): number {
    return this.#withoutDigest;
  }

  /** Number of transactions after which the local digest differed from the leader's. */
  get digestMismatches(): number {
    return this.#digestMismatches;
  }

  /** True when the digests differed after the last transaction. */
  get digestDiffers(): boolean {
    return this.#lastDigestCheck === 'differs';
  }

  /**
   * The zxid after which the next server should resume; 0 requests a snapshot. Without a matching
   * digest, a different ensemble at the same address would go unnoticed, because only a snapshot
   * can be compared with the local state.
   */
  get resumeAfter(): number {
    return this.#lastDigestCheck === undefined || this.#lastDigestCheck === 'equal'
      ? this.#zxid
      : 0;
  }

  /**
   * Starts an empty tree for a fuzzy snapshot, which may also include transactions after `zxid`.
   */
  beginSnapshot(zxid: number): void {
    // Use a new seed, in case the hashes of two paths have collided.
    this.#tree = new DataTree(Math.floor(Math.random() * 2 ** 32));
    this.#zxid = zxid;
    this.#isSynced = false;
    this.#isResumed = false;
    this.#lastDigestCheck = undefined;
  }

  /**
   * An ensemble without transactions sends no snapshot. Every server starts with these nodes
   * (DataTree.java).
   */
  beginEmpty(): void {
    this.beginSnapshot(0);
    const [data, stat] = [Buffer.alloc(0), Buffer.alloc(STAT_BYTES)];
    for (const path of ['', '/zookeeper', '/zookeeper/quota', '/zookeeper/config']) {
      this.#tree.load({ path: Buffer.from(path), data, stat, isOpen: true });
    }
  }

  /** Discards an untrustworthy tree, so that the next server is asked for a snapshot. */
  discard(): void {
    this.beginSnapshot(0);
  }

  /** Records a connection to a new leader, which may not have a quorum yet. */
  markNewConnection(): void {
    this.#leaderHasQuorum = false;
    this.#isResumed = true;
  }

  /**
   * Records that the leader has a quorum, and that all transactions concurrent with the snapshot
   * have arrived.
   */
  markSynced(): void {
    this.#isSynced = true;
    this.#leaderHasQuorum = true;
    this.#committed = Math.max(this.#committed, this.#zxid);
  }

  /**
   * Applies a client's batch in place of the transactions that it covers. Throws
   * BrokenHistoryError.
   */
  applyBatch({ zxid, nodes }: NodeBatch): void {
    if (this.#isSynced && zxid <= this.#zxid) {
      throw new BrokenHistoryError(
        `nodes have changed, but the server's zxid is still ${hex(zxid)}`,
      );
    }
    // Apply deletions last: a parent that was read before them has an outdated pzxid.
    for (const isDeleted of [false, true]) {
      for (const [path, node] of nodes) {
        if ((node === undefined) === isDeleted) this.#tree.update(fromByteString(path), node, zxid);
      }
    }
    this.#zxid = zxid;
    if (this.#isSynced) this.#committed = Math.max(this.#committed, zxid);
    this.advanced.notify();
  }

  /**
   * Applies the next transaction. Returns false if it is not new, because the snapshot covered it
   * at least in part. Throws BrokenHistoryError if it is out of sequence.
   */
  applyTransaction(transaction: Transaction): boolean {
    const { zxid } = transaction;
    const isNew = zxid > this.#zxid;
    if (isNew ? !follows(zxid, this.#zxid) : this.#isSynced) {
      throw new BrokenHistoryError(
        `transaction ${hex(zxid)} is out of sequence: the previous one was ${hex(this.#zxid)}`,
      );
    }
    this.#tree.apply(transaction);
    if (isNew) this.#zxid = zxid;
    if (this.#isSynced) this.#compareDigest(transaction);
    if (this.#leaderHasQuorum) this.#committed = Math.max(this.#committed, zxid);
    this.advanced.notify();
    return isNew;
  }

  #compareDigest(transaction: Transaction): void {
    const { zxid, digest } = transaction;
    if (digest === this.#tree.digest) {
      this.#digestMatches += 1;
      this.#lastDigestCheck = 'equal';
      return;
    }
    if (digest === undefined && isFailed(transaction)) return;
    if (digest === undefined) this.#withoutDigest += 1;
    else this.#digestMismatches += 1;
    this.#lastDigestCheck = digest === undefined ? 'absent' : 'differs';
    if (!this.#isResumed) return;
    const reason =
      digest === undefined ? 'has no digest' : "has a digest that differs from the local copy's";
    throw new BrokenHistoryError(
      `after a reconnect, transaction ${hex(zxid)} ${reason}: requesting a snapshot to verify the ensemble`,
    );
  }
}

/** Returns true for a failed transaction, which changes nothing and has no digest. */
function isFailed({ operations, opens, closes }: Transaction): boolean {
  return operations.length === 0 && opens === undefined && closes === undefined;
}

/**
 * Returns true when `zxid` directly follows `before`. Each leader has its own epoch, and counts
 * from 1 within it.
 */
function follows(zxid: number, before: number): boolean {
  return zxid === before + 1 || (epochOf(zxid) > epochOf(before) && zxid % 2 ** 32 === 1);
}
