import { isIPv6 } from 'node:net';
import { SyncerError } from '../../base/errors/errors.ts';
import { SIDES, type Side } from '../../base/model/side.ts';
import type { TcpAddress } from '../../base/net/reach.ts';
import { otherSide } from '../../clusters/primary/decide.ts';
import { decideRoles, type PairReading } from '../../clusters/primary/roles.ts';

/* Decides which cluster a fence blocks, and writes its rules. Pure. */

export const TABLE = 'inet etcd_fence';
/**
 * A closed port resets connections just as the fence does. So the fence answers a connection from this
 * port with an ICMP error instead, by which `fence --test` recognizes it. Linux gives the port to no client.
 */
export const PROBE_PORT = 61_379;
/** How `connect` reports that ICMP error, for IPv4 and for IPv6. */
export const PROBE_ERRORS: readonly string[] = ['ENOPROTOOPT', 'EACCES'];

const FAMILIES = [
  { header: 'ip', name: 'ipv4', icmp: 'icmp type prot-unreachable' },
  { header: 'ip6', name: 'ipv6', icmp: 'icmpv6 type admin-prohibited' },
] as const;

/** Throws PROMOTE_FENCE_FAILED unless the other cluster responds, and can take or has taken over. */
export function chooseFenced(pair: PairReading): Side {
  const roles = decideRoles(pair);
  switch (roles.kind) {
    case 'paired':
      return otherSide(roles.standby);
    case 'promoted':
      return otherSide(roles.primary);
    case 'unknown': {
      const errors = SIDES.flatMap(side => pair[side].error?.message ?? []);
      const cause = errors.length > 0 ? ` (${errors.join('; ')})` : '';
      throw refusal(`${roles.reason}${cause}. A fence might block the only cluster that is left`);
    }
  }
}

/**
 * Returns a file for `nft --file`, which replaces any earlier fence. The addresses must be numeric.
 *
 * @param kept the addresses of the cluster that clients are to use
 */
export function fenceRules(fenced: readonly TcpAddress[], kept: readonly TcpAddress[]): string {
  const keptElements = new Set(kept.map(elementOf));
  // A load balancer or a name that will lead to the other cluster must stay open.
  const own = fenced.filter(address => !keptElements.has(elementOf(address)));
  if (own.length === 0) throw refusal('the cluster to fence has no known address of its own');
  const families = FAMILIES.map(family => ({
    ...family,
    addresses: own.filter(({ host }) => isIPv6(host) === (family.name === 'ipv6')),
  })).filter(({ addresses }) => addresses.length > 0);
  const sets = families.flatMap(({ name, addresses }) =>
    block(`set fenced_${name}`, [
      `type ${name}_addr . inet_service`,
      `elements = { ${[...new Set(addresses.map(elementOf))].sort().join(', ')} }`,
    ]),
  );
  const refusals = [
    ...families.map(({ icmp }) => `tcp sport ${PROBE_PORT} reject with ${icmp}`),
    'reject with tcp reset',
  ];
  // These hooks see a packet after DNAT, so conntrack supplies the address that the client dialed.
  // The fence's own reset belongs to the same connection, and passes because of its direction.
  const matches = families.flatMap(({ header, name }) => [
    `${header} daddr . tcp dport @fenced_${name} goto refuse`,
    `meta l4proto tcp ct direction original ct original ${header} daddr . ct original proto-dst @fenced_${name} goto refuse`,
  ]);
  // kube-proxy's filter rejects connections to a Service without pods, which `fence --test` would not
  // recognize. So these chains run before other filters.
  const hook = (name: string): string[] =>
    block(`chain ${name}`, [`type filter hook ${name} priority filter - 10`, 'jump clients']);
  const table = block(`table ${TABLE}`, [
    ...sets,
    ...block('chain refuse', refusals),
    ...block('chain clients', matches),
    ...hook('output'),
    // For containers, and for the hosts behind a router.
    ...hook('forward'),
  ]);
  return `${[`table ${TABLE}`, `delete table ${TABLE}`, ...table].join('\n')}\n`;
}

function block(head: string, lines: readonly string[]): string[] {
  return [`${head} {`, ...lines.map(line => `  ${line}`), '}'];
}

function elementOf({ host, port }: TcpAddress): string {
  return `${host} . ${port}`;
}

function refusal(problem: string): SyncerError {
  return new SyncerError('PROMOTE_FENCE_FAILED', `no fence was made: ${problem}`);
}
