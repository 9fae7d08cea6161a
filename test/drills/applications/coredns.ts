import type { Application } from './application.ts';
import { settingsAt } from './manual.ts';
import { COREDNS } from './programs.ts';
import { Service } from './service.ts';

const ANSWER = '192.0.2.1';

/** CoreDNS works if it resolves a new record. */
export const coreDns: Application = {
  name: 'CoreDNS',
  restartKinds: ['tokens'],
  async create(place) {
    const { cities, programs, host, route } = place;
    const port = route === 'nearby' ? 1054 : 1053;
    const corefile = cities.writeFile(
      `shop.test:${port} {\nerrors\n${settingsAt(place, 'CoreDNS')}\n}`,
    );
    return Object.assign(new Service(host, [COREDNS ?? 'coredns', '-conf', corefile]), {
      async challenge(marker: string) {
        const record = JSON.stringify({ host: ANSWER });
        await cities.primary.cluster.etcdctl(['put', `/skydns/test/shop/${marker}`, record]);
        const lookup = [programs.goClients, 'lookup', `127.0.0.1:${port}`, `${marker}.shop.test.`];
        return async () => (await host.run(lookup)) === ANSWER;
      },
    });
  },
};
