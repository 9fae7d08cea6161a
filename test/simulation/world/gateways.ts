import { targetsOf } from '../edge/forwarder.ts';
import { loginOptions } from './logins.ts';
import { Service } from './service.ts';
import type { World } from './world.ts';

export const GATEWAY_PORT = 23_790;

/** Returns a machine with a gateway for each site. */
export function installGateways(world: World): Service[] {
  const [source, dest] = world.clusters.map(({ members }) => members.map(each => each.clientUrl));
  return world.clusters.map(site => {
    const name = `g${site.name}`;
    const options = {
      'source-endpoints': source,
      'dest-endpoints': dest,
      ...loginOptions(world.setup),
      'listen-addr': `${name}:${GATEWAY_PORT}`,
    };
    return new Service(world, name, site, options, 'gateway');
  });
}

/** Returns the names of the clusters to which a gateway forwards new connections. */
export function clustersBehind(world: World, { running }: Service): string[] {
  const hosts = running === undefined ? [] : targetsOf(running).map(({ host }) => host);
  return world.clusters.map(({ name }) => name).filter(name => hosts.some(h => h.startsWith(name)));
}
