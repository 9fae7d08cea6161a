import type { Zone } from './name-server.ts';

export const HOSTNAME = 'host.site';
const [RIGHT, WRONG] = ['10.0.0.1', '10.9.9.9'];

export interface Configuration {
  /** The name to look up. */
  readonly host: string;
  /** The name servers, in order. Nothing listens at one that is `closed`. */
  readonly zones: readonly (Zone | 'closed')[];
  /** The lines of resolv.conf that precede the servers. */
  readonly conf: string;
  readonly hosts: string;
  /** The sorted addresses, `absent` or `failed`. */
  readonly expected: string;
  /** Go calls some names absent that a failed server may know. */
  readonly expectedOfGo?: string;
}

export function serverAddress(index: number): string {
  return `127.0.53.${index + 1}`;
}

export function resolvConfOf({ conf, zones }: Pick<Configuration, 'conf' | 'zones'>): string {
  return [conf, ...zones.map((_, index) => `nameserver ${serverAddress(index)}`), ''].join('\n');
}

function row(host: string, conf: string, ...zones: Configuration['zones']): Configuration {
  return { host, conf, zones, hosts: '', expected: RIGHT };
}

/** Every name exists, so only the order of the search decides. */
function searching(host: string, conf: string, first: string): Configuration {
  return row(host, conf, { [first]: RIGHT, '*': WRONG });
}

/** Each server responds alike to all names. */
function servers(...responses: readonly string[]): Configuration {
  return row('b.', '', ...responses.map(words => (words === 'closed' ? words : { '*': words })));
}

function domains(first: string, second: string): Configuration {
  return row('b', 'search x y', { 'b.x': first, 'b.y': second });
}

const DEEP = `${'a.'.repeat(15)}b`;

/** go-resolver.test.ts proves these answers with Go, and name-service.test.ts requires them. */
export const CONFIGURATIONS: Readonly<Record<string, Configuration>> = {
  'a short name': searching('b', 'search x y', 'b.x'),
  'a short name that no domain has': row('b', 'search x y', { b: RIGHT }),
  'a name with a dot': searching('b.z', 'search x', 'b.z'),
  'a name with a dot that only a domain has': row('b.z', 'search x', { 'b.z.x': RIGHT }),
  'upper case': searching('B', 'search X', 'b.x'),
  'ndots:0': searching('b', 'search x\noptions ndots:0', 'b'),
  'ndots:2': searching('b.z', 'search x\noptions ndots:2', 'b.z.x'),
  'ndots twice': searching('b.z', 'search x\noptions ndots:5\noptions ndots:1', 'b.z'),
  'ndots above 15': searching(DEEP, 'search x\noptions ndots:20', DEEP),
  'ndots without a number': searching('b', 'search x\noptions ndots:many', 'b'),
  'a trailing dot': searching('b.z.', 'search x\noptions ndots:5', 'b.z'),
  'a trailing dot on a missing name': {
    ...row('b.', 'search x', { 'b.x': WRONG }),
    expected: 'absent',
  },
  'a trailing dot on a domain': searching('b', 'search . x.', 'b.x'),
  'domain after search': searching('b', 'search x\ndomain y', 'b.y'),
  'search after domain': searching('b', 'domain y\nsearch x', 'b.x'),
  'domain with two values': row('b', 'domain x y', { 'b.y': WRONG, b: RIGHT }),
  'the root as domain': searching('b', 'domain .', 'b'),
  'no search list': searching('b', '', 'b.site'),
  'an empty search list': searching('b', 'search x\nsearch .', 'b.site'),
  'eight domains': row('b', 'search q r s t u v w x', { 'b.x': RIGHT, b: WRONG }),
  comments: searching('b', 'search x\n#search y\n; search z', 'b.x'),
  'a label that is too long': { ...servers(WRONG), host: 'b'.repeat(64), expected: 'absent' },

  'NODATA in a domain': domains('NODATA', RIGHT),
  'SERVFAIL in a domain': domains('SERVFAIL', RIGHT),
  'REFUSED in a domain': domains('REFUSED', RIGHT),
  'only IPv6 in a domain': { ...domains('fd00::1', WRONG), expected: 'fd00::1' },
  'a domain that only the second server serves': row(
    'b',
    'search x y',
    { 'b.x': 'REFUSED', 'b.y': WRONG },
    { 'b.x': RIGHT },
  ),
  'a failed domain and a missing name': {
    ...domains('SERVFAIL', 'NXDOMAIN'),
    expected: 'failed',
    expectedOfGo: 'absent',
  },

  'two servers': servers(RIGHT, WRONG),
  'one SERVFAIL': servers(`${RIGHT} flaky`),
  'a closed port': servers('closed', RIGHT),
  'SERVFAIL and REFUSED': servers('SERVFAIL', 'REFUSED', RIGHT),
  NXDOMAIN: { ...servers('NXDOMAIN', WRONG), expected: 'absent' },
  NODATA: { ...servers('NODATA', WRONG), expected: 'absent' },
  'NXDOMAIN from the second server': {
    ...servers('SERVFAIL', 'NXDOMAIN', WRONG),
    expected: 'failed',
    expectedOfGo: 'absent',
  },
  'a fourth server': { ...servers('REFUSED', 'REFUSED', 'REFUSED', WRONG), expected: 'failed' },
  'a server that is not an address': {
    ...servers('REFUSED', 'REFUSED', RIGHT),
    conf: 'nameserver ns',
  },

  'both families': {
    ...servers(`fd00::1 ${RIGHT} 10.0.0.2`),
    expected: `${RIGHT} 10.0.0.2 fd00::1`,
  },
  'an alias': servers(`alias ${RIGHT}`),
  'a dangling alias': domains('alias', RIGHT),
  'a truncated response': servers(`${RIGHT} truncated`, WRONG),

  'the hosts file': {
    ...servers(WRONG),
    host: 'b',
    hosts: `# ${WRONG} b\n${RIGHT}\tb.z B # standby\nfd00::1 b\n${WRONG} bb # b`,
    expected: `${RIGHT} fd00::1`,
  },
  'the hosts file and a trailing dot': { ...servers(WRONG), host: 'b.z.', hosts: `${RIGHT} b.z` },
  'the hosts file and one label with a dot': { ...servers(RIGHT), hosts: `${WRONG} b` },
  'the hosts file and a domain': { ...domains(RIGHT, WRONG), hosts: `${WRONG} b.x` },
};
