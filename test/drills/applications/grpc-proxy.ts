import { clientFlags } from '../../kit/etcd-pki.ts';
import type { Application, Route } from './application.ts';
import { settingsAt } from './manual.ts';
import { identityIn, LOGIN } from './pki.ts';
import { registration } from './registry.ts';
import { Service } from './service.ts';

/** The route that a proxy offers, given its own. */
export function routeThrough(upstream: Route): Route {
  return upstream === 'nearby' ? 'nearby proxy' : 'proxy';
}

/**
 * True for the proxy in front of the gateway, and its clients. It resumes a watch with the token
 * that opened it (etcd's grpcproxy/watch_broadcast.go), which another cluster rejects.
 */
export function sharesProxyToken({
  application,
  route,
}: {
  application: Application;
  route: Route;
}): boolean {
  return route === 'proxy' || (application === grpcProxy && route === 'gateway');
}

/** A proxy in front of the gateway must pass on a write, and a nearby one a read. */
export const grpcProxy: Application = {
  name: 'grpc-proxy',
  restartKinds: ['proxies'],
  async create(place) {
    const { cities, programs, host, route } = place;
    const address = cities.addressOf(host, routeThrough(route));
    const command = settingsAt(place, 'grpc-proxy').replaceAll('proxy.example.com:23791', address);
    const [, ...args] = command.split(/[\s\\]+/);
    const etcdctl = (request: readonly string[]): Promise<string> =>
      host.run([
        programs.etcd.etcdctl,
        `--endpoints=https://${address}`,
        '--dial-timeout=10s',
        ...clientFlags('', identityIn(cities.pki.application)),
        ...(cities.conditions.hasAuth ? [`--user=${LOGIN}`] : []),
        ...request,
      ]);
    return Object.assign(new Service(host, [programs.etcd.etcd, ...args]), {
      async challenge(marker: string) {
        const { cluster } = cities.primary;
        const direct = (request: readonly string[]): Promise<string> => cluster.etcdctl(request);
        const [write, read] = route === 'nearby' ? [direct, etcdctl] : [etcdctl, direct];
        return async () => {
          await write(registration(marker));
          return (await read(['get', `rpc/shop/${marker}`])) !== '';
        };
      },
    });
  },
};
