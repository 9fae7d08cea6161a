import { type ByteString, fromByteString } from '../../base/model/bytes.ts';
import { askEachEndpoint } from '../../etcd/client/each-endpoint.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';

/** The source as a probe writes to it. */
export interface ProbedSource {
  /**
   * Called before the first put. When it fails, nothing is left to end.
   *
   * @param prefix the prefix of all keys
   * @param seconds time after which the keys expire if nobody deletes them
   */
  begin(prefix: ByteString, seconds: number): Promise<void>;
  put(key: ByteString, value: Uint8Array): Promise<void>;
  /** Deletes all keys of the probe. Called when no put is under way. */
  end(): Promise<void>;
}

/** Keys of an etcd, all bound to one lease. */
export class ProbedEtcd implements ProbedSource {
  readonly #client: EtcdClient;
  readonly #endpoints: readonly string[];
  #lease = 0n;

  /** @param endpoints the client's endpoints */
  constructor(client: EtcdClient, endpoints: readonly string[]) {
    this.#client = client;
    this.#endpoints = endpoints;
  }

  async begin(_: ByteString, seconds: number): Promise<void> {
    // A lease whose grant went unanswered has no keys, and expires by itself.
    const { id } = await askEachEndpoint(this.#endpoints, () =>
      this.#client.leaseGrant(0n, seconds),
    );
    this.#lease = id;
  }

  async put(key: ByteString, value: Uint8Array): Promise<void> {
    await this.#client.put({ key: fromByteString(key), value, lease: this.#lease });
  }

  async end(): Promise<void> {
    await this.#client.leaseRevoke(this.#lease);
  }
}
