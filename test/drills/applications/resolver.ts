import type { Library } from './registry.ts';

/** etcd's own gRPC resolver and endpoint manager. See clients/resolver.go. */
export const resolver: Library = {
  name: 'resolver',
  longTtls: [60, 300],
  async command({ cities, programs, host, route }, role) {
    const address = cities.addressOf(host, route);
    return [programs.goClients, 'resolver', role, address, cities.pki.application];
  },
};
