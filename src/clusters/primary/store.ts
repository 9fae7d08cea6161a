import { type ByteString, EMPTY_BYTES, fromByteString } from '../../base/model/bytes.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { Writer } from '../../etcd/wire/cursor.ts';
import { writePutOp, writeValueCompare, writeVersionCompare } from '../../etcd/wire/txn-encode.ts';
import {
  decodePrimaryRecord,
  encodePrimaryRecord,
  type PrimaryRecord,
  primaryKey,
  type Roles,
} from './record.ts';

/** One pair's primary record at one cluster. A record that cannot be decoded counts as absent. */
export class PrimaryStore {
  readonly #client: Pick<EtcdClient, 'range' | 'txn'>;
  readonly #key: ByteString;

  constructor(client: Pick<EtcdClient, 'range' | 'txn'>, checkpointPrefix: string, pair: Roles) {
    this.#client = client;
    this.#key = primaryKey(checkpointPrefix, pair);
  }

  /** A serializable read needs no leader. */
  async read({ serializable = false } = {}): Promise<PrimaryRecord | undefined> {
    const value = await this.#readValue(serializable);
    return value && decodePrimaryRecord(value);
  }

  /** Stores a record, unless the cluster has one with the same or a higher epoch. */
  async raiseTo(record: PrimaryRecord): Promise<PrimaryRecord> {
    return await this.update(stored =>
      stored && stored.epoch >= record.epoch
        ? stored
        : { ...record, promotedMs: stored?.promotedMs },
    );
  }

  /**
   * Replaces the record by compare-and-swap, and returns the one in force.
   *
   * @param next returns its argument to write nothing. It is called again after a concurrent write.
   */
  async update(next: (stored: PrimaryRecord | undefined) => PrimaryRecord): Promise<PrimaryRecord> {
    for (;;) {
      const value = await this.#readValue(false);
      const stored = value && decodePrimaryRecord(value);
      const record = next(stored);
      if (record === stored) return record;
      const txn = new Writer();
      if (value === undefined) writeVersionCompare(txn, this.#key, 0);
      else writeValueCompare(txn, this.#key, value);
      writePutOp(txn, this.#key, encodePrimaryRecord(record), 0n);
      if ((await this.#client.txn(txn.finish())).succeeded) return record;
    }
  }

  async #readValue(serializable: boolean): Promise<Uint8Array | undefined> {
    const [row] = (await this.#client.range({ key: fromByteString(this.#key), serializable })).kvs;
    return row && (row.value ?? EMPTY_BYTES);
  }
}
