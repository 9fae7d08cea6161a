import { isIPv6 } from 'node:net';
import { SyncerError } from '../../base/errors/errors.ts';
import { SIDES, type Side } from '../../base/model/side.ts';
import type { TcpAddress } from '../../base/net/reach.ts';
import { otherSide } from '../../clusters/primary/decide.ts';
import { decideRoles, type PairReading } from '../../clusters/primary/roles.ts';

/* Decides which cluster a fence blocks, and writes its rules. Pure. */

export const TABLE = 'inet etcd_fence';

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
  const families = [
    ['ip', own.filter(({ host }) => !isIPv6(host))],
    ['ip6', own.filter(({ host }) => isIPv6(host))],
  ] as const;
  const rules = families.flatMap(([family, addresses]) => {
    const elements = [...new Set(addresses.map(elementOf))].sort().join(', ');
    return elements && `    ${family} daddr . tcp dport { ${elements} } reject with tcp reset`;
  });
  const chain = (hook: string): string[] => [
    `  chain ${hook} {`,
    `    type filter hook ${hook} priority filter`,
    '    jump clients',
    '  }',
  ];
  const lines = [
    `table ${TABLE}`,
    `delete table ${TABLE}`,
    `table ${TABLE} {`,
    '  chain clients {',
    ...rules.filter(rule => rule !== ''),
    '  }',
    ...chain('output'),
    // For containers, and for the hosts behind a router.
    ...chain('forward'),
    '}',
  ];
  return `${lines.join('\n')}\n`;
}

function elementOf({ host, port }: TcpAddress): string {
  return `${host} . ${port}`;
}

function refusal(problem: string): SyncerError {
  return new SyncerError('PROMOTE_FENCE_FAILED', `no fence was made: ${problem}`);
}
