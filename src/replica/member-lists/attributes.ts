import type { Member } from '../../base/model/changes.ts';

/**
 * Gives each member the name and client URLs from the first of `sources` in which it has published
 * them. etcd publishes these attributes only when it starts, and a snapshot replaces them.
 */
export function withAttributes(members: readonly Member[], sources: readonly Member[]): Member[] {
  return members.map(member => {
    const { name, clientUrls } =
      sources.find(other => other.id === member.id && hasPublished(other)) ?? member;
    return { ...member, name, clientUrls };
  });
}

export function hasPublished({ clientUrls }: Member): boolean {
  return clientUrls.length > 0;
}
