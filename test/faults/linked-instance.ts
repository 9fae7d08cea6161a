import { FaultLink, type LinkFaults } from '../kit/fault-link.ts';
import { SmallDisk } from '../kit/small-disk.ts';
import { Syncer } from '../kit/syncer.ts';
import { clockEnv } from './clock-jump.ts';
import type { LinkedCluster } from './rig.ts';

/** Receiving a snapshot requires 256 MiB of this to stay free. */
const DISK_MIB = 512;

/** The cluster whose connections a fault affects. */
export type FaultTarget = 'source' | 'destination' | 'both';

export interface LinkedInstanceOptions {
  readonly source: LinkedCluster;
  readonly destination: LinkedCluster;
  readonly random: () => number;
  /** Under --ha: the instance's name, and the file with the token that the instances share. */
  readonly ha?: { readonly name: string; readonly tokenFile: string };
}

/** An etcd-syncer instance whose connections all pass through fault links. */
export class LinkedInstance {
  readonly syncer: Syncer;
  /** The link through which the source's members reach its peer port. */
  readonly peerLink: FaultLink;
  /** The disk that holds its data directory, or undefined if none could be mounted. */
  readonly disk: SmallDisk | undefined;
  readonly #source: LinkedCluster;
  readonly #clients: Readonly<Record<Exclude<FaultTarget, 'both'>, readonly FaultLink[]>>;
  /** The link through which the other instance reaches its HTTP port. */
  readonly #http: FaultLink;
  readonly #args: readonly string[];

  private constructor(
    parts: Pick<LinkedInstance, 'syncer' | 'peerLink' | 'disk'>,
    source: LinkedCluster,
    clients: Readonly<Record<Exclude<FaultTarget, 'both'>, readonly FaultLink[]>>,
    http: FaultLink,
    args: readonly string[],
  ) {
    this.syncer = parts.syncer;
    this.peerLink = parts.peerLink;
    this.disk = parts.disk;
    this.#source = source;
    this.#clients = clients;
    this.#http = http;
    this.#args = args;
  }

  /** Creates the links. `run` starts the process. */
  static async create(options: LinkedInstanceOptions): Promise<LinkedInstance> {
    const { source, destination, random, ha } = options;
    const linksTo = ({ cluster }: LinkedCluster): Promise<FaultLink[]> =>
      Promise.all(cluster.endpoints.map(url => FaultLink.start(url, { random })));
    const clients = { source: await linksTo(source), destination: await linksTo(destination) };
    const disk =
      SmallDisk.unavailableReason() === undefined ? SmallDisk.mount(DISK_MIB) : undefined;
    const args = [
      `--source-endpoints=${urls(clients.source)}`,
      `--dest-endpoints=${urls(clients.destination)}`,
      `--source-user=${source.login.username}:${source.login.password}`,
      `--dest-user=${destination.login.username}:${destination.login.password}`,
    ];
    const dataDirOption = disk === undefined ? {} : { dataDir: disk.dataDir };
    const syncer = await Syncer.create(args, { ...dataDirOption, env: clockEnv });
    const peerLink = await FaultLink.start(syncer.peerUrl, { random });
    const http = await FaultLink.start(`http://${syncer.httpAddress}`, { random });
    const own = [`--initial-advertise-peer-urls=${peerLink.url}`];
    if (ha !== undefined) {
      own.push('--join', '--ha', `--instance-name=${ha.name}`, `--instance-url=${http.url}`);
      own.push(`--http-token-file=${ha.tokenFile}`);
    }
    return new LinkedInstance({ syncer, peerLink, disk }, source, clients, http, own);
  }

  run(): void {
    this.syncer.start(this.#args);
  }

  /** Applies faults to the network between this instance and one or both clusters. */
  async between(target: FaultTarget, faults: LinkFaults): Promise<void> {
    if (target !== 'destination') {
      const { source } = await this.syncer.status();
      for (const link of this.#clients.source) link.set(faults);
      // The members use the same links to reach each other, so select only the learner's
      // connections.
      for (const link of this.#source.peers) link.set(faults, [source.member_id]);
      this.peerLink.set(faults);
    }
    if (target !== 'source') for (const link of this.#clients.destination) link.set(faults);
  }

  /** Applies faults to the network between this instance and the passive one. */
  toPassive(faults: LinkFaults): void {
    this.#http.set(faults);
  }

  /** Drops its connections at the remote end without notifying it. */
  halfOpen(target: Exclude<FaultTarget, 'both'>): void {
    if (target === 'source') this.peerLink.halfOpen();
    for (const link of this.#clients[target]) link.halfOpen();
  }

  /** Clears the faults on all links. */
  heal(): void {
    for (const link of this.#links) link.set({});
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.heal();
    await this.syncer[Symbol.asyncDispose]();
    this.disk?.[Symbol.dispose]();
    for (const link of this.#links) await link[Symbol.asyncDispose]();
  }

  get #links(): readonly FaultLink[] {
    const { source, destination } = this.#clients;
    return [...source, ...destination, this.peerLink, this.#http];
  }
}

function urls(links: readonly FaultLink[]): string {
  return links.map(({ url }) => url).join(',');
}
