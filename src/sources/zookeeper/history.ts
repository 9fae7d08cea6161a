import { SyncerError } from '../../base/errors/errors.ts';
import { type ByteString, fromByteString } from '../../base/model/bytes.ts';
import { Condition } from '../../base/util/condition.ts';
import { epochOf, hex } from './packets.ts';
import type { Transaction } from './transaction.ts';
import { DataTree, type SeenNode, STAT_BYTES } from './tree.ts';

/** Nodes that a client has read because they had changed: all changes up to `zxid` are in them. */
export interface Reading {
  readonly zxid: number;
  /** undefined = the server has said that there is no such node. */
  readonly nodes: ReadonlyMap<ByteString, SeenNode | undefined>;
}

/** The transactions received have a gap, or belong to another history: only a snapshot helps. */
export class BrokenHistory extends SyncerError {
  constructor(text: string) {
    super('ZOOKEEPER_COPY', text);
  }
}

/**
 * Our copy of an ensemble, from a snapshot on: the tree after the last transaction, and the proof that none is missing.
 * Outlives connections: a server that still has the later transactions goes on after `zxid`.
 */
export class History {
  /** Notified when a transaction or a reading was applied. The start of a snapshot does not count. */
  readonly advanced = new Condition();
  #tree = new DataTree();
  #zxid = 0;
  #isSettled = false;
  #isLed = false;
  #committed = 0;
  #proven = 0;
  /** Transactions came without a digest. */
  #unproven = 0;
  #mismatches = 0;
  /** The outcome for the last transaction since the snapshot; undefined = there was none. */
  #proof: 'equal' | 'differs' | 'absent' | undefined;
  /** The current connection continues the tree of an earlier one, so only the digest shows that the ensemble is the same. */
  #isResumed = false;

  get tree(): DataTree {
    return this.#tree;
  }

  /** The last transaction that is in the tree; 0 = there is none. */
  get zxid(): number {
    return this.#zxid;
  }

  /** The tree is exactly that of the ensemble at `zxid`. */
  get isSettled(): boolean {
    return this.#isSettled;
  }

  /**
   * The last transaction from a leader that the ensemble follows; 0 = none yet. Transactions that a leader sends before
   * it is followed are lost if it ends too soon, so they must not be passed on.
   */
  get committed(): number {
    return this.#committed;
  }

  /** Transactions after which our tree had the digest of the leader's. */
  get proven(): number {
    return this.#proven;
  }

  /** Transactions that came without a digest: before 3.6, or with `zookeeper.digest.enabled=false`. */
  get unproven(): number {
    return this.#unproven;
  }

  /** Transactions after which the leader's digest differed from ours. */
  get mismatches(): number {
    return this.#mismatches;
  }

  /** The digests differed after the last transaction. */
  get digestDiffers(): boolean {
    return this.#proof === 'differs';
  }

  /**
   * The zxid after which the next server should continue; 0 requests a snapshot. Without a matching digest, another
   * ensemble at the same address would go unnoticed: only a snapshot can be compared with our state.
   */
  get resumeAfter(): number {
    return this.#proof === undefined || this.#proof === 'equal' ? this.#zxid : 0;
  }

  /** A snapshot follows, which is taken while transactions go on from `zxid`. */
  begin(zxid: number): void {
    // Use a new seed, in case the hashes of two paths have collided.
    this.#tree = new DataTree(Math.floor(Math.random() * 2 ** 32));
    this.#zxid = zxid;
    this.#isSettled = false;
    this.#isResumed = false;
    this.#proof = undefined;
  }

  /** An ensemble without a transaction sends no snapshot: each server begins with these (DataTree.java). */
  beginEmpty(): void {
    this.begin(0);
    const [data, stat] = [Buffer.alloc(0), Buffer.alloc(STAT_BYTES)];
    for (const path of ['', '/zookeeper', '/zookeeper/quota', '/zookeeper/config']) {
      this.#tree.load({ path: Buffer.from(path), data, stat, isOpen: true });
    }
  }

  /** Discards the tree as untrustworthy: the next server is asked for a snapshot. */
  forget(): void {
    this.begin(0);
  }

  /** Another leader is met, whom the ensemble may not follow in the end. */
  meet(): void {
    this.#isLed = false;
    this.#isResumed = true;
  }

  /** The ensemble follows its leader, and all that was under way while a snapshot was taken has come. */
  settle(): void {
    this.#isSettled = true;
    this.#isLed = true;
    this.#committed = Math.max(this.#committed, this.#zxid);
  }

  /** Takes a client's reading in place of the transactions that it stands for. Errors: BrokenHistory. */
  see({ zxid, nodes }: Reading): void {
    if (this.#isSettled && zxid <= this.#zxid) {
      throw new BrokenHistory(`nodes have changed, and the server still stands at ${hex(zxid)}`);
    }
    // Deletions come last: a parent that was read before them lacks their mark.
    for (const isGone of [false, true]) {
      for (const [path, node] of nodes) {
        if ((node === undefined) === isGone) this.#tree.see(fromByteString(path), node, zxid);
      }
    }
    this.#zxid = zxid;
    if (this.#isSettled) this.#committed = Math.max(this.#committed, zxid);
    this.advanced.notify();
  }

  /**
   * Takes the next transaction. False when it is not new, but was in the snapshot, or partly. Errors: BrokenHistory, after
   * which only a snapshot helps.
   */
  take(transaction: Transaction): boolean {
    const { zxid } = transaction;
    const isNew = zxid > this.#zxid;
    if (isNew ? !follows(zxid, this.#zxid) : this.#isSettled) {
      throw new BrokenHistory(`behind transaction ${hex(this.#zxid)} came ${hex(zxid)}`);
    }
    this.#tree.apply(transaction);
    if (isNew) this.#zxid = zxid;
    if (this.#isSettled) this.#compareDigest(transaction);
    if (this.#isLed) this.#committed = Math.max(this.#committed, zxid);
    this.advanced.notify();
    return isNew;
  }

  #compareDigest(transaction: Transaction): void {
    const { zxid, digest } = transaction;
    if (digest === this.#tree.digest) {
      this.#proven += 1;
      this.#proof = 'equal';
      return;
    }
    if (digest === undefined && isVoid(transaction)) return;
    if (digest === undefined) this.#unproven += 1;
    else this.#mismatches += 1;
    this.#proof = digest === undefined ? 'absent' : 'differs';
    if (!this.#isResumed) return;
    const reason = digest === undefined ? 'has no digest' : 'has another digest than our copy';
    throw new BrokenHistory(
      `after a reconnect, transaction ${hex(zxid)} ${reason}: requesting a snapshot to verify the ensemble`,
    );
  }
}

/** Returns true for a transaction that a server has refused: it does nothing, and has no digest. */
function isVoid({ operations, opens, closes }: Transaction): boolean {
  return operations.length === 0 && opens === undefined && closes === undefined;
}

/** Leaders count from 1, each in an epoch of its own. */
function follows(zxid: number, before: number): boolean {
  return zxid === before + 1 || (epochOf(zxid) > epochOf(before) && zxid % 2 ** 32 === 1);
}
