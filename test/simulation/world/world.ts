import { Dice } from '../../oracle/dice.ts';
import { type AppliedState, liveValues } from '../etcd/applied-state.ts';
import { ModelCluster } from '../etcd/cluster.ts';
import type { Environment, Observer } from '../etcd/environment.ts';
import type { ModelMember } from '../etcd/member.ts';
import { Host } from '../machine/host.ts';
import { Network } from '../machine/network.ts';
import { EPOCH_MS } from '../machine/scheduler.ts';
import { loginOptions } from './logins.ts';
import { type Options, Service } from './service.ts';
import { APP_PREFIX, drawSetup, type Setup } from './setup.ts';

type Listener = (event: string, host: Host) => void;

/** Two sites, each with a cluster, and the machines that run etcd-syncer. */
export class World implements Environment {
  readonly dice: Dice;
  readonly network: Network;
  readonly observer: Observer = {};
  readonly setup: Setup;
  /** Runs the script and the clients, and is never affected by a fault. */
  readonly console: Host;
  /** The first primary, and the first standby. */
  readonly clusters: readonly [ModelCluster, ModelCluster];
  /** The instances of the pair's service. */
  readonly services: Service[] = [];
  readonly gateways: Service[] = [];
  /** Those, and a copier. */
  readonly machines: Service[] = [];
  /** The members that silently lack writes. */
  readonly corrupt = new Set<ModelMember>();
  /** The retired members whose successors have yet to start. */
  readonly beingReplaced = new Set<ModelMember>();
  /** The cluster that applications are configured to use. Only the operator changes that. */
  primary: ModelCluster;
  /** The cluster whose site has yet to be rebuilt. */
  lostSite: ModelCluster | undefined;
  readonly listeners = new Set<Listener>();
  readonly counts = new Map<string, number>();
  /** Called for each line that a process logs. */
  onLog: ((text: string, fields: unknown) => void) | undefined;
  readonly isTraced: boolean;
  readonly trace: string[] = [];
  #lastClusterId = 0xd000n;
  #kits = 0;

  constructor(seed: number, wanted: Partial<Setup> | undefined, isTraced: boolean) {
    this.isTraced = isTraced;
    this.dice = new Dice(seed);
    this.setup = { ...drawSetup(this.dice, wanted?.mode), ...wanted };
    this.network = new Network(this.dice);
    this.console = new Host(this.network, 'operator');
    const { logLength } = this.setup;
    const cluster = (name: string): ModelCluster =>
      new ModelCluster(this, {
        name,
        id: BigInt(`0x${name}000`),
        snapshotCount: logLength,
        catchUpEntries: Math.min(logLength, 5),
      });
    this.clusters = [cluster('a'), cluster('b')];
    [this.primary] = this.clusters;
  }

  get now(): number {
    return this.console.now;
  }

  /** What a correct wall clock shows. */
  get trueMs(): number {
    return EPOCH_MS + this.network.skippedMs + this.now;
  }

  /** False for a service that only has an archive. The second cluster is then unused. */
  get hasStandby(): boolean {
    return this.setup.archive?.hasStandby ?? true;
  }

  get standby(): ModelCluster {
    return this.clusters[this.primary === this.clusters[0] ? 1 : 0];
  }

  get members(): ModelMember[] {
    return this.clusters.flatMap(({ members }) => members);
  }

  siteOf(cluster: ModelCluster): Host[] {
    return [...cluster.members, ...this.machines.filter(({ site }) => site === cluster)];
  }

  newClusterId(): bigint {
    this.#lastClusterId += 0x1000n;
    return this.#lastClusterId;
  }

  /** Runs the clock until the script has ended. Rejects at the first violation. */
  async run(script: () => Promise<void>): Promise<void> {
    const { scheduler } = this.network;
    const stop = (error?: unknown): void => scheduler.stop(error);
    this.console.after(0, () => void script().then(stop, stop));
    try {
      await scheduler.run();
    } finally {
      this.counts.set('simulated seconds', Math.round(this.now / 1_000));
    }
  }

  /** Starts both clusters, and installs the service without starting it. */
  populate(): void {
    const { sizes, instances } = this.setup;
    this.note('setup', this.console, JSON.stringify(this.setup));
    for (const [i, cluster] of this.clusters.entries()) cluster.found(sizes[i] ?? 1);
    for (const [i, site] of this.clusters.toReversed().slice(0, instances).entries())
      this.services.push(new Service(this, `s${i}`, site, this.#optionsOf(`s${i}`)));
  }

  /** Returns a machine at the standby's site that has the options as they were first written, and no service. */
  installKit(): Service {
    const name = `kit${++this.#kits}`;
    const kit = new Service(this, name, this.standby, this.#optionsOf(name));
    kit.isUp = true;
    return kit;
  }

  /** Returns what a cluster has committed, according to its intact members. */
  stateOf({ members }: ModelCluster): AppliedState {
    const intact = members.filter(member => !this.corrupt.has(member));
    return intact.reduce((a, b) => (b.applied > a.applied ? b : a)).state;
  }

  /** Removes their addresses from every configuration. */
  forgetRetiredMembers(): void {
    const retired = (url: string): boolean =>
      /\/\/[ab]\d/.test(url) && !this.members.some(({ clientUrl }) => clientUrl === url);
    for (const { options } of this.machines)
      for (const name of ['source-endpoints', 'dest-endpoints'])
        options[name] = (options[name] as string[] | undefined)?.filter(url => !retired(url));
  }

  /** Gives each a copy of an intact member's directory. */
  healCorruptMembers(): void {
    for (const member of this.corrupt) {
      const intact = member.cluster.members.filter(each => each !== member);
      const donor = intact.reduce((a, b) => (b.log.lastIndex > a.log.lastIndex ? b : a));
      const { memberId, term, vote } = member.storage;
      const { isUp } = member;
      member.crash();
      member.replaceStorage(Object.assign(donor.storage.copy(), { memberId, term, vote }));
      if (isUp) member.start();
    }
    this.corrupt.clear();
  }

  /** Returns the applications' keys and values. */
  dataOf(state: AppliedState): Map<string, string> {
    return new Map([...liveValues(state)].filter(([key]) => key.startsWith(APP_PREFIX)));
  }

  sleep(delayMs: number): Promise<void> {
    return new Promise(resolve => this.console.after(delayMs, resolve));
  }

  /** Returns false after the timeout. */
  async until(isDone: () => boolean, timeoutMs: number, pollMs = 100): Promise<boolean> {
    for (const deadlineMs = this.now + timeoutMs; !isDone(); await this.sleep(pollMs))
      if (this.now >= deadlineMs) return false;
    return true;
  }

  /** Counts and traces an event. */
  note(event: string, host = this.console, detail = ''): void {
    this.counts.set(event, (this.counts.get(event) ?? 0) + 1);
    this.log(host, `${event} ${detail}`.trim());
    this.emit(event, host);
  }

  /** Lets faults be aimed at an event. */
  emit(event: string, host: Host): void {
    for (const listener of this.listeners) listener(event, host);
  }

  log({ name }: Host, text: string): void {
    if (this.isTraced) this.trace.push(`${this.now} ${name}: ${text}`);
  }

  /** Describes every member, for the end of a trace. */
  describe(): string[] {
    return this.members.map(({ name, isUp, term, applied, leader, state }) => {
      const { revision, compacted } = state.store;
      const members = [...state.membership.members.values()].map(({ peerUrls }) => peerUrls[0]);
      const facts = { isUp, term, applied, revision, compacted, members };
      return `${name}: leader ${leader.toString(16)}, ${JSON.stringify(facts)}`;
    });
  }

  #optionsOf(host: string): Options {
    const { mode, source, instances, hasPrefix, hasOneEndpoint } = this.setup;
    const [atSource = [], atDestination] = this.clusters.map(({ members }) =>
      members.map(({ clientUrl }) => clientUrl),
    );
    return {
      source,
      'source-endpoints': hasOneEndpoint ? atSource.slice(0, 1) : atSource,
      ...(this.hasStandby && { mode, 'dest-endpoints': atDestination, 'after-promote': true }),
      ...loginOptions(this.setup),
      'http-listen': `${host}:9380`,
      'http-token-file': '/token',
      ...(source === 'raft' && { join: true, 'listen-peer-urls': `http://${host}:2390` }),
      ...(instances > 1 && { ha: true }),
      ...(hasPrefix && { prefix: [APP_PREFIX] }),
    };
  }
}
