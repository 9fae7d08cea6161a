import { errorText } from '../../base/errors/errors.ts';
import { type ClusterCheckpoints, readClusterCheckpoints } from '../../checkpoint/upstream.ts';
import type { Context } from '../../config/context.ts';
import { openDestinationClient } from '../../config/destination-client.ts';
import { openSourceClient } from '../../config/source-client.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { tryEachEndpoint } from '../../etcd/client/try-each-endpoint.ts';
import type { Sides } from './plan.ts';

/** Per endpoint, so that a member that is down does not hold up the others. */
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
    const open = side === 'source' ? openSourceClient : openDestinationClient;
    this.#clients[side] ??= await open(this.#context, LIMITS);
    return this.#clients[side];
  }

  async read(side: keyof Sides): Promise<ClusterCheckpoints> {
    const client = await this.client(side);
    const read = () => readClusterCheckpoints(client, this.#context.config.checkpointPrefix);
    return await tryEachEndpoint(client.endpoints, read);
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
