import { type FileHandle, open, rename, rm } from 'node:fs/promises';
import { NEW_AUTH_STATE } from '../../../base/model/auth.ts';
import { type ByteString, fromByteString } from '../../../base/model/bytes.ts';
import { encodeKeyValue } from '../../../etcd/wire/backend-encode.ts';
import { KeySnapshotFile, KeySnapshotWriter } from '../../../storage/snapshot/key-snapshot-file.ts';
import type { NodeBatch } from './history.ts';
import { isEmptyRoot, isSystem, keyOf, leaseOf, leaseTtlOf, REVISION } from './keys.ts';
import { isTtl, type Transaction } from './transaction.ts';
import type { DataTree, SnapshotNode } from './tree.ts';

/** An encoded row, with its key and lease. */
interface Row {
  readonly key: ByteString;
  readonly lease: bigint;
  readonly bytes: Uint8Array;
}

/** Lease ID and TTL in seconds. */
type Lease = readonly [bigint, number];

/**
 * Writes an ensemble's tree as a snapshot file for the pipeline: one row (an encoded etcd KeyValue)
 * per node, and one lease per session. Changes that arrive during the transfer replace the rows of
 * their nodes, so each node appears once, in its final state.
 */
export class TreeSnapshotWriter {
  readonly path: string;
  readonly #tree: DataTree;
  readonly #file: FileHandle;
  readonly #writer: KeySnapshotWriter;
  /**
   * Leases of sessions that closed during the transfer. Up to ZooKeeper 3.5, a close does not list
   * the session's nodes.
   */
  readonly #closedLeases = new Set<bigint>();
  /** Nodes that changed during the transfer; undefined = deleted. */
  readonly #changed = new Map<ByteString, Row | undefined>();

  private constructor(path: string, tree: DataTree, file: FileHandle) {
    this.path = path;
    this.#tree = tree;
    this.#file = file;
    this.#writer = new KeySnapshotWriter(file);
  }

  static async open(path: string, tree: DataTree): Promise<TreeSnapshotWriter> {
    return new TreeSnapshotWriter(path, tree, await open(path, 'w', 0o600));
  }

  /** Writes nodes that were just loaded into the tree. */
  async addNodes(nodes: readonly SnapshotNode[]): Promise<void> {
    for (const { path, data } of nodes) {
      const row = this.#rowOf(path, data);
      if (row !== undefined) await this.#writer.add(row.bytes);
    }
  }

  /**
   * Records the effect of a transaction that follows the snapshot. It must already be in the tree.
   */
  addTransaction({ zxid, session, operations, closes }: Transaction): void {
    for (const operation of operations) {
      const { kind, path } = operation;
      if (kind === 'delete') this.#changed.set(keyOf(path), undefined);
      // If the fuzzy snapshot already had a later write, this one changed nothing.
      else if (kind !== 'acl' && this.#tree.find(path)?.modified === zxid)
        this.#changed.set(keyOf(path), this.#rowOf(path, operation.data));
    }
    for (const path of closes?.paths ?? []) this.#changed.set(keyOf(path), undefined);
    if (closes !== undefined) this.#closedLeases.add(leaseOf(session));
  }

  /**
   * Records nodes that etcd-syncer read again after watch events, when it replicates through the
   * client port. They must already be in the tree.
   */
  addBatch({ nodes }: NodeBatch): void {
    for (const [key, node] of nodes) {
      this.#changed.set(key, node && this.#rowOf(fromByteString(key), node.data));
    }
  }

  /** Completes the file with the open sessions as leases, and returns its number of rows. */
  async end(): Promise<number> {
    // Capture the sessions now: one that closes while the file is written still has its nodes in
    // it.
    const leases = [...this.#tree.sessions].map(
      ([session, timeoutMs]) => [leaseOf(session), leaseTtlOf(timeoutMs)] as const,
    );
    await finish(this.#writer, this.#file, leases);
    const isUnchanged = this.#changed.size + this.#closedLeases.size === 0;
    return isUnchanged ? this.#writer.rows : await this.#rewriteWithChanges(leases);
  }

  /** Closes and deletes the unfinished file. */
  async discard(): Promise<void> {
    await this.#file.close();
    await rm(this.path, { force: true });
  }

  /** Rewrites the file: the unchanged rows first, then the changed ones. */
  async #rewriteWithChanges(leases: readonly Lease[]): Promise<number> {
    const originalPath = `${this.path}.all`;
    await rename(this.path, originalPath);
    await using file = await open(this.path, 'w', 0o600);
    const writer = new KeySnapshotWriter(file);
    {
      await using original = await KeySnapshotFile.open(originalPath);
      for await (const rows of original.rows()) {
        for (const { key, record } of rows) {
          const isDeleted = record === undefined || this.#closedLeases.has(record.lease);
          if (!isDeleted && !this.#changed.has(key))
            await writer.add(encodeKeyValue({ key, ...record }));
        }
      }
    }
    for (const row of this.#changed.values()) {
      if (row !== undefined && !this.#closedLeases.has(row.lease)) await writer.add(row.bytes);
    }
    await finish(writer, file, leases);
    await rm(originalPath, { force: true });
    return writer.rows;
  }

  /** Builds a node's row; undefined = the node is not replicated, or a later transaction in the snapshot has deleted it. */
  #rowOf(path: Buffer, value: Buffer): Row | undefined {
    const node = this.#tree.find(path);
    const key = keyOf(path);
    // ZooKeeper's own nodes are skipped. So is "/", which always exists, unless it has a value.
    if (node === undefined || isSystem(key) || isEmptyRoot(key, value)) return undefined;
    const { created, modified, owner } = node;
    // `owner` is a session ID or a TTL marker, and the session IDs of server 255 look like markers,
    // so a listed session wins. Being unlisted does not make a TTL node by itself: a session that
    // opened during the snapshot may own nodes before it is in the session list.
    const isTtlNode = isTtl(owner) && !this.#tree.sessions.has(owner);
    const lease = isTtlNode ? 0n : leaseOf(owner);
    const revisions = { createRevision: Math.max(1, created), modRevision: modified, version: 1 };
    return { key, lease, bytes: encodeKeyValue({ key, ...revisions, lease, value }) };
  }
}

async function finish(
  writer: KeySnapshotWriter,
  file: FileHandle,
  leases: readonly Lease[],
): Promise<void> {
  // An ensemble has no etcd revision, so REVISION is a fixed placeholder.
  await writer
    .end(leases, { revision: REVISION, compactRevision: -1, auth: NEW_AUTH_STATE })
    .finally(() => file.close());
}
