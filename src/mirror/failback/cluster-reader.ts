import { errorText } from '../../base/errors/errors.ts';
import { SIDES, type Side } from '../../base/model/side.ts';
import { type ClusterCheckpoints, readClusterCheckpoints } from '../../checkpoint/upstream.ts';
import { destinationCluster, sourceCluster } from '../../clusters/cluster.ts';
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
  readonly #clients: Partial<Record<Side, EtcdClient>> = {};
  /** Where `readCluster` has last found its cluster. */
  #sideOf: { readonly id: bigint; readonly side: Side } | undefined;

  constructor(context: Context) {
    this.#context = context;
  }

  async client(side: Side): Promise<EtcdClient> {
    const cluster = side === 'source' ? sourceCluster : destinationCluster;
    this.#clients[side] ??= await cluster(this.#context).connect(LIMITS);
    return this.#clients[side];
  }

  async read(side: Side): Promise<ClusterCheckpoints> {
    const client = await this.client(side);
    return await readClusterCheckpoints(client, this.#context.config.checkpointPrefix);
  }

  async readIfReachable(side: Side): Promise<ClusterCheckpoints | undefined> {
    try {
      return await this.read(side);
    } catch (error) {
      this.#context.logger.debug({ side, reason: errorText(error) }, 'could not read checkpoints');
      return undefined;
    }
  }

  /** Returns undefined if both sides respond, and neither is that cluster. */
  async readCluster(id: bigint): Promise<ClusterCheckpoints | undefined> {
    if (this.#sideOf?.id === id) {
      const known = await this.read(this.#sideOf.side);
      if (known.clusterId === id) return known;
    }
    const results = await Promise.allSettled(SIDES.map(side => this.read(side)));
    for (const [i, result] of results.entries()) {
      if (result.status === 'rejected' || result.value.clusterId !== id) continue;
      this.#sideOf = { id, side: i === 0 ? 'source' : 'destination' };
      return result.value;
    }
    const failure = results.find(each => each.status === 'rejected');
    if (failure !== undefined) throw failure.reason;
    return undefined;
  }

  async readBoth(): Promise<Sides> {
    return { source: await this.read('source'), destination: await this.read('destination') };
  }

  [Symbol.dispose](): void {
    for (const client of Object.values(this.#clients)) client.close();
  }
}
