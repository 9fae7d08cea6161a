import { randomUUID } from 'node:crypto';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { EtcdCluster } from '../../kit/cluster.ts';
import { clientFlags, memberTls } from '../../kit/etcd-pki.ts';
import { LOOPBACK } from '../../kit/machine.ts';
import { runCommand } from '../../kit/run-command.ts';
import type { SiteName } from '../../kit/sites/addresses.ts';
import type { Host } from '../../kit/sites/host.ts';
import { Sites } from '../../kit/sites/sites.ts';
import type { Route } from './application.ts';
import { createPki, identityIn, LOGIN, type Pki } from './pki.ts';
import type { Programs } from './programs.ts';
import { View } from './view.ts';

export const GATEWAY_PORT = 23790;
/** Resolves to each site's own gateway. */
const GATEWAY_NAME = 'etcd.test';
export const ROOT_PASSWORD = 'password-of-root';
export const GATEWAY_PASSWORD = 'password-of-gateway';

export interface Conditions {
  /** Passwords and simple tokens. Mutual TLS is always on. */
  readonly hasAuth: boolean;
  /** Whether the members of a pair advertise the gateway's name as their client URL. */
  readonly advertisesGateway: boolean;
}

export interface Etcd {
  readonly cluster: EtcdCluster;
  /** The providers that it stores. */
  readonly registry: View;
}

/** Two sites, each with a host for applications, and with a cluster unless it is a control run. */
export class Cities {
  readonly conditions: Conditions;
  readonly dir: string;
  readonly pki: Pki;
  readonly sites: Sites;
  /** Each runs its site's applications and gateway. */
  readonly hosts: Readonly<Record<SiteName, Host>>;
  readonly #etcds = new Map<SiteName, Etcd>();
  /** Where writes must arrive. */
  primarySite: SiteName = 'a';

  private constructor(parts: Pick<Cities, 'conditions' | 'dir' | 'pki' | 'sites' | 'hosts'>) {
    this.conditions = parts.conditions;
    this.dir = parts.dir;
    this.pki = parts.pki;
    this.sites = parts.sites;
    this.hosts = parts.hosts;
  }

  static async start(
    resources: AsyncDisposableStack,
    programs: Programs,
    conditions: Conditions,
    clusterSites: readonly SiteName[],
    { size, isAged } = { size: 3, isAged: true },
  ): Promise<Cities> {
    const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-cities-'));
    resources.use({ [Symbol.asyncDispose]: () => rm(dir, { recursive: true, force: true }) });
    const sites = resources.use(await Sites.create());
    const members = { a: await sites.a.addHosts(size), b: await sites.b.addHosts(size) };
    const hosts = { a: await sites.a.addHost(), b: await sites.b.addHost() };
    const addresses = [...members.a, ...members.b, hosts.a, hosts.b].map(host => host.address());
    const pki = await createPki(dir, [GATEWAY_NAME, '127.0.0.1', ...addresses], conditions.hasAuth);
    const cities = new Cities({ conditions, dir, pki, sites, hosts });
    for (const site of clusterSites) {
      cities.resolveGatewayAt(hosts[site]);
      const advertised = `--advertise-client-urls=https://${GATEWAY_NAME}:${GATEWAY_PORT}`;
      const cluster = resources.use(
        await EtcdCluster.start({
          programs: programs.etcd,
          machines: members[site],
          namePrefix: site,
          flags: [
            '--bcrypt-cost=4',
            '--unsafe-no-fsync',
            // Once its watch stream's token has expired, each further provider of a go-zero process
            // takes a new lease every second.
            '--auth-token-ttl=3600',
            ...(conditions.advertisesGateway ? [advertised] : []),
          ],
          tls: memberTls({ server: pki.server, peer: pki.server }),
          ctlFlags: [
            ...clientFlags('', identityIn(pki.root)),
            '--dial-timeout=30s',
            '--command-timeout=30s',
          ],
        }),
      );
      const access = [cluster.endpoints[0] ?? '', pki.root];
      if (site === 'a' && isAged) await runCommand(programs.goClients, ['age', ...access]);
      if (conditions.hasAuth) await enableAuth(cluster, site === 'a' ? SOURCE_USERS : []);
      const registry = resources.use(
        new View(LOOPBACK, [programs.goClients, 'observe', ...access]),
      );
      await registry.start();
      cities.#etcds.set(site, { cluster, registry });
    }
    return cities;
  }

  get primary(): Etcd {
    return this.nearest(this.primarySite);
  }

  nearest(site: SiteName): Etcd {
    return this.#etcds.get(site) ?? this.nearest('a');
  }

  /** The members' own client URLs. */
  endpointsAt(site: SiteName): string[] {
    return this.nearest(site).cluster.members.map(member => member.advertisedClientUrl);
  }

  addressOf(host: Host, route: Route): string {
    if (route === 'proxy') return `${host.address()}:23791`;
    if (route === 'nearby proxy') return `${host.address()}:23792`;
    if (route === 'gateway' && this.#etcds.has('b')) return `${host.address()}:${GATEWAY_PORT}`;
    return new URL(this.endpointsAt(host.site)[0] ?? '').host;
  }

  resolveGatewayAt(host: Host): void {
    host.setHostsFile({ [GATEWAY_NAME]: this.hosts[host.site].address() });
  }

  /** Returns the path of a new file. */
  writeFile(text: string): string {
    const file = join(this.dir, randomUUID());
    writeFileSync(file, text, { mode: 0o600 });
    return file;
  }
}

const SOURCE_USERS = [
  'role add shop',
  ...['rpc/', '/dubbo', '/skydns/', '/vault/', '/service/'].map(
    prefix => `role grant-permission shop readwrite --prefix ${prefix}`,
  ),
  `user add ${LOGIN}`,
  'user grant-role shop shop',
  'role add primary-reader',
  'role grant-permission primary-reader read --prefix __etcd_syncer__/',
  `user add gateway:${GATEWAY_PASSWORD}`,
  'user grant-role gateway primary-reader',
];

async function enableAuth(cluster: EtcdCluster, userCommands: readonly string[]): Promise<void> {
  const root = [`user add root:${ROOT_PASSWORD}`, 'role add root', 'user grant-role root root'];
  for (const command of [...root, ...userCommands, 'auth enable'])
    await cluster.etcdctl(command.split(' '));
}
