import { Etcd3 } from 'etcd3';
import { inParallel } from '../../src/base/util/in-parallel.ts';
import type { EtcdCluster } from './cluster.ts';

/** Above 2^53, like the IDs that etcd chooses. */
const FIRST_ID = 0x7000_0000_0000_0001n;

interface ProviderOptions {
  readonly count: number;
  readonly ttl: number;
  readonly auth?: { username: string; password: string };
}

/** Registers the keys svc/0, svc/1 and so on, each with a lease that it renews. */
export class Providers implements Disposable {
  readonly #client: Etcd3;
  readonly #stop: () => void;

  private constructor(client: Etcd3, stop: () => void) {
    this.#client = client;
    this.#stop = stop;
  }

  static async register(cluster: EtcdCluster, { count, ttl, auth }: ProviderOptions) {
    const client = new Etcd3({ hosts: cluster.members[0]?.clientUrl ?? '', ...(auth && { auth }) });
    const stream = await client.leaseClient.leaseKeepAlive();
    const granted: string[] = [];
    const timer = setInterval(() => {
      for (const ID of granted) stream.write({ ID });
    }, ttl * 200);
    // A test may kill the cluster.
    stream.on('data', () => undefined).on('error', () => clearInterval(timer));
    await inParallel([...Array(count).keys()], 32, async n => {
      const { ID } = await client.leaseClient.leaseGrant({ ID: `${idOf(n)}`, TTL: ttl });
      granted.push(ID);
      await client.put(`svc/${n}`).value('up').lease(ID).exec();
    });
    return new Providers(client, () => {
      clearInterval(timer);
      stream.cancel();
    });
  }

  /** In hex, as etcdctl takes it. */
  leaseOf(n: number): string {
    return idOf(n).toString(16);
  }

  async revoke(n: number): Promise<void> {
    await this.#client.leaseClient.leaseRevoke({ ID: `${idOf(n)}` });
  }

  [Symbol.dispose](): void {
    this.#stop();
    this.#client.close();
  }
}

function idOf(n: number): bigint {
  return FIRST_ID + BigInt(n);
}
