import type { PeerMember } from './types.ts';

/**
 * Returns the members with the URLs that we dial. A member's advertised URL may work only within its own network, as
 * names of containers do: so the given URLs are dialed first. That needs a single voter, since a given URL does not say
 * which of several it leads to. Pure.
 *
 * @param given --source-peers
 */
export function dialedMembers<M extends PeerMember & { readonly isLearner: boolean }>(
  members: readonly M[],
  given: readonly string[],
): readonly M[] {
  const voters = members.filter(({ isLearner }) => !isLearner);
  const [only] = voters;
  if (only === undefined || voters.length > 1 || given.length === 0) return members;
  const peerUrls = [...new Set([...given, ...only.peerUrls])];
  return members.map(member => (member === only ? { ...member, peerUrls } : member));
}
