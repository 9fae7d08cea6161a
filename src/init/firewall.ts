import { hostsOf } from '../config/hosts.ts';
import type { Config } from '../config/options.ts';
import {
  advertiseUrls,
  standbyAdvertiseUrls,
  switchoverAdvertiseUrls,
} from '../config/own-urls.ts';
import { addressesOf } from '../replica/setup/preflight.ts';
import type { Cluster, Facts } from './facts.ts';
import { peerUrlsOf } from './plan.ts';

/** Lists the TCP connections that a configuration needs, one rule per line. */
export function firewallRules(
  config: Config,
  { source, dest }: Pick<Facts, 'source' | 'dest'>,
): readonly string[] {
  const hasLearner = config.source === 'raft';
  const isReplica = config.mode === 'replica';
  const own = [advertiseUrls, standbyAdvertiseUrls, switchoverAdvertiseUrls].flatMap(urls =>
    urls(config),
  );
  const outbound = (name: string, endpoints: readonly string[], peers: readonly string[]): string =>
    `from this host to the ${name} at ${addressesOf([...endpoints, ...peers].map(withPort))}`;
  const inbound = (name: string, cluster: Cluster): string =>
    `from the ${name} (${[...new Set(hostsOf(peerUrlsOf(cluster)))].join(', ')}) to ${addressesOf(own)}`;
  const sourcePeers = [...config.sourcePeers, ...peerUrlsOf(source)];
  // After a failback, a mirror's learner is a member of the destination.
  const later = isReplica ? '' : ', for a failback';
  return [
    outbound('primary', config.sourceEndpoints, hasLearner ? sourcePeers : []),
    outbound('standby', config.destEndpoints, hasLearner ? peerUrlsOf(dest) : []),
    ...(hasLearner ? [inbound('primary', source), inbound('standby', dest) + later] : []),
  ];
}

/** Only an https endpoint may omit its port. */
function withPort(url: string): string {
  return /:\d+$/.test(url) ? url : `${url}:443`;
}
