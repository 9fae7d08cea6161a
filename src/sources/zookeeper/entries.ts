import { EMPTY_BYTES } from '../../base/model/bytes.ts';
import type { Applied, StateReader } from '../../base/model/changes.ts';
import type { Step } from '../../base/model/position.ts';
import { entryOfId } from '../../etcd/wire/entry-id.ts';
import { changesOf, changesOfReading } from './changes.ts';
import type { Reading } from './history.ts';
import type { Transaction } from './transaction.ts';

/** Approximate memory overhead of an entry, or of a node in a batch, on top of paths and values. */
const OVERHEAD_BYTES = 400;

/** An entry from an ensemble. Its index is a zxid. */
export interface ZooKeeperStep extends Step {
  /** Estimated memory use while it is queued. */
  readonly bytes: number;
  /** True when it contains a client's write. */
  readonly isWrite: boolean;
  changes(before: StateReader): Applied;
}

/**
 * A transaction received as an observer. The tree's digest after it distinguishes it from those of
 * other histories.
 */
export class TransactionStep implements ZooKeeperStep {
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

  /** Encoded on demand, which happens once per batch of writes to the destination. */
  get data(): Uint8Array {
    return entryOfId(this.index, this.#transaction.digest ?? 0n).data;
  }

  get isWrite(): boolean {
    return this.#transaction.operations.length > 0;
  }

  changes(before: StateReader): Applied {
    return changesOf(this.#transaction, before);
  }
}

/**
 * Changed nodes that were read as a client. It stands in for all transactions since the previous
 * batch.
 */
export class ReadingStep implements ZooKeeperStep {
  readonly index: number;
  readonly term = 0;
  readonly type = 0;
  readonly data = EMPTY_BYTES;
  readonly bytes: number = OVERHEAD_BYTES;
  readonly #reading: Reading;

  constructor(reading: Reading) {
    this.index = reading.zxid;
    this.#reading = reading;
    for (const [path, node] of reading.nodes) {
      this.bytes += OVERHEAD_BYTES + path.length + (node?.data.length ?? 0);
    }
  }

  get isWrite(): boolean {
    return this.#reading.nodes.size > 0;
  }

  changes(before: StateReader): Applied {
    return changesOfReading(this.#reading, before);
  }
}
