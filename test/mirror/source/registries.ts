import { cpSync, rmSync } from 'node:fs';
import { Etcd3 } from 'etcd3';
import type { EtcdBinaries } from '../../kit/binaries-types.ts';
import { EtcdCluster } from '../../kit/cluster.ts';
import type { Syncer } from '../../kit/syncer.ts';

/**
 * A source as its own clients see it. Each kind of source implements this to run the contract
 * tests.
 */
export interface Registry extends AsyncDisposable {
  /** The source's flags for `run`. */
  readonly flags: readonly string[];
  /** Does what an operator must do before `run`. */
  prepare(syncer: Syncer): Promise<void>;
  set(key: string, value: string): Promise<void>;
  /** Kills all servers. */
  stop(): Promise<void>;
  start(): Promise<void>;
  /** Copies the servers' data. They must be stopped. */
  backUp(): void;
  /** Replaces the servers' data with the backup. */
  restore(): void;
}

/** An etcd cluster, used as a raft or watch source. */
export class EtcdRegistry implements Registry {
  readonly flags: readonly string[];
  readonly #cluster: EtcdCluster;
  readonly #kind: 'raft' | 'watch';
  #client: Etcd3;

  private constructor(cluster: EtcdCluster, kind: 'raft' | 'watch') {
    this.#cluster = cluster;
    this.#kind = kind;
    this.flags = [`--source=${kind}`, `--source-endpoints=${cluster.endpoints.join(',')}`];
    this.#client = new Etcd3({ hosts: cluster.endpoints });
  }

  static async start(programs: EtcdBinaries, kind: 'raft' | 'watch'): Promise<EtcdRegistry> {
    return new EtcdRegistry(await EtcdCluster.start({ programs }), kind);
  }

  async prepare({ peerUrl }: Syncer): Promise<void> {
    if (this.#kind === 'raft') await this.#cluster.addLearner(peerUrl);
  }

  async set(key: string, value: string): Promise<void> {
    await this.#client.put(key).value(value);
  }

  async stop(): Promise<void> {
    this.#client.close();
    await Promise.all(this.#cluster.members.map(member => member.stop('SIGKILL')));
  }

  async start(): Promise<void> {
    for (const member of this.#cluster.members) member.start();
    await this.#cluster.ready();
    this.#client = new Etcd3({ hosts: this.#cluster.endpoints });
  }

  backUp(): void {
    for (const { dataDir } of this.#cluster.members) {
      cpSync(dataDir, `${dataDir}.backup`, { recursive: true });
    }
  }

  restore(): void {
    for (const { dataDir } of this.#cluster.members) {
      rmSync(dataDir, { recursive: true });
      cpSync(`${dataDir}.backup`, dataDir, { recursive: true });
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#client.close();
    await this.#cluster[Symbol.asyncDispose]();
  }
}
