import { EtcdCluster } from '../test/kit/cluster.ts';
import type { FaultLink } from '../test/kit/fault-link.ts';
import type { ScenarioOptions } from './types.ts';

/** Enough for 10,000,000 keys. etcd rejects writes above its quota, which defaults to 2 GiB. */
export const LARGE_QUOTA = `--quota-backend-bytes=${16 * 1024 ** 3}`;

/** @param peerProxies if given, the source has one member behind each of them */
export function startSource(
  { source, members }: ScenarioOptions,
  flags: readonly string[] = [],
  peerProxies?: readonly FaultLink[],
): Promise<EtcdCluster> {
  const unused = [...(peerProxies ?? [])];
  return EtcdCluster.start({
    programs: source,
    size: peerProxies?.length ?? members,
    flags: [LARGE_QUOTA, ...flags],
    // A hash reads the whole database.
    ctlFlags: ['--command-timeout=300s'],
    advertisePeer: async url => through(unused.shift(), url),
  });
}

export function startDestination({ destination, members }: ScenarioOptions): Promise<EtcdCluster> {
  return EtcdCluster.start({ programs: destination, size: members, flags: [LARGE_QUOTA] });
}

/** Points the proxy, if there is one, at the URL. Returns the URL to connect to. */
export function through(proxy: FaultLink | undefined, url: string): string {
  if (proxy === undefined) return url;
  proxy.target = url;
  return proxy.url;
}

/** The process IDs of all members, for a Meter. */
export function pidsOf({ members }: Pick<EtcdCluster, 'members'>): readonly number[] {
  return members.map(({ pid }) => pid);
}
