import type { Position } from '../../../src/base/model/position.ts';
import { Dice } from '../../oracle/dice.ts';
import { ModelCluster } from '../etcd/cluster.ts';
import type { Environment, Observer } from '../etcd/environment.ts';
import type { ModelMember } from '../etcd/member.ts';
import { Host } from '../machine/host.ts';
import { Network } from '../machine/network.ts';
import { Instance } from './instance.ts';
import { Invariants, STRAY_KEY, WRITE_PREFIX } from './invariants.ts';

const POLL_MS = 50;

export type Cluster = ModelCluster;

export interface Layout {
  readonly sourceSize: number;
  readonly standbySize: number;
  /** True if the instances need spare URLs, because the clusters may grow. */
  readonly mayGrow?: boolean;
  /** With two, they run under --ha. */
  readonly instances: 1 | 2;
  /** True for the short form of the options, with an ordinary cluster as the destination. */
  readonly adopts?: boolean;
}

type Listener = (event: string, host: Host) => void;

/** The two clusters, their clients, the instances and the network. */
export class World implements Environment {
  readonly dice: Dice;
  readonly network: Network;
  /** Runs the script, and is never affected by a fault. */
  readonly console: Host;
  /** The first source, and the first standby. */
  readonly clusters: readonly [Cluster, Cluster];
  /** The real members of both clusters. */
  readonly members: ModelMember[] = [];
  readonly instances: Instance[] = [];
  readonly invariants: Invariants;
  /** Called at each event, so that faults can be aimed at them. */
  readonly listeners = new Set<Listener>();
  readonly counts = new Map<string, number>();
  /** True once an operator has changed members. */
  isResized = false;
  /** A cluster at which clients must not write for now. */
  unused: Cluster | undefined;
  readonly isTraced: boolean;
  readonly trace: string[] = [];
  readonly #awaited = new Map<Listener, string>();
  #writes = 0;

  constructor(seed: number, isTraced: boolean) {
    this.isTraced = isTraced;
    this.dice = new Dice(seed);
    this.network = new Network(this.dice);
    this.console = new Host(this.network, 'operator');
    const cluster = (name: string): Cluster => {
      const options = { name, id: BigInt(`0x${name}000`), hasPreVote: this.dice.chance(0.6) };
      return Object.assign(new ModelCluster(this, options), { hasWatches: this.dice.chance(0.3) });
    };
    this.clusters = [cluster('a'), cluster('b')];
    this.invariants = new Invariants(this);
  }

  get observer(): Observer {
    return this.invariants;
  }

  get now(): number {
    return this.console.now;
  }

  /** Runs the clock until the script has ended. Rejects at the first violation. */
  async run(script: (world: World) => Promise<void>): Promise<void> {
    const { scheduler } = this.network;
    const stop = (error?: unknown): void => scheduler.stop(error);
    this.console.after(0, () => void script(this).then(stop, stop));
    await scheduler.run();
    if (this.#awaited.size > 0) throw new Error(`never occurred: ${[...this.#awaited.values()]}`);
    this.counts.set('simulated seconds', Math.round(this.now / 1_000));
  }

  /** Starts a source, an empty standby and the instances. */
  populate({ sourceSize, standbySize, instances, mayGrow, adopts }: Layout): void {
    const [source, standby] = this.clusters;
    const virtualUrls = (size: number, port: number): string[] =>
      Array.from({ length: size + 1 }, (_, i) => `http://i${i % instances}:${port + i}`);
    const atSource = virtualUrls(mayGrow ? 6 * instances : sourceSize, 2580);
    const atStandby = virtualUrls(standbySize, 2480);
    const offered = mayGrow ? virtualUrls(6 * instances, 2480) : atStandby;
    // A source that has discarded its first entries sends the learner a snapshot.
    const sourceBase = this.dice.chance(0.3) ? { index: 50, term: 2 } : undefined;
    this.#bootstrap(source, sourceSize, [], sourceBase);
    this.#bootstrap(standby, standbySize, adopts ? [] : atStandby, {
      index: 2 * standbySize + 1,
      term: 1,
    });
    if (adopts) this.invariants.independent = standby;
    for (const { members } of adopts ? this.clusters : [source]) {
      const first = this.dice.pick(members);
      first.after(0, () => first.hup(false));
    }
    for (let i = 0; i < instances; i += 1) {
      const isOwn = (url: string): boolean => url.includes(`//i${i}:`);
      const handMade = {
        standbyPeers: standby.members.map(({ peerUrl }) => peerUrl),
        standbyListenPeerUrls: offered.filter(isOwn),
        switchoverListenPeerUrls: atSource.filter(isOwn),
      };
      const flags = {
        ha: instances > 1,
        sourceEndpoints: source.members.map(({ clientUrl }) => clientUrl),
        ...(adopts
          ? { destEndpoints: standby.members.map(({ clientUrl }) => clientUrl) }
          : handMade),
      };
      this.instances.push(new Instance(this, flags, `i${i}`));
    }
    for (const instance of this.instances) this.console.after(100, () => instance.start());
    this.note(`instances: ${instances}`);
  }

  otherThan(cluster: Cluster): Cluster {
    return this.clusters[cluster === this.clusters[0] ? 1 : 0];
  }

  /** Submits a client's write, and returns its key. */
  write(member: ModelMember, key = `${WRITE_PREFIX}${++this.#writes}`): string {
    const { requests } = member;
    this.invariants.submitted(key);
    const isInUse = member.cluster !== this.invariants.independent || key === STRAY_KEY;
    if (requests.hasPublished && isInUse && member.cluster !== this.unused)
      member.after(0, () => void requests.submitRequest({ put: { key } }));
    return key;
  }

  sleep(delayMs: number): Promise<void> {
    return new Promise(resolve => this.console.after(delayMs, resolve));
  }

  /** Returns false after the timeout. */
  async until(isDone: () => boolean, timeoutMs: number, pollMs = POLL_MS): Promise<boolean> {
    for (const deadlineMs = this.now + timeoutMs; !isDone(); await this.sleep(pollMs))
      if (this.now >= deadlineMs) return false;
    return true;
  }

  /** Acts at the very moment of an event. The script fails if that never occurs. */
  once(awaited: string, at: Host, action: () => void): void {
    const listener: Listener = (event, host) => {
      if (event === awaited && host === at && this.#awaited.delete(listener)) action();
    };
    this.#awaited.set(listener, awaited);
    this.listeners.add(listener);
  }

  countOf(event: string): number {
    return this.counts.get(event) ?? 0;
  }

  note(event: string, host = this.console, detail = ''): void {
    this.counts.set(event, this.countOf(event) + 1);
    if (this.isTraced && !/^before |^after a log/.test(event)) this.log(host, `${event} ${detail}`);
    for (const listener of this.listeners) listener(event, host);
  }

  log({ name }: Host, text: string): void {
    if (this.isTraced) this.trace.push(`${this.now} ${name}: ${text}`);
  }

  /** Describes every member and instance, for the end of a trace. */
  describe(): string[] {
    const members = this.members.map(({ name, term, leader, log, state, membership, cluster }) => {
      const list = [...membership.members.values()].map(({ peerUrls }) => peerUrls.join().slice(7));
      const { hasPreVote } = cluster;
      const facts = {
        term,
        last: log.last,
        commit: log.commit,
        revision: state.store.revision,
        hasPreVote,
      };
      return `${name}: leader ${leader.toString(16)}, ${JSON.stringify(facts)}, ${list}`;
    });
    const instances = this.instances.map(({ name, status }) => {
      const { phase, verdict, ha, switchover, promotion, undo } = status ?? {};
      const facts = { phase, verdict: verdict?.text, role: ha?.role, promotion: promotion?.step };
      return `${name}: ${JSON.stringify({ ...facts, switchover, undo })}`;
    });
    return [...members, ...instances];
  }

  #bootstrap(cluster: Cluster, size: number, virtualUrls: string[], base?: Position): void {
    cluster.found(size, { virtualUrls, base });
    this.note(`cluster of ${size}`);
    this.members.push(...cluster.members);
  }
}
