import { anyBinaries, binariesFor } from '../../../../kit/binaries.ts';
import { EtcdCluster } from '../../../../kit/cluster.ts';
import { Syncer, type SyncerOptions } from '../../../../kit/syncer.ts';
import { TIER } from '../../../../kit/tiers.ts';
import { until } from '../../../../kit/until.ts';
import { Ensemble, type EnsembleOptions, type FollowAs } from './ensemble.ts';
import { type ClientNode, readNodes } from './java-client.ts';

export interface RegistryPairOptions extends EnsembleOptions {
  readonly way?: FollowAs;
  readonly args?: readonly string[];
  readonly syncerOptions?: SyncerOptions;
  readonly destinationFlags?: readonly string[];
}

interface Row {
  /** Base64. */
  readonly value: string;
  /** Hexadecimal, or '0' for no lease. */
  readonly lease: string;
}

/** A ZooKeeper ensemble, a destination etcd cluster, and the compiled etcd-syncer between them. */
export class RegistryPair {
  readonly ensemble: Ensemble;
  readonly destination: EtcdCluster;
  readonly syncer: Syncer;
  /** The syncer's flags, for use with other commands. */
  readonly args: readonly string[];

  private constructor(
    ensemble: Ensemble,
    destination: EtcdCluster,
    syncer: Syncer,
    args: readonly string[],
  ) {
    this.ensemble = ensemble;
    this.destination = destination;
    this.syncer = syncer;
    this.args = args;
  }

  /** Starts both clusters. The test starts the syncer itself. */
  static async start(options: RegistryPairOptions = {}): Promise<RegistryPair> {
    const ensemble = await Ensemble.start(options);
    const started: AsyncDisposable[] = [ensemble];
    try {
      const programs = await (TIER === 'quick' ? anyBinaries('3.5') : binariesFor('3.6'));
      const destination = await EtcdCluster.start({
        programs,
        flags: options.destinationFlags ?? [],
      });
      started.push(destination);
      const args = [
        ...ensemble.flags(options.way),
        `--dest-endpoints=${destination.endpoints.join(',')}`,
        ...(options.args ?? []),
      ];
      const syncer = await Syncer.create(args, options.syncerOptions);
      return new RegistryPair(ensemble, destination, syncer, args);
    } catch (error) {
      for (const part of started) await part[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** All destination keys except checkpoints. */
  async keys(): Promise<Map<string, Row>> {
    const text = await this.destination.etcdctl(['get', '', '--prefix', '--write-out=json']);
    // Quote lease IDs, which exceed the precision of a JavaScript number.
    const { kvs = [] } = JSON.parse(text.replaceAll(/"lease":(\d+)/g, '"lease":"$1"')) as {
      kvs?: { key: string; value?: string; lease?: string }[];
    };
    return new Map(
      kvs
        .map(({ key, value = '', lease = '0' }) => {
          const row = { value, lease: BigInt(lease).toString(16) };
          return [Buffer.from(key, 'base64').toString('utf8'), row] as const;
        })
        .filter(([key]) => !key.startsWith('__etcd_syncer__/')),
    );
  }

  /**
   * Compares the destination with what an independent client reads from ZooKeeper. Both must be
   * idle.
   *
   * @param target maps a node's path to its key, or to undefined if the node is not replicated
   * @param servers the client addresses of the servers that may be read
   */
  async differences(
    target: (path: string) => string | undefined = path => path,
    servers = this.ensemble.clients,
  ): Promise<string[]> {
    const nodes = await readNodes(this.ensemble, servers);
    const found = await this.keys();
    const differences: string[] = [];
    for (const [path, node] of nodes) {
      const key = isReplicated(path, node) ? target(path) : undefined;
      if (key === undefined) continue;
      const [expected, actual] = [rowOf(node), found.get(key)];
      if (actual?.value !== expected.value || actual.lease !== expected.lease) {
        differences.push(
          `${key}: expected ${JSON.stringify(expected)}, found ${JSON.stringify(actual)}`,
        );
      }
      found.delete(key);
    }
    return [...differences, ...[...found.keys()].map(key => `${key}: unexpected key`)];
  }

  /**
   * Waits until the destination equals one server's tree. One comparison is not enough, because the
   * server may delete empty containers between the two reads. The servers are read in turn, because
   * one may keep a stale ephemeral node after a crash (ZOOKEEPER-2355).
   */
  async waitUntilEqual(): Promise<void> {
    await until(async () => {
      const report: string[] = [];
      for (const { clientPort } of this.ensemble.servers.filter(({ isRunning }) => isRunning)) {
        const found = await this.differences(undefined, `127.0.0.1:${clientPort}`);
        if (found.length === 0) return true;
        report.push(`compared with the server at port ${clientPort}:`, ...found);
      }
      throw new Error(report.join('\n'));
    }, 'both sides to be equal');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.syncer[Symbol.asyncDispose]();
    await this.ensemble[Symbol.asyncDispose]();
    await this.destination[Symbol.asyncDispose]();
  }
}

function isReplicated(path: string, { data }: ClientNode): boolean {
  if (path === '/') return data.length > 0;
  return path !== '/zookeeper' && !path.startsWith('/zookeeper/');
}

/** Containers and nodes with a TTL belong to no session. */
function rowOf({ data, owner }: ClientNode): Row {
  const isSession = owner !== '0' && owner !== '8000000000000000' && !/^ff.{14}$/.test(owner);
  const lease = isSession ? BigInt.asUintN(63, BigInt(`0x${owner}`)).toString(16) : '0';
  return { value: data.toString('base64'), lease };
}
