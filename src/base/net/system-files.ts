import { isIP } from 'node:net';

/* Parses /etc/hosts and /etc/resolv.conf as the C library does. */

/** MAXNS in resolv.h. */
const MAX_SERVERS = 3;

export interface ResolvConf {
  /** In order of preference. */
  readonly servers: readonly string[];
  readonly search: readonly string[];
  /** A name with fewer dots is tried with the search domains first. */
  readonly ndots: number;
}

/** @param hostname this host's name, whose domain is searched unless others are configured */
export function parseResolvConf(
  text: string,
  { LOCALDOMAIN, RES_OPTIONS = '' }: NodeJS.ProcessEnv,
  hostname: string,
): ResolvConf {
  const servers: string[] = [];
  let search = /\.(.+)/.exec(hostname)?.slice(1) ?? [];
  let ndots = 1;
  const overrides = `options ${RES_OPTIONS}\n${LOCALDOMAIN === undefined ? '' : `search ${LOCALDOMAIN}`}`;
  for (const [keyword, ...values] of fieldsOf(`${text}\n${overrides}`)) {
    if (keyword === 'nameserver') servers.push(...values.slice(0, 1));
    if (keyword === 'search' || keyword === 'domain') search = values;
    if (keyword === 'options')
      for (const option of values) ndots = Number(/^ndots:(\d+)$/.exec(option)?.[1] ?? ndots);
  }
  return {
    servers: servers.slice(0, MAX_SERVERS),
    search: search.map(withoutRoot).filter(domain => domain !== ''),
    ndots,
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
  const wanted = withoutRoot(name).toLowerCase();
  return fieldsOf(text.toLowerCase())
    .filter(([, ...names]) => names.some(each => withoutRoot(each) === wanted))
    .map(([address = '']) => address)
    .filter(address => isIP(address) !== 0);
}

function fieldsOf(text: string): readonly string[][] {
  return text.split('\n').map(line =>
    line
      .replace(/[#;].*/, '')
      .trim()
      .split(/\s+/),
  );
}

function withoutRoot(name: string): string {
  return name.replace(/\.$/, '');
}
