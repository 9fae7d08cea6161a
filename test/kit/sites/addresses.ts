export type SiteName = 'a' | 'b';
export type PathName = 'line' | 'public';

export const SITE_NAMES: readonly SiteName[] = ['a', 'b'];
export const PATH_NAMES: readonly PathName[] = ['line', 'public'];

/** The last byte of these machines' addresses. Other hosts are numbered from 1. */
export const NAME_SERVER = 253;
export const GATEWAY = 254;

const PREFIXES = {
  line: { a: '10.0', b: '10.1' },
  public: { a: '10.200', b: '10.201' },
} as const;

export function otherSite(site: SiteName): SiteName {
  return site === 'a' ? 'b' : 'a';
}

export function addressOf(site: SiteName, path: PathName, host: number): string {
  return `${PREFIXES[path][site]}.0.${host}`;
}

/** Contains a site's hosts and NAT addresses on a path. */
export function networkOf(site: SiteName, path: PathName): string {
  return `${PREFIXES[path][site]}.0.0/16`;
}

/** A site's NAT uses these in turn. */
export function natAddressesOf(site: SiteName, path: PathName): string[] {
  return [1, 2].map(n => `${PREFIXES[path][site]}.1.${n}`);
}
