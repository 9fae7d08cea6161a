import { isIP } from 'node:net';
import { LOOPBACK } from '../base/util/loopback.ts';
import type { HaConfig } from './options/ha.ts';
import type { HttpConfig } from './options/http.ts';
import type { LearnerConfig } from './options/learner.ts';
import type { ReplicaModeConfig } from './options/replica.ts';
import { isWildcard } from './values.ts';

/** The peer URLs that the learner advertises to the source. */
export function advertiseUrls(config: LearnerConfig): readonly string[] {
  const { initialAdvertisePeerUrls, listenPeerUrls } = config;
  return initialAdvertisePeerUrls.length > 0 ? initialAdvertisePeerUrls : listenPeerUrls;
}

/** The peer URLs of the virtual members that this process plays in the standby. */
export function standbyAdvertiseUrls(config: ReplicaModeConfig): readonly string[] {
  const { standbyAdvertisePeerUrls, standbyListenPeerUrls } = config;
  return standbyAdvertisePeerUrls.length > 0 ? standbyAdvertisePeerUrls : standbyListenPeerUrls;
}

/** The peer URLs that this process offers for the virtual members of the next switchover. */
export function switchoverAdvertiseUrls(config: ReplicaModeConfig): readonly string[] {
  const { switchoverAdvertisePeerUrls, switchoverListenPeerUrls } = config;
  return switchoverAdvertisePeerUrls.length > 0
    ? switchoverAdvertisePeerUrls
    : switchoverListenPeerUrls;
}

/**
 * The URL of this process's HTTP port for the other instances under --ha. While it is the active
 * instance, the passive ones copy its data from there.
 */
export function instanceUrl({
  instanceUrl,
  httpListen,
  httpCertFile,
}: HaConfig & HttpConfig): string {
  return instanceUrl ?? `${httpCertFile === undefined ? 'http' : 'https'}://${httpListen}`;
}

/**
 * True if other instances can reach this one at its instance URL. With a loopback address, a
 * passive instance on another host would connect to itself, and have no data when it has to take
 * over.
 */
export function isInstanceReachable(config: LearnerConfig & HaConfig & HttpConfig): boolean {
  const url = instanceUrl(config);
  // Trust an explicit --instance-url: the operator knows where the other instances run.
  if (config.instanceUrl !== undefined) return !isWildcard(url);
  // Loopback peer URLs mean that the source runs on this host, so the other instances must too.
  const isSingleHost = advertiseUrls(config).every(isLoopback);
  return !isWildcard(url) && (isSingleHost || !isLoopback(url));
}

function isLoopback(url: string): boolean {
  return URL.canParse(url) && LOOPBACK.test(new URL(url).hostname);
}

/**
 * Returns the options for a learner that has these URLs. A host's own name often resolves to a
 * loopback address there, so a name is only advertised.
 */
export function peerOptionsFor(urls: readonly string[]): {
  readonly listenPeerUrls: string[];
  readonly initialAdvertisePeerUrls?: string[];
} {
  const isAddress = (url: string): boolean =>
    isLoopback(url) || url.includes('[') || isIP(new URL(url).hostname) !== 0;
  if (urls.every(isAddress)) return { listenPeerUrls: [...urls] };
  const wildcards = urls.map(url => url.replace(/\/\/.*:/, '//0.0.0.0:'));
  return { listenPeerUrls: [...new Set(wildcards)], initialAdvertisePeerUrls: [...urls] };
}
