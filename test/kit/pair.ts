import { setTimeout as sleep } from 'node:timers/promises';
import type { EtcdBinaries } from './binaries-types.ts';
import { type ClusterTls, EtcdCluster } from './cluster.ts';
import { settledDifferences } from './compare.ts';
import { Syncer, type SyncerOptions } from './syncer.ts';

export interface PairOptions {
  readonly source: EtcdBinaries;
  readonly destination: EtcdBinaries;
  readonly sourceSize?: number;
  readonly destinationSize?: number;
  readonly sourceFlags?: readonly string[];
  readonly destinationFlags?: readonly string[];
  readonly syncerArgs?: readonly string[];
  readonly syncerOptions?: SyncerOptions;
  /** Maps a source member's peer URL to the URL that it advertises. */
  readonly advertiseSourcePeer?: (peerUrl: string) => Promise<string>;
  readonly sourceTls?: ClusterTls;
  readonly destinationTls?: ClusterTls;
  /** Uses --source=watch. */
  readonly isWatched?: boolean;
  /** Flags for every etcdctl call to the source and the destination. */
  readonly ctlFlags?: readonly string[];
}

/**
 * A source, a destination and etcd-syncer between them. The source has a learner for it, unless it
 * is watched.
 */
export class Pair {
  readonly source: EtcdCluster;
  readonly destination: EtcdCluster;
  readonly syncer: Syncer;

  private constructor(source: EtcdCluster, destination: EtcdCluster, syncer: Syncer) {
    this.source = source;
    this.destination = destination;
    this.syncer = syncer;
  }

  /** Starts the clusters and adds the learner. The test starts etcd-syncer itself. */
  static async start(options: PairOptions): Promise<Pair> {
    const { sourceSize = 1, sourceFlags = [], destinationFlags = [], syncerArgs = [] } = options;
    const { sourceTls = {}, destinationTls = {}, ctlFlags = [], advertiseSourcePeer } = options;
    const [source, destination] = await EtcdCluster.startBoth(
      {
        programs: options.source,
        size: sourceSize,
        flags: sourceFlags,
        tls: sourceTls,
        ctlFlags,
        ...(advertiseSourcePeer === undefined ? {} : { advertisePeer: advertiseSourcePeer }),
      },
      {
        programs: options.destination,
        size: options.destinationSize ?? 1,
        flags: destinationFlags,
        tls: destinationTls,
        ctlFlags,
      },
    );
    const started: AsyncDisposable[] = [source, destination];
    try {
      const args = [
        `--source-endpoints=${source.endpoints.join(',')}`,
        `--dest-endpoints=${destination.endpoints.join(',')}`,
        ...(options.isWatched === true ? ['--source=watch'] : []),
        ...syncerArgs,
      ];
      const syncer = await Syncer.create(args, options.syncerOptions);
      started.push(syncer);
      const pair = new Pair(source, destination, syncer);
      if (options.isWatched !== true) await pair.addLearner();
      return pair;
    } catch (error) {
      for (const part of started) await part[Symbol.asyncDispose]();
      throw error;
    }
  }

  /**
   * Retries, because a new cluster rejects members for its first few seconds ("unhealthy cluster").
   */
  async addLearner(): Promise<bigint> {
    for (let attempt = 0; ; attempt += 1) {
      try {
        return await this.source.addLearner(this.syncer.peerUrl);
      } catch (error) {
        if (attempt === 30 || !String(error).includes('unhealthy cluster')) throw error;
        await sleep(500);
      }
    }
  }

  /**
   * Waits for the destination to catch up, and returns the remaining differences. The load must
   * have stopped.
   */
  settledDifferences(timeoutMs?: number): Promise<string[]> {
    return settledDifferences(this.source, this.destination, timeoutMs);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.syncer[Symbol.asyncDispose]();
    await this.source[Symbol.asyncDispose]();
    await this.destination[Symbol.asyncDispose]();
  }
}
