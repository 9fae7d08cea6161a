import type { Status } from './status.ts';

/** Names each fallback path that is in use, and the preferred one that it replaces. */
export function fallbackPaths({ source, destination, replica }: Status): string[] {
  const instead = (used: string | undefined, preferred: string | undefined): string[] =>
    preferred === undefined ? [] : [`${used} instead of ${preferred}`];
  const dialed = new Set(source.peers.flatMap(peer => peer.dialsFallbackUrl ?? []));
  return [
    ...source.peers.flatMap(({ url, preferredUrl }) => instead(url, preferredUrl)),
    ...[...dialed].map(url => `the primary dials ${url}`),
    ...(replica === undefined
      ? instead(destination.endpoint, destination.preferred_endpoint)
      : replica.members.flatMap(({ url, preferred_url }) => instead(url, preferred_url))),
  ];
}
