import { errorText } from '../../base/errors/errors.ts';
import { type ClusterCheckpoints, readClusterCheckpoints } from '../../checkpoint/upstream.ts';
import { Cluster } from '../../clusters/cluster.ts';
import type { Context } from '../../config/context.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import type { Sides } from '../guards/latest-failback.ts';

/** Short, because one of the clusters may be lost. */
const LIMITS = { deadlineMs: 2_000 };

export function opposite({ source, destination }: Sides): Sides {
  return { source: destination, destination: source };
}

/** Reads the checkpoints of the two clusters that a context names, and keeps its connections. */
export class ClusterReader implements Disposable {
  readonly #context: Context;
  readonly #clients: Partial<Record<keyof Sides, EtcdClient>> = {};

  constructor(context: Context) {
    this.#context = context;
  }

  async client(side: keyof Sides): Promise<EtcdClient> {
    this.#clients[side] ??= await new Cluster(
      side === 'source' ? side : 'dest',
      this.#context,
    ).connect(LIMITS);
    return this.#clients[side];
  }

  async read(side: keyof Sides): Promise<ClusterCheckpoints> {
    const client = await this.client(side);
    return await readClusterCheckpoints(client, this.#context.config.checkpointPrefix);
  }

  async readIfReachable(side: keyof Sides): Promise<ClusterCheckpoints | undefined> {
    try {
      return await this.read(side);
    } catch (error) {
      this.#context.logger.debug({ side, reason: errorText(error) }, 'could not read checkpoints');
      return undefined;
    }
  }

  async readBoth(): Promise<Sides> {
    return { source: await this.read('source'), destination: await this.read('destination') };
  }

  [Symbol.dispose](): void {
    for (const client of Object.values(this.#clients)) client.close();
  }
}
