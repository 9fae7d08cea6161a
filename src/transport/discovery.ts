import { ERROR_CODES } from '../base/errors/error-codes.ts';
import { SyncerError, toSyncerError } from '../base/errors/errors.ts';
import type { Member } from '../base/model/changes.ts';
import { mostSettled } from '../base/util/most-settled.ts';
import { mayBeElsewhere, withoutForeign } from './foreign-peers.ts';
import { parseMembers } from './parse-members.ts';
import type { PeerHttp } from './peer-http.ts';
import { formatId, peerErrorCode, peerUrl } from './peer-http.ts';

/** A takeover waits this long for the last members. A request to a lost host takes seconds to fail. */
export const STRAGGLER_MS = 500;

/** One peer's view of the cluster. */
export interface ClusterView {
  readonly clusterId: bigint;
  readonly members: readonly Member[];
}

/**
 * Fetches /members from one peer. Throws PEER_UNREACHABLE, or a more specific code, if there is no
 * usable response.
 */
export async function fetchMembers(http: PeerHttp, url: string): Promise<ClusterView> {
  const { status, clusterId, body } = await http.get(peerUrl(url, '/members'));
  if (status !== 200 || clusterId === undefined || !/^[0-9a-f]{1,16}$/.test(clusterId)) {
    const responseText = body.toString('utf8').trim().slice(0, 200);
    const hint = status === 404 ? ' (this may be a client URL instead of a peer URL)' : '';
    const text = `${url}/members returned status ${status}: ${responseText}${hint}`;
    throw new SyncerError(peerErrorCode(status, responseText), text, { url });
  }
  const members = parseMembers(body.toString('utf8'), url);
  return { clusterId: BigInt(`0x${clusterId}`), members };
}

/** Asks each peer, and adds its URL to its view. */
export function askPeers(
  http: PeerHttp,
  urls: readonly string[],
): Promise<ClusterView & { readonly url: string }>[] {
  return urls.map(async url => ({ url, ...(await fetchMembers(http, url)) }));
}

/** True for a member that was restarted after it had joined, but before it received any entry. */
export async function listsNoMembers(http: PeerHttp, url: string): Promise<boolean> {
  const { status, body } = await http.get(peerUrl(url, '/members'));
  return status === 200 && ['null', '[]'].includes(body.toString('utf8').trim());
}

/**
 * Queries all the given peers, since a lagging one may not know about the learner yet. Returns the
 * views of those that responded, all from one cluster. Throws SOURCE_UNREACHABLE with each peer's
 * error if none responds, and SOURCE_CLUSTER_MISMATCH if it cannot tell which cluster is meant.
 *
 * @param stragglerMs how long to wait for the rest once most have responded; by default, until
 *   their requests time out
 */
export async function discover(
  http: PeerHttp,
  urls: readonly string[],
  stragglerMs?: number,
  knownId?: bigint,
): Promise<ClusterView[]> {
  const requests = askPeers(http, urls);
  const results = await (stragglerMs === undefined
    ? Promise.allSettled(requests)
    : mostSettled(requests, stragglerMs));
  const answers = results.flatMap(result => (result.status === 'fulfilled' ? [result.value] : []));
  const views = withoutForeign(answers, knownId);
  const clusters = new Set(views.map(view => formatId(view.clusterId)));
  if (clusters.size > 1) {
    const text = `the peers belong to different clusters: ${[...clusters].join(', ')}`;
    throw new SyncerError('SOURCE_CLUSTER_MISMATCH', text);
  }
  const [first] = views;
  if (first && knownId !== undefined && mayBeElsewhere(knownId, views, urls)) {
    const text = `cluster ${formatId(knownId)} does not respond, and the unrelated cluster ${formatId(first.clusterId)} answers at ${first.url}`;
    throw new SyncerError('SOURCE_UNREACHABLE', text);
  }
  if (first !== undefined) return views;
  const errors = results.flatMap(result =>
    result.status === 'rejected' ? [toSyncerError(result.reason)] : [],
  );
  // If all peers fail with the same TLS error (the 'connection' category), report its code, which
  // says more than SOURCE_UNREACHABLE.
  const codes = new Set(errors.map(({ code }) => code));
  const [common = 'SOURCE_UNREACHABLE'] = codes;
  const isConnectionError = codes.size === 1 && ERROR_CODES[common].about === 'connection';
  throw new SyncerError(
    isConnectionError ? common : 'SOURCE_UNREACHABLE',
    `could not reach any peer of the cluster: ${errors.map(({ message }) => message).join('; ')}`,
    { port: 'peer' },
  );
}
