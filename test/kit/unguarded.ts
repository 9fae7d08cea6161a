import {
  type ClusterWriter,
  CREATE_WRITER,
  type PutRequest,
} from '../../src/etcd/client/cluster-writer.ts';
import { EtcdClient } from '../../src/etcd/client/etcd-client.ts';

/* For tests of the code behind the gate, which prepare a cluster or intercept requests. */

/** A client that may write anything. It is its own writer, so a test can replace single methods. */
export class UnguardedClient extends EtcdClient {
  readonly #writer = super[CREATE_WRITER](undefined);
  compact = this.#writer.compact.bind(this.#writer);
  leaseGrant = this.#writer.leaseGrant.bind(this.#writer);
  leaseRevoke = this.#writer.leaseRevoke.bind(this.#writer);
  auth = this.#writer.auth.bind(this.#writer);

  override [CREATE_WRITER](): ClusterWriter {
    return asWriter(this);
  }

  override put(request: PutRequest) {
    return this.#writer.put(request);
  }

  override deleteRange(request: Parameters<ClusterWriter['deleteRange']>[0]) {
    return this.#writer.deleteRange(request);
  }

  override txn(...request: Parameters<ClusterWriter['txn']>) {
    return this.#writer.txn(...request);
  }
}

/** Lets a fake serve as a writer, and as a client that hands out itself as its writer. */
export function asWriter(fake: object): EtcdClient & ClusterWriter {
  Object.assign(fake, { [CREATE_WRITER]: () => fake });
  return fake as EtcdClient & ClusterWriter;
}
