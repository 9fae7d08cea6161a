import type { PairConfiguration } from '../../src/base/model/configuration.ts';
import { binariesFor } from '../kit/binaries.ts';
import type { EtcdCluster, EtcdMember } from '../kit/cluster.ts';
import { Pair } from '../kit/pair.ts';
import { ReplicaPair } from '../kit/replica-pair.ts';
import type { Syncer } from '../kit/syncer.ts';
import { write } from '../mirror/sources/zookeeper/kit/java-client.ts';
import { RegistryPair } from '../mirror/sources/zookeeper/kit/registry-pair.ts';

const SMALL_LOG = ['--log-max-size=1MiB'];

/** A pair of any configuration, with one server on each side. */
export interface MonitoredPair extends AsyncDisposable {
  readonly syncer: Syncer;
  readonly sourceServers: readonly { stop(signal: NodeJS.Signals): Promise<void> }[];
  readonly destinationMembers: readonly EtcdMember[];
  /**
   * Writes to the source and returns its revision. With ZooKeeper, ignores `bytes` and returns 0.
   */
  write(bytes?: number): Promise<number>;
}

/** Starts the servers. An etcd source has one lease, and the local log is full at 1 MiB. */
export async function startPair(configuration: PairConfiguration): Promise<MonitoredPair> {
  if (configuration === 'zookeeper') {
    const pair = await RegistryPair.start({ tickTime: 500 });
    return {
      syncer: pair.syncer,
      sourceServers: pair.ensemble.servers,
      destinationMembers: pair.destination.members,
      write: () => write(pair.ensemble, 20).then(() => 0),
      [Symbol.asyncDispose]: () => pair[Symbol.asyncDispose](),
    };
  }
  const programs = await binariesFor('3.6');
  if (configuration === 'replica') {
    const pair = await ReplicaPair.start({ programs, syncerArgs: SMALL_LOG });
    return await withEtcdSource(pair, pair.members);
  }
  const pair = await Pair.start({
    source: programs,
    destination: programs,
    syncerArgs: SMALL_LOG,
    isWatched: configuration === 'watch',
  });
  return await withEtcdSource(pair, pair.destination.members);
}

async function withEtcdSource(
  pair: AsyncDisposable & { readonly source: EtcdCluster; readonly syncer: Syncer },
  destinationMembers: readonly EtcdMember[],
): Promise<MonitoredPair> {
  await pair.source.etcdctl(['lease', 'grant', '3600']);
  return {
    syncer: pair.syncer,
    sourceServers: pair.source.members,
    destinationMembers,
    write: async (bytes = 100) => {
      const answer = await pair.source.etcdctl(['put', 'key', '-w', 'json'], 'x'.repeat(bytes));
      return JSON.parse(answer).header.revision;
    },
    [Symbol.asyncDispose]: async () => await pair[Symbol.asyncDispose](),
  };
}
