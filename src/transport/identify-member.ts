import type { Member } from '../base/model/changes.ts';
import type { PeerRequests } from './types.ts';

/*
 * Finds out which member listens at a peer URL. No response of etcd's peer port names the member, so
 * it can only be asked whether it is a certain one. The member logs a warning for each guess, so the
 * likeliest member is tried first.
 */

/**
 * Returns the ID of the member at `url`, or undefined if it is none of `guesses`. Changes nothing at
 * the member, and needs no membership in its cluster.
 */
export async function identifyMember(
  http: PeerRequests,
  url: string,
  clusterId: bigint,
  guesses: readonly Member[],
): Promise<bigint | undefined> {
  const at = (path: string): string => new URL(path, url).href;
  const headers = {
    'X-Server-Version': '3.5.0',
    'X-Min-Cluster-Version': '3.0.0',
    'X-Etcd-Cluster-ID': clusterId.toString(16),
  };
  // A member has a peer for every listed member but itself. Without X-Raft-To, it opens no stream.
  const lacksPeer = async (id: bigint): Promise<boolean> => {
    const { status, body } = await http.get(at(`/raft/stream/message/${id.toString(16)}`), headers);
    return status === 404 && body.includes('sender not found');
  };
  for (const { id } of guesses) if (await lacksPeer(id)) return id;
  return undefined;
}

/**
 * Sorts the members by how likely `url` is to reach them. Operators tend to list each set of
 * addresses in the same order, and to number or name a host alike on both networks.
 *
 * @param configured all configured URLs, including `url`
 */
export function likeliestFirst(
  url: string,
  configured: readonly string[],
  members: readonly Member[],
): Member[] {
  const advertises = ({ peerUrls }: Member, each = ''): boolean => peerUrls.includes(each);
  const firstSet = configured.filter(each => members.some(member => advertises(member, each)));
  const otherSets = configured.filter(each => !firstSet.includes(each));
  const counterpart =
    otherSets.length % firstSet.length === 0
      ? firstSet[otherSets.indexOf(url) % firstSet.length]
      : undefined;
  const likeness = ({ peerUrls }: Member): number =>
    Math.max(0, ...peerUrls.map(each => sharedEnds(each, url)));
  const byFlag = (has: (member: Member) => boolean, a: Member, b: Member): number =>
    Number(has(b)) - Number(has(a));
  return members.toSorted(
    (a, b) =>
      byFlag(member => advertises(member, counterpart), a, b) ||
      byFlag(({ clientUrls }) => clientUrls.length > 0, a, b) ||
      likeness(b) - likeness(a),
  );
}

/** The number of characters that two strings share at their start and at their end. */
function sharedEnds(a: string, b: string): number {
  const length = Math.min(a.length, b.length);
  let [start, end] = [0, 0];
  while (start < length && a[start] === b[start]) start += 1;
  while (end < length && a.at(-1 - end) === b.at(-1 - end)) end += 1;
  return start + end;
}
