import { crc32 } from 'node:zlib';
import { ASSUMED_TIMEOUT_MS } from './keys.ts';
import type { Operation, Transaction } from './transaction.ts';

/*
 * The memory layout of a node. It starts with the stat, in the order that ZooKeeper's digest uses
 * (DigestCalculator.java): czxid, mzxid, pzxid, ctime and mtime (8 bytes each), version, cversion
 * and aversion (4 each), and ephemeralOwner (8). The remaining fields are etcd-syncer's own.
 */
const CZXID = 0;
const MZXID = 8;
const PZXID = 16;
const CTIME = 24;
const MTIME = 32;
const VERSION = 40;
const CVERSION = 44;
const AVERSION = 48;
const OWNER = 52;
export const STAT_BYTES = 60;
/** CRC-32 of path and data, which is the initial value for the stat's CRC. */
const CRC = 60;
/** The parent's slot. */
const PARENT = 64;
/** Hash of the path. */
const HASH = 68;
const FLAGS = 76;
const NODE_BYTES = 80;

const IS_SYSTEM = 1;
const IS_RESTRICTED = 2;

/** Nodes per page. Memory grows in pages of 320 KB, which are never copied. */
const PAGE_NODES = 4_096;
/** A "slot" is the number of a node's NODE_BYTES record in the pages. */
const NO_SLOT = -1;
const SLASH = 0x2f;
const ROOT = Buffer.alloc(0);
/**
 * Each server maintains its own quota nodes, so the digest excludes this subtree
 * (ZooDefs.ZOOKEEPER_NODE_SUBTREE).
 */
const SYSTEM = Buffer.from('/zookeeper/');

/** A node of a snapshot. Its buffers are views, valid only as long as the received bytes. */
export interface SnapshotNode {
  readonly path: Buffer;
  readonly data: Buffer;
}

/**
 * A node of a snapshot, with the fields that the tree keeps. `isOpen` is true if its ACL grants
 * everything to world:anyone.
 */
export interface LoadedNode extends SnapshotNode {
  /** STAT_BYTES in the digest's order. */
  readonly stat: Buffer;
  readonly isOpen: boolean;
}

/** The fields of a node that a client reads and the tree keeps. */
export interface NodeData {
  readonly data: Buffer;
  /** `created` is the czxid, `modified` the mzxid, and `childrenChanged` the pzxid. */
  readonly created: number;
  readonly modified: number;
  readonly childrenChanged: number;
  /** How many children the node has ever had. */
  readonly childrenCreated: number;
  /** ephemeralOwner, unsigned. */
  readonly owner: bigint;
}

/** A node as stored in the tree. */
export interface TreeNode {
  /** The node's slot in the tree's memory, unique as long as the node exists. */
  readonly slot: number;
  /** `created` is the czxid, and `modified` the mzxid. */
  readonly created: number;
  readonly modified: number;
  readonly version: number;
  /** How many children the node has ever had, which is the cversion that a server stores. */
  readonly childrenCreated: number;
  /** The ephemeralOwner, unsigned; see Operation. */
  readonly owner: bigint;
}

/**
 * A compact copy of the leader's tree. It keeps only what the digest (ZooKeeper's checksum of the
 * whole tree) needs: 80 bytes per node, without path or data. After each transaction, `digest` must
 * equal the one that the leader sent with it. That shows that nothing was lost, duplicated or
 * misread since the snapshot, and that this is still the same ensemble with the same history.
 */
export class DataTree {
  readonly #pages: Buffer[] = [];
  /** Slots of deleted nodes, for reuse. */
  readonly #free: number[] = [];
  #nextSlot = 0;
  /**
   * Slots by 53-bit path hash. With a million paths, two collide once in 16,000 runs, which shows
   * as a digest mismatch.
   */
  readonly #slots = new Map<number, number>();
  /** The slots of each session's nodes. Up to ZooKeeper 3.5, closeSession does not list them. */
  readonly #slotsByOwner = new Map<bigint, Set<number>>();
  /** The live sessions, with their timeouts in milliseconds. */
  readonly sessions = new Map<bigint, number>();
  readonly #seed: number;
  #digest = 0n;
  #restrictedCount = 0;

  /** @param seed seeds the path hash, so that a collision does not repeat with the next tree */
  constructor(seed = 0) {
    this.#seed = seed;
  }

  /** Sum of the CRC-32 of all nodes, modulo 2^64 (AdHash.java). */
  get digest(): bigint {
    return this.#digest;
  }

  get size(): number {
    return this.#slots.size;
  }

  /** Number of nodes with a restrictive ACL, excluding ZooKeeper's own. */
  get restrictedCount(): number {
    return this.#restrictedCount;
  }

  has(path: Buffer): boolean {
    return this.#slotOf(path) !== NO_SLOT;
  }

  find(path: Buffer): TreeNode | undefined {
    const slot = this.#slotOf(path);
    return slot === NO_SLOT ? undefined : this.#read(slot);
  }

  /** Returns true when a node has this value, according to its CRC-32. */
  hasValue(path: Buffer, data: Uint8Array): boolean {
    const slot = this.#slotOf(path);
    return slot !== NO_SLOT && this.#node(slot).readUInt32LE(CRC) === crcOf(path, data);
  }

  /**
   * Returns a node's pzxid, the last zxid that added or removed a child; undefined = the node does
   * not exist.
   */
  childrenChanged(path: Buffer): number | undefined {
    const slot = this.#slotOf(path);
    return slot === NO_SLOT ? undefined : readLong(this.#node(slot), PZXID);
  }

  /** Adds a node of a snapshot. Parents must come before their children. */
  load({ path, data, stat, isOpen }: LoadedNode): void {
    const slot = this.#add(path, this.#slotOf(parentOf(path)));
    const node = this.#node(slot);
    stat.copy(node, 0);
    this.#completeNode(slot, node, path, data, isOpen);
  }

  /**
   * Updates a node as a client read it at `zxid`; undefined = it was deleted. A tree built this way
   * has no digest to compare, and its sessions are inferred from the owners of its nodes.
   */
  update(path: Buffer, current: NodeData | undefined, zxid: number): void {
    const before = this.find(path);
    if (current === undefined) this.#delete(path, zxid);
    else {
      if (before !== undefined) this.#remove(before.slot);
      const stat = Buffer.alloc(STAT_BYTES);
      writeLong(stat, current.created, CZXID);
      writeLong(stat, current.modified, MZXID);
      writeLong(stat, current.childrenChanged, PZXID);
      stat.writeUInt32BE(current.childrenCreated, CVERSION);
      stat.writeBigUInt64BE(current.owner, OWNER);
      this.load({ path, data: current.data, stat, isOpen: true });
      if (current.owner !== 0n) this.sessions.set(current.owner, ASSUMED_TIMEOUT_MS);
    }
    // An inferred session ends with its last node.
    if (before === undefined || this.#slotsByOwner.get(before.owner)?.size !== 0) return;
    this.#slotsByOwner.delete(before.owner);
    this.sessions.delete(before.owner);
  }

  /**
   * Applies a transaction as a server replays it over a fuzzy snapshot: its effect may already be
   * present, or already undone (DataTree.java: createNode, deleteNode, killSession). `opens` is the
   * timeout of a session that it creates, and `closes` is set if it closes one.
   */
  apply(transaction: Transaction): void {
    const { zxid, session, closes } = transaction;
    for (const operation of transaction.operations) this.#change(operation, transaction);
    if (transaction.opens !== undefined) this.sessions.set(session, transaction.opens);
    if (closes === undefined) return;
    this.sessions.delete(session);
    for (const path of closes.paths ?? []) this.#delete(path, zxid);
    for (const slot of this.#slotsByOwner.get(session) ?? []) {
      this.#recordChildDeleted(this.#node(slot).readInt32LE(PARENT), zxid);
      this.#remove(slot);
    }
    this.#slotsByOwner.delete(session);
  }

  #change(operation: Operation, { zxid, time }: Transaction): void {
    const { kind, path } = operation;
    if (kind === 'delete') {
      this.#delete(path, zxid);
      return;
    }
    if (kind === 'create') {
      this.#create(operation, zxid, time);
      return;
    }
    const slot = this.#slotOf(path);
    if (slot === NO_SLOT) return;
    const node = this.#node(slot);
    this.#subtractFromDigest(node);
    if (kind === 'acl') {
      node.writeInt32BE(operation.version, AVERSION);
      this.#setAclFlag(node, operation.isOpen);
    } else {
      writeLong(node, zxid, MZXID);
      writeLong(node, time, MTIME);
      node.writeInt32BE(operation.version, VERSION);
      node.writeUInt32LE(crcOf(path, operation.data), CRC);
    }
    this.#addToDigest(node);
  }

  #create(
    { path, data, owner, parentVersion, isOpen }: Extract<Operation, { kind: 'create' }>,
    zxid: number,
    time: number,
  ): void {
    const parent = this.#slotOf(parentOf(path));
    if (parent === NO_SLOT) return;
    this.#recordChildCreated(this.#node(parent), parentVersion, zxid);
    if (this.has(path)) return;
    const slot = this.#add(path, parent);
    const node = this.#node(slot);
    node.fill(0, 0, STAT_BYTES);
    for (const at of [CZXID, MZXID, PZXID]) writeLong(node, zxid, at);
    for (const at of [CTIME, MTIME]) writeLong(node, time, at);
    node.writeBigUInt64BE(owner, OWNER);
    this.#completeNode(slot, node, path, data, isOpen);
  }

  #recordChildCreated(parent: Buffer, version: number, zxid: number): void {
    const before = parent.readInt32BE(CVERSION);
    const after = version === -1 ? before + 1 : version;
    // A fuzzy snapshot may already include this change or a later one.
    if (after <= before) return;
    this.#subtractFromDigest(parent);
    parent.writeInt32BE(after, CVERSION);
    writeLong(parent, zxid, PZXID);
    this.#addToDigest(parent);
  }

  #delete(path: Buffer, zxid: number): void {
    this.#recordChildDeleted(this.#slotOf(parentOf(path)), zxid);
    const slot = this.#slotOf(path);
    if (slot !== NO_SLOT) this.#remove(slot);
  }

  /** Advances a parent's pzxid after a child was deleted. */
  #recordChildDeleted(parent: number, zxid: number): void {
    if (parent === NO_SLOT) return;
    const node = this.#node(parent);
    if (readLong(node, PZXID) >= zxid) return;
    this.#subtractFromDigest(node);
    writeLong(node, zxid, PZXID);
    this.#addToDigest(node);
  }

  #add(path: Buffer, parent: number): number {
    const slot = this.#free.pop() ?? this.#nextSlot++;
    if (slot >= this.#pages.length * PAGE_NODES) {
      this.#pages.push(Buffer.alloc(PAGE_NODES * NODE_BYTES));
    }
    const hash = hashOf(path, this.#seed);
    const node = this.#node(slot);
    node.writeInt32LE(parent, PARENT);
    node.writeDoubleLE(hash, HASH);
    node[FLAGS] = startsWith(path, SYSTEM) ? IS_SYSTEM : 0;
    this.#slots.set(hash, slot);
    return slot;
  }

  /** Completes a node whose stat is already written. */
  #completeNode(slot: number, node: Buffer, path: Buffer, data: Buffer, isOpen: boolean): void {
    node.writeUInt32LE(crcOf(path, data), CRC);
    this.#setAclFlag(node, isOpen);
    this.#addToDigest(node);
    const owner = node.readBigUInt64BE(OWNER);
    if (owner === 0n) return;
    const owned = this.#slotsByOwner.get(owner);
    if (owned === undefined) this.#slotsByOwner.set(owner, new Set([slot]));
    else owned.add(slot);
  }

  #remove(slot: number): void {
    const node = this.#node(slot);
    this.#subtractFromDigest(node);
    this.#setAclFlag(node, true);
    this.#slotsByOwner.get(node.readBigUInt64BE(OWNER))?.delete(slot);
    this.#slots.delete(node.readDoubleLE(HASH));
    this.#free.push(slot);
  }

  #setAclFlag(node: Buffer, isOpen: boolean): void {
    const flags = node[FLAGS] as number;
    // /zookeeper/config is read-only on every ensemble, and is not replicated.
    if ((flags & IS_SYSTEM) !== 0) return;
    if ((flags & IS_RESTRICTED) !== 0) this.#restrictedCount -= 1;
    if (!isOpen) this.#restrictedCount += 1;
    node[FLAGS] = isOpen ? flags & ~IS_RESTRICTED : flags | IS_RESTRICTED;
  }

  #addToDigest(node: Buffer): void {
    this.#digest = BigInt.asUintN(64, this.#digest + nodeDigest(node));
  }

  #subtractFromDigest(node: Buffer): void {
    this.#digest = BigInt.asUintN(64, this.#digest - nodeDigest(node));
  }

  #read(slot: number): TreeNode {
    const node = this.#node(slot);
    return {
      slot,
      created: readLong(node, CZXID),
      modified: readLong(node, MZXID),
      version: node.readInt32BE(VERSION),
      childrenCreated: node.readUInt32BE(CVERSION),
      owner: node.readBigUInt64BE(OWNER),
    };
  }

  #slotOf(path: Buffer): number {
    return this.#slots.get(hashOf(path, this.#seed)) ?? NO_SLOT;
  }

  #node(slot: number): Buffer {
    const start = (slot % PAGE_NODES) * NODE_BYTES;
    return (this.#pages[Math.floor(slot / PAGE_NODES)] as Buffer).subarray(
      start,
      start + NODE_BYTES,
    );
  }
}

/** Returns a node's contribution to the digest. */
function nodeDigest(node: Buffer): bigint {
  if (((node[FLAGS] as number) & IS_SYSTEM) !== 0) return 0n;
  return BigInt(crc32(node.subarray(0, STAT_BYTES), node.readUInt32LE(CRC)));
}

function crcOf(path: Buffer, data: Uint8Array): number {
  return crc32(data, crc32(digestPathOf(path)));
}

/** The root's path is "/" in transactions, but empty in snapshots and in the digest. */
function digestPathOf(path: Buffer): Buffer {
  return path.length === 1 ? ROOT : path;
}

function parentOf(path: Buffer): Buffer {
  return path.subarray(0, Math.max(0, path.lastIndexOf(SLASH)));
}

function startsWith(path: Buffer, prefix: Buffer): boolean {
  return (
    path.length >= prefix.length && path.compare(prefix, 0, prefix.length, 0, prefix.length) === 0
  );
}

/** A 53-bit hash, built from two 32-bit multiplicative hashes. */
function hashOf(path: Buffer, seed: number): number {
  const length = path.length === 1 ? 0 : path.length;
  let high = 0xdeadbeef ^ seed;
  let low = 0x41c6ce57 ^ seed;
  for (let i = 0; i < length; i += 1) {
    const byte = path[i] as number;
    high = Math.imul(high ^ byte, 0x9e3779b1);
    low = Math.imul(low ^ byte, 0x5f356495);
  }
  high = Math.imul(high ^ (high >>> 16), 0x85ebca6b) ^ Math.imul(low ^ (low >>> 13), 0xc2b2ae35);
  low = Math.imul(low ^ (low >>> 16), 0x85ebca6b) ^ Math.imul(high ^ (high >>> 13), 0xc2b2ae35);
  return (high & 0x1fffff) * 2 ** 32 + (low >>> 0);
}

function writeLong(node: Buffer, value: number, at: number): void {
  node.writeInt32BE(Math.floor(value / 2 ** 32), at);
  node.writeUInt32BE(value % 2 ** 32, at + 4);
}

function readLong(node: Buffer, at: number): number {
  return node.readInt32BE(at) * 2 ** 32 + node.readUInt32BE(at + 4);
}
