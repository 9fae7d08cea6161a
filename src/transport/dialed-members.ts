import type { PeerMember } from './types.ts';

/**
 * Returns the members with the URLs to dial. An advertised URL, such as a container name, may work
 * only inside the member's own network, so the configured URLs are tried first. This applies only
 * to a source with a single voter, because with several it is unknown which member a configured URL
 * leads to.
 *
 * @param configuredUrls the value of --source-peers
 */
export function dialedMembers<M extends PeerMember & { readonly isLearner: boolean }>(
  members: readonly M[],
  configuredUrls: readonly string[],
): readonly M[] {
  const voters = members.filter(({ isLearner }) => !isLearner);
  const [voter] = voters;
  if (voter === undefined || voters.length > 1 || configuredUrls.length === 0) return members;
  const peerUrls = [...new Set([...configuredUrls, ...voter.peerUrls])];
  return members.map(member => (member === voter ? { ...member, peerUrls } : member));
}
