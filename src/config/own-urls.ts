import { LOOPBACK } from '../base/util/loopback.ts';
import type { HaConfig } from './options/ha.ts';
import type { HttpConfig } from './options/http.ts';
import type { SeatConfig } from './options/learner.ts';
import { isWildcard } from './values.ts';

/** The peer URLs of our seat. */
export function advertiseUrls(config: SeatConfig): readonly string[] {
  const { initialAdvertisePeerUrls, listenPeerUrls } = config;
  return initialAdvertisePeerUrls.length > 0 ? initialAdvertisePeerUrls : listenPeerUrls;
}

/** Where standbys follow us when we write. */
export function replicaUrl({
  replicaUrl,
  httpListen,
  httpCertFile,
}: HaConfig & HttpConfig): string {
  return replicaUrl ?? `${httpCertFile === undefined ? 'http' : 'https'}://${httpListen}`;
}

/**
 * Returns true when other replicas can reach us at our replica URL. With a loopback address a standby on another host
 * would follow itself, and hold nothing when it has to take over.
 */
export function isReplicaReached(config: SeatConfig & HaConfig & HttpConfig): boolean {
  const url = replicaUrl(config);
  // An operator who sets --replica-url knows where the other replicas are.
  if (config.replicaUrl !== undefined) return !isWildcard(url);
  // Members of the source on this host only: the replicas are here, too.
  const isAtHome = advertiseUrls(config).every(isLoopback);
  return !isWildcard(url) && (isAtHome || !isLoopback(url));
}

function isLoopback(url: string): boolean {
  return URL.canParse(url) && LOOPBACK.test(new URL(url).hostname);
}
