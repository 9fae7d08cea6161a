import type { ByteString } from '../../../../base/model/bytes.ts';
import { inParallel } from '../../../../base/util/in-parallel.ts';
import type { ProbedSource } from '../../../../check/probed-source.ts';
import type { ZooKeeperClient } from '../client.ts';

const CONCURRENCY = 64;

/**
 * The ZooKeeper side of `etcd-syncer probe`, which writes test keys at the source and times their
 * arrival at the destination. The keys are ephemeral nodes of one session, under a container node.
 * If the command is killed, nothing is left behind: the nodes expire with the session, and the
 * server removes the empty container.
 */
export class ProbedEnsemble implements ProbedSource {
  readonly #connect: () => Promise<ZooKeeperClient>;
  readonly #nodes: ByteString[] = [];
  #session: { readonly client: ZooKeeperClient; readonly container: ByteString } | undefined;

  constructor(connect: () => Promise<ZooKeeperClient>) {
    this.#connect = connect;
  }

  async begin(prefix: ByteString): Promise<void> {
    // The prefix ends in a slash, which a node's path must not.
    const container = prefix.slice(0, -1) as ByteString;
    const client = await this.#connect();
    try {
      await client.createContainer(container);
    } catch (error) {
      await client.close();
      throw error;
    }
    this.#session = { client, container };
  }

  async put(path: ByteString, value: Uint8Array): Promise<void> {
    this.#nodes.push(path);
    await this.#session?.client.createEphemeral(path, value);
  }

  async end(): Promise<void> {
    if (this.#session === undefined) return;
    const { client, container } = this.#session;
    try {
      await inParallel(this.#nodes, CONCURRENCY, path => client.remove(path));
      await client.remove(container);
    } finally {
      await client.close();
    }
  }
}
