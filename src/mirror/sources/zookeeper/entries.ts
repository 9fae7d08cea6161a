import { type ByteString, EMPTY_BYTES } from '../../../base/model/bytes.ts';
import type { Applied, StateReader } from '../../../base/model/changes.ts';
import type { SourceEntry } from '../../../base/model/position.ts';
import { placeholderEntry } from '../../../etcd/wire/entry-id.ts';
import { changesOf, changesOfBatch } from './changes.ts';
import type { NodeBatch } from './history.ts';
import { keyOf, leaseOf } from './keys.ts';
import type { Transaction } from './transaction.ts';

/** Approximate memory overhead of an entry, or of a node in a batch, on top of paths and values. */
const OVERHEAD_BYTES = 400;

/** An entry from an ensemble. Its index is a zxid. */
export interface ZooKeeperEntry extends SourceEntry {
  /** Estimated memory use while it is queued. */
  readonly bytes: number;
  /** The keys that clients write in it. */
  readonly writtenKeys: readonly ByteString[];
  /** From an observer: the lease of the session that it closes. */
  readonly closedLease?: bigint | undefined;
  /** From a client: the lease of each changed key, or 0 if it has none or is deleted. */
  readonly leasesByKey?: readonly (readonly [ByteString, bigint])[];
  changes(before: StateReader): Applied;
}

/**
 * A transaction received as an observer. The tree's digest after it serves as its unique ID, since
 * a different or restored ensemble may reuse the zxid.
 */
export class TransactionEntry implements ZooKeeperEntry {
  readonly index: number;
  readonly term = 0;
  readonly type = 0;
  readonly bytes: number = OVERHEAD_BYTES;
  readonly #transaction: Transaction;

  constructor(transaction: Transaction) {
    this.index = transaction.zxid;
    this.#transaction = transaction;
    for (const operation of transaction.operations) {
      this.bytes += operation.path.length + ('data' in operation ? operation.data.length : 0);
    }
    for (const path of transaction.closes?.paths ?? []) this.bytes += path.length;
  }

  /**
   * The digest, wrapped as the request ID of a raft entry, which is where the pipeline looks for an
   * entry's ID. Encoded on demand, once per batch of writes to the destination.
   */
  get data(): Uint8Array {
    return placeholderEntry(this.index, this.#transaction.digest ?? 0n).data;
  }

  get writtenKeys(): readonly ByteString[] {
    return this.#transaction.operations.map(({ path }) => keyOf(path));
  }

  get closedLease(): bigint | undefined {
    const { closes, session } = this.#transaction;
    return closes && leaseOf(session);
  }

  changes(before: StateReader): Applied {
    return changesOf(this.#transaction, before);
  }
}

/**
 * Changed nodes that were read as a client. It stands in for all transactions since the previous
 * batch.
 */
export class NodeBatchEntry implements ZooKeeperEntry {
  readonly index: number;
  readonly term = 0;
  readonly type = 0;
  readonly data = EMPTY_BYTES;
  readonly bytes: number = OVERHEAD_BYTES;
  readonly #batch: NodeBatch;

  constructor(batch: NodeBatch) {
    this.index = batch.zxid;
    this.#batch = batch;
    for (const [path, node] of batch.nodes) {
      this.bytes += OVERHEAD_BYTES + path.length + (node?.data.length ?? 0);
    }
  }

  get writtenKeys(): readonly ByteString[] {
    return [...this.#batch.nodes.keys()];
  }

  get leasesByKey(): readonly (readonly [ByteString, bigint])[] {
    return [...this.#batch.nodes].map(([key, node]) => [key, node ? leaseOf(node.owner) : 0n]);
  }

  changes(before: StateReader): Applied {
    return changesOfBatch(this.#batch, before);
  }
}
