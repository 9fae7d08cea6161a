import type { Member } from '../../base/model/changes.ts';

/**
 * Chooses the virtual members that move to an instance that has none: those of lost instances, or
 * else one of the instance that has the most. An instance leads as its first one, and so keeps that.
 *
 * @param ownerOf names a member's instance; `lost` if none has responded there for long
 * @returns the members with their new URLs
 */
export function chooseMoves(
  virtual: readonly Member[],
  ownerOf: (member: Member) => string | 'lost',
  urls: readonly string[],
): readonly Member[] {
  const ownedBy = (owner: string): Member[] => virtual.filter(member => ownerOf(member) === owner);
  const [most = []] = virtual
    .map(member => ownedBy(ownerOf(member)))
    .sort((a, b) => b.length - a.length);
  const lost = ownedBy('lost');
  const chosen = lost.length > 0 ? lost : most.slice(1).slice(-1);
  return chosen
    .slice(0, urls.length)
    .map((member, i) => ({ ...member, peerUrls: urls.slice(i, i + 1) }));
}
