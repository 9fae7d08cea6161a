import { cpSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Status } from '../../../src/server/status/status.ts';
import type { EtcdBinaries } from '../../kit/binaries-types.ts';
import type { Program } from '../../kit/program.ts';
import { HTTP_TOKEN } from '../../kit/replica-pair.ts';
import { until } from '../../kit/until.ts';
import { Clients } from './clients.ts';
import type { Damage } from './damage.ts';
import type { Gateway } from './gateway.ts';
import type { Instance } from './instance.ts';
import type { Conditions } from './life.ts';
import type { Network, VirtualPort } from './network.ts';
import type { SecondPair } from './second-pair.ts';
import { Site } from './site.ts';
import type { Tenant } from './tenants.ts';
import { certificateFlags } from './tls.ts';

export const LOG_MAX_BYTES = 2 * 1024 ** 2;
/** In seconds. */
export const SHORT_TTL = 15;
const SMALL_QUOTA_BYTES = 48 * 1024 ** 2;
const RETRY_MS = 200;
const KEY_ROOTS = {
  all: { a: '', b: '' },
  prefix: { a: '/shop', b: '/shop' },
  renamed: { a: '/shop', b: '/dr/shop' },
} as const;

export interface WorldOptions {
  readonly programs: EtcdBinaries;
  /** A pair that has not reached an expected state within this time is taken to be stuck. */
  readonly timeoutMs: number;
  readonly log: (line: string) => void;
}

/** A promotion that is to be taken back. The primary keeps its role and its clients. */
export interface Trial {
  /** The standby's, after a real promotion. Undefined in a rehearsal. */
  readonly clusterId: string | undefined;
  /** True while a rehearsal is certain to be in progress. */
  isRehearsing?: boolean;
  /** etcd-syncer has received the primary's writes up to this revision. */
  receivedRevision?: number;
  /** The flags that end it after the test has erased the standby's proof. */
  confirmation?: readonly string[];
}

/** What a trial's clients have done. It lasts beyond the trial, until the operator has cleaned up. */
export interface Test {
  readonly site: Site;
  readonly damage: Set<Damage>;
  outlastsUndo?: boolean;
}

/** What has happened since the last `recover`. It decides what the pair can be held to. */
interface Episode {
  hasFaults?: true;
  /** The last switchover, promotion or failback. Unless it is done, the roles are uncertain. */
  operation?: { readonly name: string; readonly command: Program; isDone: boolean };
  /** The operator has given up this site, and has not yet seen the failover end. */
  abandoned?: Site | undefined;
  /** Set until the standby is known to be a standby again, or the primary. */
  trial?: Trial | undefined;
  test?: Test | undefined;
  hasLostDisk?: true;
  hasShrunkStandby?: true;
  /** The standby may be an ordinary cluster, which would commit a client's write by itself. */
  isAdopting?: boolean;
  /** After the first loss of an instance, another one may not have been following. */
  instanceLosses: number;
}

/** Two sites, etcd-syncer, the network and the clients, and what the operator knows of them. */
export class World implements AsyncDisposable {
  readonly conditions: Conditions;
  readonly log: (line: string) => void;
  readonly programs: EtcdBinaries;
  readonly network: Network;
  readonly sites: readonly [Site, Site];
  readonly instances: Instance[] = [];
  readonly clients: Clients;
  /** Empty in replica mode. */
  readonly tenants: Tenant[] = [];
  secondPair: SecondPair | undefined;
  gateway: Gateway | undefined;
  primary: Site;
  /** True from a promotion until a failback. Meanwhile, `standby` is the old primary. */
  isPromoted = false;
  /** Whether an interrupted switchover had fenced that old primary. */
  isFenced = false;
  /** Whether a fault may have kept etcd-syncer from removing the spare virtual members. */
  mayHaveSpares = false;
  episode: Episode = { instanceLosses: 0 };
  readonly dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-life-'));
  readonly #timeoutMs: number;
  #configuredSource: Site;
  #switchovers = 0;

  constructor(
    conditions: Conditions,
    network: Network,
    { programs, timeoutMs, log }: WorldOptions,
  ) {
    this.conditions = conditions;
    this.network = network;
    this.programs = programs;
    this.log = log;
    this.#timeoutMs = timeoutMs;
    const roots = KEY_ROOTS[conditions.scope];
    this.sites = [
      new Site('a', roots.a, programs, this.dir, this.network),
      new Site('b', roots.b, programs, this.dir, this.network),
    ];
    if (conditions.smallLimits)
      for (const { flags } of this.sites) flags.push(`--quota-backend-bytes=${SMALL_QUOTA_BYTES}`);
    this.primary = this.sites[0];
    this.#configuredSource = this.primary;
    // A standby in replica mode must forward a write or reject it, so clients keep trying there.
    this.clients = new Clients(
      conditions,
      this.sites,
      site =>
        site === this.primary ||
        (this.isReplica && !this.isPromoted && !this.episode.isAdopting && !this.episode.trial),
    );
    writeFileSync(join(this.dir, 'token'), HTTP_TOKEN, { mode: 0o600 });
  }

  get isReplica(): boolean {
    return this.conditions.mode === 'replica';
  }

  get isManual(): boolean {
    return this.isReplica && this.conditions.setup === 'manual';
  }

  get standby(): Site {
    return this.#otherThan(this.primary);
  }

  get isMidOperation(): boolean {
    return this.episode.operation?.isDone === false;
  }

  /** A rehearsal is no disturbance, whatever its test does. */
  get isDisturbed(): boolean {
    return Boolean(this.episode.hasFaults || this.episode.isAdopting || this.isMidOperation);
  }

  get isHealthy(): boolean {
    return !this.isDisturbed && this.episode.trial === undefined;
  }

  /** True if a test has destroyed what etcd-syncer keeps at the standby. */
  get hasLostOwnKeys(): boolean {
    const damage = this.episode.test?.damage;
    return damage !== undefined && (damage.has('delete-all') || damage.has('overwrite'));
  }

  get isReversed(): boolean {
    return this.primary !== this.#configuredSource;
  }

  site(role: string | undefined): Site {
    return role === 'primary' ? this.primary : this.standby;
  }

  /** The URLs of a site's virtual members in the manual setup. */
  manualUrls(site: Site): string[] {
    return this.instances
      .flatMap(each => this.#manualPorts(each, site))
      .map(port => port.advertise);
  }

  /** The options that select the pair's keys, for replication from `source`. */
  prefixOptions(source: Site): string[] {
    const [from, to] = [source.keyRoot, this.#otherThan(source).keyRoot];
    if (from === '') return [];
    return [`--prefix=${from}/`, ...(from === to ? [] : [`--dest-prefix=${to}/`])];
  }

  /** From now on, the instances' options will name the primary as the source. */
  resetDirection(): void {
    this.#configuredSource = this.primary;
    this.#switchovers = 0;
  }

  /** Writes the current addresses into an instance's options. */
  configure(instance: Instance): void {
    const { mode, instances, forwarding, smallLimits } = this.conditions;
    const { haFlags, identity } = instance.host;
    const source = this.#configuredSource;
    const standby = this.#otherThan(source);
    const virtualOptions = (prefix: string, site: Site): string[] =>
      (['listen', 'advertise'] as const).map(
        use =>
          `${prefix}-${use}-peer-urls=${this.#manualPorts(instance, site).map(port => port[use])}`,
      );
    const manual = [
      `--standby-peers=${standby.peerUrls}`,
      ...virtualOptions('--standby', standby),
      ...virtualOptions('--switchover', source),
    ];
    instance.options = [
      `--mode=${mode}`,
      this.conditions.source === 'raft' ? '--join' : '--source=watch',
      ...this.prefixOptions(source),
      '--after-promote',
      `--source-endpoints=${source.clientUrls}`,
      `--log-max-size=${LOG_MAX_BYTES}`,
      `--http-token-file=${join(this.dir, 'token')}`,
      ...(instances > 1 ? ['--ha', `--instance-name=${instance.name}`, ...haFlags] : []),
      ...(this.isManual ? manual : [`--dest-endpoints=${standby.clientUrls}`]),
      ...certificateFlags(
        identity,
        this.isManual ? ['source', 'peer'] : ['source', 'peer', 'dest'],
      ),
      ...(this.isReplica && forwarding ? ['--forward-writes'] : []),
      ...(!this.isReplica && smallLimits ? [`--lease-ttl-floor=${SHORT_TTL}s`] : []),
    ];
  }

  /** Reads the status of each instance that responds, the active one first, and updates the roles. */
  async observe(): Promise<{ instance: Instance; status: Status }[]> {
    const views: { instance: Instance; status: Status }[] = [];
    for (const instance of this.instances) {
      const status = await instance.status();
      if (status === undefined) continue;
      if (status.ha?.role === 'writer') views.unshift({ instance, status });
      else views.push({ instance, status });
      const { count = 0, reversed = false } = status.switchover ?? {};
      if (count <= this.#switchovers) continue;
      this.#switchovers = count;
      this.primary = reversed ? this.#otherThan(this.#configuredSource) : this.#configuredSource;
      this.isPromoted = false;
      this.isFenced = false;
    }
    return views;
  }

  /** Repeats `attempt` until it does not throw. Fails at once if a process has crashed. */
  async eventually<T>(what: string, attempt: () => Promise<T>): Promise<T> {
    let result: T | undefined;
    const succeeds = async (): Promise<boolean> => {
      try {
        result = await attempt();
        return true;
      } catch (error) {
        await sleep(RETRY_MS);
        throw error;
      }
    };
    await this.until(what, succeeds);
    return result as T;
  }

  /** Waits until `assertion` has held for `ms` without a break, because a verdict lags. */
  async steadily(what: string, ms: number, assertion: () => Promise<void>): Promise<void> {
    await this.eventually(what, async () => {
      for (const endMs = Date.now() + ms; Date.now() < endMs; await sleep(RETRY_MS))
        await assertion();
    });
  }

  /** Polls faster than `eventually`, for a moment at which a fault is to strike. */
  async until(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
    await until(condition, what, this.#timeoutMs);
  }

  /** Copies the log of every process, and the status of every instance, into a folder. */
  async saveLogs(folder: string): Promise<void> {
    for (const name of readdirSync(this.dir).filter(each => each.endsWith('.log')))
      cpSync(join(this.dir, name), join(folder, name));
    if (this.gateway !== undefined)
      writeFileSync(join(folder, 'gateway.log'), this.gateway.process.output, { mode: 0o600 });
    for (const instance of this.instances.concat(this.secondPair?.instance ?? [])) {
      const status = JSON.stringify((await instance.status()) ?? null, undefined, 2);
      writeFileSync(join(folder, `${instance.name}.log`), instance.syncer.output, { mode: 0o600 });
      writeFileSync(join(folder, `${instance.name}.json`), status, { mode: 0o600 });
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.gateway?.[Symbol.asyncDispose]();
    await this.clients.stop();
    await this.clients.stopTrial();
    await this.secondPair?.instance[Symbol.asyncDispose]();
    for (const part of [...this.instances, ...this.sites, this.network])
      await part[Symbol.asyncDispose]();
    rmSync(this.dir, { recursive: true, force: true });
  }

  /** The instances have equal shares of a site's virtual members. */
  #manualPorts({ host }: Instance, { name }: Site): readonly VirtualPort[] {
    const count = (this.conditions[name] + 1) / this.conditions.instances;
    return name === 'a' ? host.virtualPorts.slice(0, count) : host.virtualPorts.slice(-count);
  }

  #otherThan(site: Site): Site {
    return this.sites[site === this.sites[0] ? 1 : 0];
  }
}
