import type { SourceLink } from '../sources/raft/source-link.ts';
import { type PeerHttp, peerUrl } from '../transport/peer-http.ts';
import { withReadsGuarded } from './core/rewrite.ts';
import type { LeaseResponse } from './peer/routes.ts';
import { allAuthorizeNestedTxns } from './versions.ts';

/* Passes requests from the standby's clients to the source's leader. */

/**
 * The path at which members query their leader for a lease's TTL. Unlike a keepalive at /leases, it
 * is read-only.
 */
export const TIME_TO_LIVE_PATH = '/leases/internal';

/** Proposes a write through the learner. Returns false if it cannot be sent yet. */
export function forwardWrite(link: SourceLink, data: Uint8Array): boolean {
  const { node, learner, hasLeaderContact } = link;
  if (!hasLeaderContact || learner.leader === 0n) return false;
  // Held writes are released all at once, and the transport drops what it cannot buffer.
  if (!link.transport.hasRoomFor(learner.leader)) return false;
  // No source member has a client waiting for this request, so they would all drop its reads, and
  // could apply a transaction that fails at the standby. `withReadsGuarded` prevents that.
  const voters = link.members.filter(({ isLearner }) => !isLearner).length;
  const target = {
    checksNested: allAuthorizeNestedTxns(link.versions, voters),
    isAwaited: () => true,
  };
  node.propose(learner.proposals.propose(withReadsGuarded(data, target)));
  return true;
}

/** Forwards a lease request to the source's leader, which manages the leases of both clusters. */
export async function forwardLeaseRequest(
  { learner, dialedMembers }: SourceLink,
  http: PeerHttp,
  path: string,
  requestBody: Uint8Array,
): Promise<LeaseResponse> {
  const leader = dialedMembers.find(({ id }) => id === learner.leader);
  if (leader === undefined) return undefined;
  const url = peerUrl(await http.urlOf(leader), path);
  const { status, body } = await http.post(url, {}, requestBody);
  if (status === 200) return body;
  // Check the body, because a proxy or another server may also respond with 404.
  return status === 404 && body.includes('lease not found') ? 'not found' : undefined;
}
