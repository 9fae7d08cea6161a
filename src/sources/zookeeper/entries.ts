import { EMPTY_BYTES } from '../../base/model/bytes.ts';
import type { Applied, StateReader } from '../../base/model/changes.ts';
import type { Step } from '../../base/model/position.ts';
import { entryOfId } from '../../etcd/wire/entry-id.ts';
import { changesOf, changesOfReading } from './changes.ts';
import type { Reading } from './history.ts';
import type { Transaction } from './transaction.ts';

/** Memory that a step, or a node of a reading, takes beside paths and values, about. */
const OVERHEAD_BYTES = 400;

/** A step of an ensemble; its index is a zxid. */
export interface ZooKeeperStep extends Step {
  /** Memory that it takes while it waits. */
  readonly bytes: number;
  /** A client has changed nodes with it. */
  readonly isWrite: boolean;
  changes(before: StateReader): Applied;
}

/** A transaction that an observer was sent. The digest of the tree after it tells it from those of other histories. */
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

  /** The bytes are made when they are asked for, which is once for each batch. */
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

/** A client's reading, which stands for all transactions since the one before. */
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
