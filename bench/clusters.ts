import { EtcdCluster } from '../test/kit/cluster.ts';
import type { ScenarioOptions } from './types.ts';

/** Enough for 10,000,000 keys. etcd rejects writes above its quota, which defaults to 2 GiB. */
export const LARGE_QUOTA = `--quota-backend-bytes=${16 * 1024 ** 3}`;

export function startSource(
  { source, members }: Pick<ScenarioOptions, 'source' | 'members'>,
  flags: readonly string[] = [],
): Promise<EtcdCluster> {
  return EtcdCluster.start({ programs: source, size: members, flags: [LARGE_QUOTA, ...flags] });
}

export function startDestination({
  destination,
  members,
}: Pick<ScenarioOptions, 'destination' | 'members'>): Promise<EtcdCluster> {
  return EtcdCluster.start({ programs: destination, size: members, flags: [LARGE_QUOTA] });
}

/** The process IDs of all members, for a Meter. */
export function pidsOf(cluster: EtcdCluster): readonly number[] {
  return cluster.members.map(({ pid }) => pid);
}
