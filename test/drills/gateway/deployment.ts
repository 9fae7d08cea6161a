import type { EtcdBinaries } from '../../kit/binaries-types.ts';
import { CertificateFolder } from '../../kit/certs.ts';
import { clientFlags, type Identity } from '../../kit/etcd-pki.ts';
import { GatewayProcess } from '../../kit/gateway.ts';
import type { Host } from '../../kit/sites/host.ts';
import { SitePair } from '../../kit/sites/site-pair.ts';
import { ApiServer, apiServerFlags } from '../control-plane/api-server.ts';
import { createClusterPki } from '../control-plane/pki.ts';
import { HAPROXY_PORT, HaProxy, HEALTH_PORT, haproxyConfig } from './haproxy.ts';
import { KUBE_APISERVER, Observer, startOn } from './programs.ts';

export const WAYS = ['direct', 'haproxy', 'gateway'] as const;
export type Way = (typeof WAYS)[number];

export const CLIENT_PORT = 2379;
export const GATEWAY_USER = 'gateway';
const PROXY_PORTS = { haproxy: HAPROXY_PORT, gateway: 23_790 } as const;
const API_PORTS = { direct: 6443, haproxy: 6444, gateway: 6445 } as const;
const APPLICATION = { name: 'application', password: 'of-the-application' } as const;

/**
 * `plain` is a mirror, whose standby would accept writes. Without TLS, a client sends its request before it
 * has heard from a member, so a proxy can hold that request. `secure` is a replica with mutual TLS and users.
 */
export type Security = 'plain' | 'secure';

/** A host with both proxies. */
interface ProxyHost {
  readonly host: Host;
  readonly gateway: GatewayProcess;
  readonly haproxy: HaProxy;
}

/** A primary of three members and its applications at site a, and the standby at site b. */
export class Deployment {
  readonly pair: SitePair;
  /** The clients run on the first. The JSON clients retry at the second. */
  readonly proxyHosts: ProxyHost[] = [];
  readonly #folder: CertificateFolder;
  readonly #clientsProgram: string;
  /** By their names in the Go program's configuration. */
  #identities: Record<string, Identity | undefined> = {};
  #clientStarts = 0;

  private constructor(pair: SitePair, folder: CertificateFolder, clientsProgram: string) {
    this.pair = pair;
    this.#folder = folder;
    this.#clientsProgram = clientsProgram;
  }

  static async start(
    resources: AsyncDisposableStack,
    security: Security,
    programs: EtcdBinaries,
    clientsProgram: string,
  ): Promise<Deployment> {
    const folder = resources.use(new CertificateFolder());
    const pair = resources.use(
      await SitePair.start({
        configuration: security === 'plain' ? 'raft' : 'replica',
        hasTls: security === 'secure',
        programs,
        sourceSize: 3,
        sourceFlags: [`--listen-metrics-urls=http://0.0.0.0:${HEALTH_PORT}`, '--bcrypt-cost=4'],
      }),
    );
    const deployment = new Deployment(pair, folder, clientsProgram);
    await pair.replicate();
    if (security === 'secure') await deployment.#addUsers();
    await deployment.#startProxies(resources);
    await deployment.#startApiServers(resources);
    return deployment;
  }

  /** The clients' host. */
  get local(): ProxyHost {
    return this.proxyHosts[0] as ProxyHost;
  }

  /** Without TLS, clients and proxies know the members by these names, which etcd itself does not use. */
  nameOf(member: Host): string {
    return `etcd-${member.name}.test`;
  }

  startClients(way: Way): Observer {
    this.#clientStarts += 1;
    const config = {
      prefix: `/${way}/${this.#clientStarts}`,
      endpoints: this.#endpoints(way, [this.local]),
      jsonEndpoints: this.#endpoints(way, this.proxyHosts),
      jsonLogin: APPLICATION,
      apiServer: `https://127.0.0.1:${API_PORTS[way]}`,
      ...this.#identities,
    };
    return new Observer(this.local.host, [this.#clientsProgram, 'run', JSON.stringify(config)]);
  }

  startCapture(): Observer {
    return new Observer(this.pair.sites.a.gateway, [this.#clientsProgram, 'capture']);
  }

  /** Replaces the files that both gateways read. Its name is no user's, so they need their password. */
  async issueGatewayCertificate(days: number): Promise<Identity | undefined> {
    return await this.pair.pki?.issue('gateway-hosts', [], { days });
  }

  /** Replaces the file that both gateways read, and returns its path. */
  writeGatewayPassword(password: string): string {
    return this.#folder.write('gateway-password', password);
  }

  /** Asks the first gateway. The second may also warn that the certificates lack its address. */
  async untilVerdict(state: 'good' | 'bad'): Promise<void> {
    await this.local.gateway.until(({ verdict }) => verdict.state === state);
  }

  get #scheme(): string {
    return this.pair.pki === undefined ? 'http' : 'https';
  }

  get #members(): string[] {
    const { pki, sourceHosts } = this.pair;
    return sourceHosts.map(host => `${pki ? host.address() : this.nameOf(host)}:${CLIENT_PORT}`);
  }

  #endpoints(way: Way, proxyHosts: readonly ProxyHost[]): string[] {
    if (way === 'direct') return this.#members.map(member => `${this.#scheme}://${member}`);
    return proxyHosts.map(({ host }) => {
      const address = host === this.local.host ? '127.0.0.1' : host.address();
      return `${this.#scheme}://${address}:${PROXY_PORTS[way]}`;
    });
  }

  /** Auth stays off until an event enables it. */
  async #addUsers(): Promise<void> {
    const { source, syncerHosts } = this.pair;
    const run = (command: string): Promise<string> => source.etcdctl(command.split(' '));
    await run('role add root');
    // The drill's etcdctl and the service log in with the names in their certificates.
    for (const user of ['root', 'source', ...syncerHosts.map(({ name }) => name)]) {
      await run(`user add ${user} --no-password`);
      await run(`user grant-role ${user} root`);
    }
    await run(`user add ${APPLICATION.name}:${APPLICATION.password}`);
    await run(`user grant-role ${APPLICATION.name} root`);
    await run(`role add ${GATEWAY_USER}`);
    await run(`role grant-permission --prefix ${GATEWAY_USER} read __etcd_syncer__/`);
    await run(`user add ${GATEWAY_USER}:initial`);
    await run(`user grant-role ${GATEWAY_USER} ${GATEWAY_USER}`);
  }

  async #startProxies(resources: AsyncDisposableStack): Promise<void> {
    const { pair } = this;
    for (const host of pair.sourceHosts) pair.sites.setRecord(this.nameOf(host), host.address());
    const identity = await this.issueGatewayCertificate(60);
    const flags = [
      `--source-endpoints=${this.#endpoints('direct', [])}`,
      `--dest-endpoints=${pair.urls(pair.destinationHosts, ['line'], CLIENT_PORT)}`,
      ...(identity === undefined
        ? []
        : [
            '--mode=replica',
            ...clientFlags('source-', identity),
            `--source-user=${GATEWAY_USER}`,
            `--source-password-file=${this.writeGatewayPassword('initial')}`,
          ]),
    ];
    const config = this.#folder.write('haproxy.cfg', haproxyConfig(this.#members));
    for (const host of await pair.sites.a.addHosts(2)) {
      const address = this.proxyHosts.length === 0 ? '127.0.0.1' : host.address();
      const listen = `--listen-addr=${address}:${PROXY_PORTS.gateway}`;
      const gateway = resources.use(await GatewayProcess.startOn(host, [listen, ...flags]));
      this.proxyHosts.push({ host, gateway, haproxy: resources.use(new HaProxy(host, config)) });
    }
    await this.untilVerdict('good');
  }

  async #startApiServers(resources: AsyncDisposableStack): Promise<void> {
    const clusterPki = await createClusterPki(this.#folder);
    const identity = await this.pair.pki?.issue(APPLICATION.name, []);
    // With auth, etcd refuses a JSON request if its certificate has a common name.
    const jsonIdentity = await this.pair.pki?.issue('json', [], { name: '' });
    this.#identities = { identity, jsonIdentity, apiIdentity: clusterPki.admin };
    const tls = identity && [
      `--etcd-cafile=${identity.ca}`,
      `--etcd-certfile=${identity.cert}`,
      `--etcd-keyfile=${identity.key}`,
    ];
    const { host } = this.local;
    // One at a time, because an API server exits if a busy machine keeps it from etcd for 20 s.
    for (const way of WAYS) {
      const server = resources.use(
        startOn(host, [
          KUBE_APISERVER ?? 'kube-apiserver',
          `--etcd-servers=${this.#endpoints(way, [this.local])}`,
          `--etcd-prefix=/registry-${way}`,
          ...(tls ?? []),
          ...apiServerFlags(clusterPki, API_PORTS[way]),
        ]),
      );
      const { local } = await host.openPort(API_PORTS[way]);
      await new ApiServer(`https://127.0.0.1:${local}`, server, clusterPki.admin).ready();
    }
  }
}
