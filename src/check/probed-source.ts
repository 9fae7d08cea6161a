import { type ByteString, fromByteString } from '../base/model/bytes.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { NO_LEASE } from '../etcd/client/own-writes.ts';

/**
 * The test writes that the `probe` command makes at a source, in order to time their arrival at the
 * destination.
 */
export interface ProbedSource {
  /**
   * Called before the first put. If it fails, there is nothing to clean up.
   *
   * @param prefix the prefix of all probe keys
   * @param seconds the time after which the keys expire unless they are deleted
   */
  begin(prefix: ByteString, seconds: number): Promise<void>;
  put(key: ByteString, value: Uint8Array): Promise<void>;
  /** Deletes all probe keys. Called when no put is in flight. */
  end(): Promise<void>;
}

/** Writes probe keys to an etcd source, all bound to one lease. */
export class ProbedEtcd implements ProbedSource {
  readonly #client: EtcdClient;
  #lease = NO_LEASE;

  constructor(client: EtcdClient) {
    this.#client = client;
  }

  async begin(_: ByteString, seconds: number): Promise<void> {
    // If the response to a grant is lost, that lease has no keys and simply expires.
    const { id } = await this.#client.grantOwnLease(seconds);
    this.#lease = id;
  }

  async put(key: ByteString, value: Uint8Array): Promise<void> {
    await this.#client.put({ key: fromByteString(key), value, lease: this.#lease });
  }

  async end(): Promise<void> {
    await this.#client.revokeOwnLease(this.#lease);
  }
}
