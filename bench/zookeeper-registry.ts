import type { EtcdCluster } from '../test/kit/cluster.ts';
import { provider, SERVICES } from '../test/mirror/sources/zookeeper/kit/big-registry.ts';
import type { Ensemble } from '../test/mirror/sources/zookeeper/kit/ensemble.ts';
import { rowsOf } from './compare.ts';
import { RawClient } from './raw-client.ts';

export const SESSIONS = 2_000;
/** The data of each provider's node (many-sessions.ts). */
const PROVIDER_DATA = '10.0.0.1';

/** etcd-syncer's flags for replicating the registry as an observer. */
export function observerArgs(ensemble: Ensemble, destination: EtcdCluster): string[] {
  return [
    ...ensemble.flags(),
    '--prefix=/dubbo',
    `--dest-endpoints=${destination.endpoints.join()}`,
  ];
}

/** Throws unless the destination has every provider that `fillRegistry` created, with a lease. */
export async function expectProviders(destination: EtcdCluster, sessions: number): Promise<void> {
  const missing = new Set<string>();
  for (let n = 0; n < sessions * SERVICES; n += 1)
    missing.add(provider(Math.floor(n / SERVICES), n % SERVICES));
  using client = new RawClient(destination);
  for await (const { key, value, lease } of rowsOf(client))
    if (value.toString() === PROVIDER_DATA && lease !== '0') missing.delete(key);
  if (missing.size > 0) throw new Error(`${missing.size} providers differ at the destination`);
}
