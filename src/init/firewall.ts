import { hostsOf } from '../config/hosts.ts';
import type { Config } from '../config/options.ts';
import {
  advertiseUrls,
  instanceUrl,
  standbyAdvertiseUrls,
  switchoverAdvertiseUrls,
} from '../config/own-urls.ts';
import { urlOf } from '../etcd/client/endpoint-url.ts';
import { addressesOf } from '../replica/adopt/adoption-checks.ts';
import { isSecure } from './endpoints.ts';
import type { Cluster, CommonFacts, SourceFacts } from './facts.ts';
import { peerUrlsOf } from './plan.ts';

/* The TCP connections that a configuration needs, one rule per line. */

export function outboundRules(config: Config, facts: SourceFacts | CommonFacts): readonly string[] {
  if (!('source' in facts))
    return [
      outbound('ZooKeeper servers', config.sourceClientEndpoints, config.ensemble),
      outbound('standby', config.destEndpoints, []),
    ];
  const hasLearner = config.source === 'raft';
  const sourcePeers = [...config.sourcePeers, ...peerUrlsOf(facts.source)];
  const primary = outbound('primary', config.sourceEndpoints, hasLearner ? sourcePeers : []);
  if (facts.dest === undefined) return [primary];
  const standbyPeers = hasLearner ? peerUrlsOf(facts.dest) : [];
  return [primary, outbound('standby', config.destEndpoints, standbyPeers)];
}

export function inboundRules(config: Config, facts: SourceFacts | CommonFacts): readonly string[] {
  const members = 'source' in facts && config.source === 'raft' ? memberRules(config, facts) : [];
  return [...members, ...(config.ha ? [instanceRule(config)] : [])];
}

function instanceRule(config: Config): string {
  const { origin } = new URL(instanceUrl(config));
  const urls = [withPort(origin), ...(config.mode === 'replica' ? ownPeerUrls(config) : [])];
  return `from the other instances to ${addressesOf(urls)}, and from this host to their ports`;
}

function ownPeerUrls(config: Config): string[] {
  return [advertiseUrls, standbyAdvertiseUrls, switchoverAdvertiseUrls].flatMap(urls =>
    urls(config),
  );
}

function memberRules(config: Config, { source, dest }: SourceFacts): string[] {
  const own = addressesOf(ownPeerUrls(config));
  const inbound = (name: string, cluster: Cluster): string =>
    `from the ${name} (${[...new Set(hostsOf(peerUrlsOf(cluster)))].sort().join(', ')}) to ${own}`;
  if (dest === undefined) return [inbound('primary', source)];
  // After a failback, a mirror's learner is a member of the destination.
  const later = config.mode === 'replica' ? '' : ', for a failback';
  return [inbound('primary', source), inbound('standby', dest) + later];
}

function outbound(name: string, endpoints: readonly string[], peers: readonly string[]): string {
  return `from this host to the ${name} at ${addressesOf([...endpoints, ...peers].map(urlOf).map(withPort))}`;
}

function withPort(url: string): string {
  return /:\d+$/.test(url) ? url : `${url}:${isSecure(url) ? 443 : 80}`;
}
