import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Ensemble } from '../../mirror/sources/zookeeper/kit/ensemble.ts';
import { Shell } from '../../mirror/sources/zookeeper/kit/java-client.ts';
import { binariesFor } from '../binaries.ts';
import type { EtcdBinaries } from '../binaries-types.ts';
import { type ClusterOptions, EtcdCluster } from '../cluster.ts';
import { clientFlags, memberTls, tlsFlags } from '../etcd-pki.ts';
import { Program } from '../program.ts';
import { HTTP_TOKEN } from '../replica-pair.ts';
import { Syncer, type SyncerOptions } from '../syncer.ts';
import { until } from '../until.ts';
import type { PathName, SiteName } from './addresses.ts';
import type { Host, HostOptions } from './host.ts';
import { SitesPki } from './pki.ts';
import { Sites, type SitesOptions } from './sites.ts';

export const CONFIGURATIONS = ['raft', 'watch', 'zookeeper', 'replica'] as const;
export type Configuration = (typeof CONFIGURATIONS)[number];

export interface SitePairOptions extends SitesOptions, HostOptions {
  readonly configuration: Configuration;
  /** Defaults to etcd 3.6. */
  readonly programs?: EtcdBinaries;
  readonly sourceSize?: number;
  readonly destinationSize?: number;
  readonly sourceFlags?: readonly string[];
  readonly destinationFlags?: readonly string[];
  /** Mutual TLS on every port of etcd, and on etcd-syncer's peer ports. */
  readonly hasTls?: boolean;
  /** The paths in the endpoints of the cluster at the other site; defaults to the line. */
  readonly dialedPaths?: readonly PathName[];
  /** Defaults to 1. With more, each has its own host and runs with --ha. */
  readonly instances?: number;
  /** Where etcd-syncer runs; defaults to b, with the destination. */
  readonly syncerSite?: SiteName;
  readonly syncerArgs?: readonly string[];
  readonly syncerOptions?: Pick<SyncerOptions, 'env' | 'main' | 'node'>;
}

const MODE_FLAGS: Readonly<Record<Configuration, readonly string[]>> = {
  raft: ['--join'],
  watch: ['--source=watch'],
  zookeeper: ['--source=zookeeper'],
  replica: ['--mode=replica', '--join'],
};

/** A source at site a, a destination at site b, and etcd-syncer, each process on its own host. */
export class SitePair implements AsyncDisposable {
  readonly sites: Sites;
  readonly sourceHosts: Host[] = [];
  readonly destinationHosts: Host[] = [];
  readonly syncerHosts: Host[] = [];
  readonly syncers: Syncer[] = [];
  readonly #options: SitePairOptions;
  /** Disposed of in reverse order. */
  readonly #parts: (AsyncDisposable | Disposable)[];
  readonly #dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-sites-'));
  readonly #args = new Map<Syncer, readonly string[]>();
  #pki: SitesPki | undefined;
  #source: EtcdCluster | Ensemble | undefined;
  #destination: EtcdCluster | undefined;
  #shell: Shell | undefined;
  #markers = 0;

  private constructor(sites: Sites, options: SitePairOptions) {
    this.sites = sites;
    this.#options = options;
    this.#parts = [sites];
  }

  /** Starts both clusters. The test starts etcd-syncer itself, or calls `replicate`. */
  static async start(options: SitePairOptions): Promise<SitePair> {
    const pair = new SitePair(await Sites.create(options), options);
    try {
      await pair.#startClusters();
      await pair.#createSyncers();
      return pair;
    } catch (error) {
      await pair[Symbol.asyncDispose]();
      throw error;
    }
  }

  get source(): EtcdCluster {
    if (this.#source instanceof EtcdCluster) return this.#source;
    throw new Error('the source is a ZooKeeper ensemble');
  }

  get ensemble(): Ensemble {
    if (this.#source instanceof Ensemble) return this.#source;
    throw new Error('the source is an etcd cluster');
  }

  get destination(): EtcdCluster {
    return this.#destination as EtcdCluster;
  }

  /** Undefined without TLS. */
  get pki(): SitesPki | undefined {
    return this.#pki;
  }

  /** The first instance. */
  get syncer(): Syncer {
    return this.syncers[0] as Syncer;
  }

  /** The file with the admin token. */
  get tokenFile(): string {
    return join(this.#dir, 'token');
  }

  /** A value for --source-endpoints. */
  sourceEndpoints(paths: readonly PathName[]): string {
    if (this.#source instanceof EtcdCluster) return this.urls(this.sourceHosts, paths, 2379);
    return paths.flatMap(path => this.sourceHosts.map(host => `${host.on(path)}:2888`)).join();
  }

  /** A comma-separated list, path by path. etcd uses 2379 and 2380, and the learner 2390. */
  urls(hosts: readonly Host[], paths: readonly PathName[], port: number): string {
    const url = (host: Host, path: PathName): string =>
      `${this.#scheme}://${host.on(path)}:${port}`;
    return paths.flatMap(path => hosts.map(host => url(host, path))).join();
  }

  /** The options of `run`, for commands that connect to the clusters themselves. */
  argsOf(syncer: Syncer = this.syncer): readonly string[] {
    return this.#args.get(syncer) ?? [];
  }

  /** Starts a command of the CLI on an instance's host, with its data directory. */
  command(args: readonly string[], syncer: Syncer = this.syncer): Program {
    const { env = {}, ...build } = this.#options.syncerOptions ?? {};
    const { launcher } = syncer.machine;
    const program = new Program([...args, `--data-dir=${syncer.dataDir}`], env, {
      ...build,
      launcher,
    });
    this.#parts.push(program);
    return program;
  }

  /** Starts the instances, of which the first becomes active, and waits until writes arrive. */
  async replicate(): Promise<void> {
    // Replica mode adopts a standby only for a source that has had a write.
    await this.write('/first', '1');
    this.syncer.start();
    await this.syncer.caughtUp(120_000);
    for (const passive of this.syncers.slice(1)) passive.start();
    await this.untilReplicated();
  }

  /** Writes at the source. For ZooKeeper, the key is a new node, and the value has no spaces. */
  async write(key: string, value: string): Promise<void> {
    if (this.#source instanceof EtcdCluster) {
      await this.#source.etcdctl(['put', key], value);
      return;
    }
    this.#shell ??= this.#own(await openSession(this.ensemble));
    await this.#shell.run(`create writer PERSISTENT ${key} ${value}`);
  }

  /** Writes a new key at the source, and waits until the destination has it. */
  async untilReplicated(timeoutMs?: number): Promise<void> {
    this.#markers += 1;
    const key = `/marker-${this.#markers}`;
    await this.write(key, '1');
    const get = ['get', key, '--consistency=s'];
    const hasArrived = async (): Promise<boolean> => (await this.destination.etcdctl(get)) !== '';
    await until(hasArrived, `${key} to reach the destination`, timeoutMs).catch((cause: Error) => {
      throw new Error(`${cause.message}\n${this.syncer.output.slice(-3_000)}`, { cause });
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const part of this.#parts.splice(0).reverse()) {
      if (Symbol.asyncDispose in part) await part[Symbol.asyncDispose]();
      else part[Symbol.dispose]();
    }
    rmSync(this.#dir, { recursive: true, force: true });
  }

  get #scheme(): 'http' | 'https' {
    return this.#options.hasTls ? 'https' : 'http';
  }

  #own<Part extends AsyncDisposable | Disposable>(part: Part): Part {
    this.#parts.push(part);
    return part;
  }

  async #startClusters(): Promise<void> {
    const options = this.#options;
    const {
      sourceSize = 1,
      destinationSize = 1,
      sourceFlags = [],
      destinationFlags = [],
    } = options;
    const { programs = await binariesFor('3.6') } = options;
    if (options.hasTls) this.#pki = this.#own(await SitesPki.create());
    this.sourceHosts.push(...(await this.sites.a.addHosts(sourceSize, options)));
    this.destinationHosts.push(...(await this.sites.b.addHosts(destinationSize, options)));
    const startEtcd = async (name: string, machines: Host[], flags: readonly string[]) => {
      const tls = await this.#clusterTls(name, machines);
      return await EtcdCluster.start({ programs, machines, flags, ...tls });
    };
    this.#source = this.#own(
      options.configuration === 'zookeeper'
        ? await Ensemble.start({ machines: this.sourceHosts })
        : await startEtcd('source', this.sourceHosts, sourceFlags),
    );
    this.#destination = this.#own(
      await startEtcd('destination', this.destinationHosts, destinationFlags),
    );
  }

  async #clusterTls(name: string, hosts: Host[]): Promise<Partial<ClusterOptions>> {
    const identity = await this.#pki?.issue(name, hosts);
    if (identity === undefined) return {};
    const tls = memberTls({ server: identity, peer: identity });
    return { tls, ctlFlags: clientFlags('', identity) };
  }

  async #createSyncers(): Promise<void> {
    const options = this.#options;
    const { configuration, instances = 1, syncerSite = 'b', dialedPaths = ['line'] } = options;
    const pathsTo = (site: SiteName): readonly PathName[] =>
      site === syncerSite ? ['line'] : dialedPaths;
    writeFileSync(this.tokenFile, HTTP_TOKEN, { mode: 0o600 });
    this.syncerHosts.push(...(await this.sites[syncerSite].addHosts(instances, options)));
    for (const machine of this.syncerHosts) {
      const ha = [
        '--ha',
        `--instance-name=${machine.name}`,
        `--instance-url=http://${machine.on('line')}:9380`,
      ];
      const args = [
        ...MODE_FLAGS[configuration],
        `--source-endpoints=${this.sourceEndpoints(pathsTo('a'))}`,
        `--dest-endpoints=${this.urls(this.destinationHosts, pathsTo('b'), 2379)}`,
        `--http-token-file=${this.tokenFile}`,
        ...(await this.#syncerTls(machine)),
        ...(instances > 1 ? ha : []),
        ...(options.syncerArgs ?? []),
      ];
      const syncerOptions = { ...options.syncerOptions, machine, scheme: this.#scheme };
      const syncer = this.#own(await Syncer.create(args, syncerOptions));
      this.syncers.push(syncer);
      this.#args.set(syncer, [...(this.#hasLearner ? syncer.peerFlags : []), ...args]);
    }
  }

  get #hasLearner(): boolean {
    return MODE_FLAGS[this.#options.configuration].includes('--join');
  }

  async #syncerTls(host: Host): Promise<string[]> {
    const identity = await this.#pki?.issue(host.name, [host]);
    if (identity === undefined) return [];
    return [
      ...clientFlags('dest-', identity),
      ...(this.#source instanceof EtcdCluster ? clientFlags('source-', identity) : []),
      ...(this.#hasLearner ? tlsFlags('peer-', identity) : []),
    ];
  }
}

async function openSession(ensemble: Ensemble): Promise<Shell> {
  const shell = new Shell(ensemble);
  await shell.run('open writer 30000');
  return shell;
}
