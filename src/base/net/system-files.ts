import { isIP } from 'node:net';

/* Parses /etc/hosts and /etc/resolv.conf as Go does (net/hosts.go, net/dnsconfig_unix.go). */

/** The limits of resolv.conf(5). */
const MAX = { servers: 3, ndots: 15 } as const;

export interface ResolvConf {
  /** In order of preference. */
  readonly servers: readonly string[];
  readonly search: readonly string[];
  /** A name with fewer dots is tried with the search domains first. */
  readonly ndots: number;
}

/**
 * The C library's two variables override the file.
 *
 * @param hostname this host's name, whose domain is searched unless others are configured
 */
export function parseResolvConf(
  text: string,
  { LOCALDOMAIN, RES_OPTIONS = '' }: NodeJS.ProcessEnv,
  hostname: string,
): ResolvConf {
  const servers: string[] = [];
  const options: string[] = [];
  let search: readonly string[] = [];
  const overrides = `options ${RES_OPTIONS}\n${LOCALDOMAIN === undefined ? '' : `search ${LOCALDOMAIN}`}`;
  for (const [keyword, ...values] of fieldsOf(`${text}\n${overrides}`)) {
    const [first = ''] = values;
    if (keyword === 'nameserver' && isIP(first) !== 0) servers.push(first);
    if (keyword === 'domain' && first !== '') search = [first];
    if (keyword === 'search') search = values.filter(domain => domain !== '.');
    if (keyword === 'options') options.push(...values);
  }
  if (search.length === 0) search = /\.(.+)/.exec(hostname)?.slice(1) ?? [];
  const ndots = options.findLast(option => option.startsWith('ndots:'))?.split(':')[1] ?? '1';
  return {
    servers: servers.slice(0, MAX.servers),
    search: search.map(withoutRoot),
    ndots: Math.min(Number.parseInt(ndots, 10) || 0, MAX.ndots),
  };
}

/** Returns the names to ask a name server for, in order. */
export function searchList(name: string, { search, ndots }: ResolvConf): readonly string[] {
  if (name.endsWith('.')) return [withoutRoot(name)];
  const qualified = search.map(domain => `${name}.${domain}`);
  const dots = name.split('.').length - 1;
  return dots >= ndots ? [name, ...qualified] : [...qualified, name];
}

/** Returns the addresses that a hosts file gives to a name. */
export function addressesInHosts(text: string, name: string): readonly string[] {
  // A trailing dot makes a difference only after a single label.
  const keyOf = (each: string): string => each.toLowerCase().replace(/(\..+)\.$/, '$1');
  const wanted = keyOf(name);
  return fieldsOf(text.replace(/#.*/g, ''))
    .filter(([, ...names]) => names.some(each => keyOf(each) === wanted))
    .map(([address = '']) => address)
    .filter(address => isIP(address) !== 0);
}

function fieldsOf(text: string): readonly string[][] {
  return text.split('\n').map(line => line.trim().split(/\s+/));
}

function withoutRoot(name: string): string {
  return name.replace(/\.$/, '');
}
