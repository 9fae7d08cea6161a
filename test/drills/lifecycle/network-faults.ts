import { ok } from 'node:assert/strict';
import { SITE_NAMES, type SiteName } from '../../kit/sites/addresses.ts';
import { type Action, ROLES } from './action.ts';
import { losePower } from './faults.ts';
import { SitesNetwork } from './sites-network.ts';
import type { World } from './world.ts';

/**
 * What goes wrong between two sites. Replication must go on during each of these, unless it leaves
 * no path.
 */
export const NETWORK_FAULTS: readonly Action[] = [
  {
    // The argument is the site whose packets are lost. A second path stays up.
    name: 'line-down',
    weight: 8,
    args: [['both', 'both', ...SITE_NAMES]],
    run: (world, { args: [from] }) =>
      networkOf(world).cutLine(from === 'both' ? undefined : (from as SiteName)),
  },
  {
    // All paths are down for this many seconds.
    name: 'flash',
    weight: 5,
    args: [['1', '3', '6']],
    run: (world, { args: [seconds] }) => networkOf(world).flash(1_000 * Number(seconds)),
  },
  {
    // The line loses this percentage of the packets in each direction.
    name: 'loss',
    weight: 4,
    args: [['1', '5']],
    run: (world, { args: [percent] }) => networkOf(world).sites.line.lose(Number(percent)),
  },
  {
    name: 'firewall-reset',
    weight: 6,
    run: world => networkOf(world).sites.b.resetFirewall(),
  },
  {
    // The site keeps its new address after `recover`.
    name: 'nat-change',
    weight: 3,
    args: [SITE_NAMES],
    run: (world, { args: [site] }) => networkOf(world).sites[site as SiteName].changeNatAddress(),
  },
  {
    name: 'partition',
    weight: 3,
    run: world => networkOf(world).partition(),
  },
  {
    // Unlike after `power-loss` alone, no connection is refused and no name server answers.
    name: 'site-loss',
    weight: 4,
    args: [['primary', ...ROLES]],
    async run(world, { args: [role] }) {
      await networkOf(world).partition();
      await losePower(world, world.site(role));
    },
  },
];

function networkOf({ network }: World): SitesNetwork {
  ok(network instanceof SitesNetwork, 'this fault needs network=sites');
  return network;
}
