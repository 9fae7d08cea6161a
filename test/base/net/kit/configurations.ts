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

const IMPATIENT = 'options timeout:1 attempts:1';
const POD = 'search dr.svc.cluster.local svc.cluster.local cluster.local corp\noptions ndots:5';
const SERVICE = 'etcd.standby.svc.cluster.local';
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
  'one SERVFAIL in a domain': domains(`${RIGHT} flaky`, WRONG),
  'REFUSED in a domain': domains('REFUSED', RIGHT),
  'a lame domain': domains('lame', RIGHT),
  'only IPv6 in a domain': { ...domains('fd00::1', WRONG), expected: 'fd00::1' },
  'a domain that takes 150 ms': domains(`${RIGHT} 150ms`, WRONG),
  'a domain that takes 2 s': domains(`${RIGHT} 2000ms`, WRONG),
  'a silent domain in a pod': row(SERVICE, `${POD}\n${IMPATIENT}`, {
    '*.corp': 'silent',
    [SERVICE]: RIGHT,
  }),
  'a silent domain with the default timeout': domains('silent', RIGHT),
  'a domain that only the second server serves': row(
    'b',
    'search x y',
    { 'b.x': 'REFUSED', 'b.y': WRONG },
    { 'b.x': RIGHT },
  ),
  'a domain that a slow first server denies': row(
    'b',
    'search x y',
    { 'b.x': 'NXDOMAIN 500ms', 'b.y': `${RIGHT} 500ms` },
    { '*': WRONG },
  ),
  'a failed domain and a missing name': {
    ...domains('SERVFAIL', 'NXDOMAIN'),
    expected: 'failed',
    expectedOfGo: 'absent',
  },

  'two servers': servers(RIGHT, WRONG),
  'a server that takes 150 ms': servers(`${RIGHT} 150ms`, WRONG),
  'a server that takes 2 s': servers(`${RIGHT} 2000ms`, WRONG),
  'a server that exceeds the timeout': { ...servers(`${WRONG} 3000ms`, RIGHT), conf: IMPATIENT },
  'a silent server': servers('silent', RIGHT),
  'a silent server and a slow one': {
    ...servers('silent', `${RIGHT} 300ms`, WRONG),
    conf: 'options timeout:2',
  },
  'a closed port': servers('closed', RIGHT),
  'SERVFAIL and REFUSED': servers('SERVFAIL', 'REFUSED', RIGHT),
  'a lame referral': servers('lame', RIGHT),
  'a referral with an additional record': { ...servers('lame edns', WRONG), expected: 'absent' },
  NXDOMAIN: { ...servers('NXDOMAIN', WRONG), expected: 'absent' },
  'a slow NXDOMAIN': { ...servers('NXDOMAIN 500ms', WRONG), expected: 'absent' },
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
  'only silent servers': { ...servers('silent', 'silent'), conf: IMPATIENT, expected: 'failed' },
  'one attempt': { ...servers(`${WRONG} flaky`), conf: 'options attempts:1', expected: 'failed' },

  'both families': {
    ...servers(`fd00::1 ${RIGHT} 10.0.0.2 edns`),
    expected: `${RIGHT} 10.0.0.2 fd00::1`,
  },
  'dropped AAAA queries': { ...servers(`${RIGHT} drops-aaaa`), conf: IMPATIENT },
  'an alias': servers(`alias ${RIGHT}`),
  'a dangling alias': domains('alias', RIGHT),
  'a malformed response': domains(`${WRONG} cut`, RIGHT),
  'a truncated response': servers(`${RIGHT} truncated`, WRONG),
  'use-vc': { ...servers(`${RIGHT} tcp-only`, WRONG), conf: 'options use-vc' },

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
