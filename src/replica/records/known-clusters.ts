import * as z from 'zod';
import type { Member } from '../../base/model/changes.ts';
import { LOOPBACK } from '../../base/util/loopback.ts';
import { HEX_ID } from '../../base/util/stored-json.ts';
import { isWildcard } from '../../config/values.ts';
import { urlOf } from '../../etcd/client/endpoint-url.ts';
import { hasUrl } from '../../learner/membership/source-members.ts';
import { AtomicFile, jsonFormat } from '../../storage/data-dir/atomic-file.ts';
import type { DataDir } from '../../storage/data-dir/data-dir.ts';
import type { SwitchoverPlan } from './switchover-record.ts';
import { MEMBER } from './undo-record.ts';

/* The last known members of both clusters, and how they update the configured addresses. */

/** The fields of `members.json` and of a switchover's plan, each of which lists one cluster's members. */
export type ListName = 'source' | 'standby';
export const LIST_NAMES: readonly ListName[] = ['source', 'standby'];

type UrlKind = 'peerUrls' | 'clientUrls';

const URLS = z.array(z.string()).readonly();
const CLUSTER = z.object({
  clusterId: HEX_ID,
  /** Its voting etcd servers. */
  members: z.array(MEMBER).readonly(),
  /** The configured URLs that once were a member's, and no longer are. */
  retiredUrls: URLS,
  /** The peer URLs of members that are being added, and may replace all others before the next poll. */
  joiningUrls: URLS.optional(),
  /** The --dest-endpoints through which it was found, if there is no --standby-peers. */
  foundAt: URLS.optional(),
  /** Those of this instance's derived URLs that it last had virtual members at. */
  virtualUrls: URLS.optional(),
});

export type KnownCluster = Readonly<z.infer<typeof CLUSTER>>;

const STORED = z.object({ source: CLUSTER.optional(), standby: CLUSTER.optional() });

export type KnownClusters = Readonly<z.infer<typeof STORED>>;

export function knownClustersFile(dataDir: DataDir): AtomicFile<KnownClusters> {
  return new AtomicFile(dataDir.members, jsonFormat<KnownClusters>(1, STORED));
}

/** Converts between a side and its role after `count` switchovers, in either direction. */
export function roleAfter(count: number, side: ListName): ListName {
  if (count % 2 === 0) return side;
  return side === 'source' ? 'standby' : 'source';
}

/** @param count the number of switchovers before this one */
export function plannedSide(plan: SwitchoverPlan, count: number, side: ListName): KnownCluster {
  const { clusterId, real } = plan[roleAfter(count, side)];
  return { clusterId, members: real, retiredUrls: [] };
}

/** Omits the URLs that work only on a member's own host, unless the member has no other. */
export function urlsOf(members: readonly Member[], kind: UrlKind): string[] {
  const isRemote = (url: string): boolean =>
    URL.canParse(url) && !isWildcard(url) && !LOOPBACK.test(new URL(url).hostname);
  const usable = members.flatMap(({ [kind]: urls }) =>
    urls.some(isRemote) ? urls.filter(isRemote) : urls,
  );
  return [...new Set(usable)];
}

/** True if `url`, whose scheme may be missing, is a peer or client URL of one of the members. */
export function isListed(members: readonly Member[], url: string): boolean {
  return members.some(({ peerUrls, clientUrls }) =>
    hasUrl([...peerUrls, ...clientUrls], urlOf(url)),
  );
}

/** Returns the subset of `configured` that the change from `before` to `members` leaves retired. */
export function retiredAfter(
  before: KnownCluster | undefined,
  members: readonly Member[],
  configured: readonly string[],
): string[] {
  return configured.filter(url => before && wasListed(before, url) && !isListed(members, url));
}

/**
 * Updates configured peer URLs to those of the current members. A list with a URL that never was a
 * member's stays as it is: that is a proxy, or the operator knows of a later change.
 */
export function currentPeerUrls(configured: string[], known: KnownCluster | undefined): string[] {
  if (known === undefined || !namesMembers(configured, known)) return configured;
  const kept = configured.filter(url => isListed(known.members, url));
  const current = [...kept, ...missingUrls(configured, known, 'peerUrls')];
  return current.length > 0 ? current : configured;
}

/**
 * Adds the current members' client URLs once a configured one is no longer advertised. That one
 * stays, since it may still reach the cluster. An address that both clusters advertise is a load
 * balancer's, and is not added.
 */
export function currentEndpoints(
  configured: string[],
  clusters: KnownClusters,
  side: ListName,
): string[] {
  const [known, other] = [clusters[side], clusters[roleAfter(1, side)]];
  if (known === undefined || !namesMembers(configured, known)) return configured;
  const retired = configured.filter(url => !isListed(known.members, url));
  // A choice among the client ports may be deliberate, since snapshots load the member that serves them.
  if (retired.length === 0) return configured;
  const added = missingUrls(configured, known, 'clientUrls').filter(
    url => !isListed(other?.members ?? [], url),
  );
  return [...configured.filter(url => !retired.includes(url)), ...retired, ...added];
}

function namesMembers(configured: readonly string[], known: KnownCluster): boolean {
  return configured.length > 0 && configured.every(url => wasListed(known, url));
}

/** Returns the URLs of the members that no configured URL names. */
function missingUrls(configured: readonly string[], known: KnownCluster, kind: UrlKind): string[] {
  // Never send a password in clear text that TLS has protected so far.
  const scheme = configured.every(url => url.startsWith('https:')) ? 'https:' : 'http';
  const others = known.members.filter(member => !configured.some(url => isListed([member], url)));
  return urlsOf(others, kind).filter(url => url.startsWith(scheme));
}

/** False if the operator has pointed --dest-endpoints elsewhere since the cluster was found. */
export function isAtEndpoints(known: KnownCluster, endpoints: readonly string[]): boolean {
  const { foundAt = [] } = known;
  // Beside a member's own URL, another one may just have been down.
  const proxies = foundAt.some(url => wasListed(known, url)) ? [] : foundAt;
  return (
    endpoints.every(url => foundAt.includes(url)) ||
    endpoints.some(url => wasListed(known, url) || proxies.includes(url))
  );
}

function wasListed({ members, retiredUrls }: KnownCluster, url: string): boolean {
  return retiredUrls.includes(url) || isListed(members, url);
}
