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
  /** The URL under which a source's member's peer URL is to be known. */
  readonly advertiseSourcePeer?: (peerUrl: string) => Promise<string>;
  readonly sourceTls?: ClusterTls;
  readonly destinationTls?: ClusterTls;
  /** The source is watched. */
  readonly isWatched?: boolean;
  /** Flags of every etcdctl call to the source and to the destination. */
  readonly ctlFlags?: readonly string[];
}

/** A source, a destination and a syncer between them, with its seat unless it watches. */
export class Pair {
  readonly source: EtcdCluster;
  readonly destination: EtcdCluster;
  readonly syncer: Syncer;

  private constructor(source: EtcdCluster, destination: EtcdCluster, syncer: Syncer) {
    this.source = source;
    this.destination = destination;
    this.syncer = syncer;
  }

  /** Starts the clusters and adds the seat; the syncer is started by the test. */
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
      if (options.isWatched !== true) await pair.addSeat();
      return pair;
    } catch (error) {
      for (const part of started) await part[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** A young cluster refuses members for its first seconds ("unhealthy cluster"). */
  async addSeat(): Promise<bigint> {
    for (let attempt = 0; ; attempt += 1) {
      try {
        return await this.source.addLearner(this.syncer.peerUrl);
      } catch (error) {
        if (attempt === 30 || !String(error).includes('unhealthy cluster')) throw error;
        await sleep(500);
      }
    }
  }

  /** With the load at rest: waits until the destination has it all, then compares. */
  settledDifferences(timeoutMs?: number): Promise<string[]> {
    return settledDifferences(this.source, this.destination, timeoutMs);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.syncer[Symbol.asyncDispose]();
    await this.source[Symbol.asyncDispose]();
    await this.destination[Symbol.asyncDispose]();
  }
}
