import { setTimeout as sleep } from 'node:timers/promises';
import type { Side } from '../base/model/side.ts';
import { SIDES } from '../base/model/side.ts';
import type { CertificateExpiry } from '../base/tls/certificate-expiry.ts';
import { TlsSource } from '../base/tls/tls.ts';
import { Condition } from '../base/util/condition.ts';
import { orAborted } from '../base/util/or-aborted.ts';
import { startRepeating } from '../base/util/pause.ts';
import { clientFilesOf } from '../clusters/client-files.ts';
import type { Context } from '../config/context.ts';
import { ownNameOf } from '../config/names.ts';
import { CertificateWatch } from './certificate-watch.ts';
import type { Forwarder, Target } from './forwarding/forwarder.ts';
import { isSameTarget } from './forwarding/targets.ts';
import { type BySide, bySide, hasDecision, type Memory } from './memory.ts';
import { CheckpointPrefix } from './reading/checkpoint-prefix.ts';
import { ClusterReader } from './reading/cluster-reader.ts';
import { decideRoute, type Route } from './route.ts';
import { addressOf, endpointsOf, loginFor, OPTION_PREFIX, refuseOwnAddress } from './settings.ts';
import { type GatewayState, StateFile } from './state-file.ts';
import { buildStatus, describeMemberAt, type GatewayStatus } from './status.ts';

/** Every reading causes a decision. This is for those that only time changes. */
const TICK_MS = 500;
/** How long clients wait for a new record to become durable. A stuck disk must not stop a failover. */
const SAVE_MS = 150;
/** Spreads the logins and new watches of clients that move without an emergency. */
const DRAIN_MS = 10_000;
const STARTING_TICK_MS = 25;

interface Opened {
  readonly file: StateFile;
  readonly state: GatewayState;
  readonly lockFailure: string | undefined;
  readonly tls: BySide<TlsSource>;
}

/** The loop that reads both clusters, decides the route, stores it and applies it. */
export class Gateway implements AsyncDisposable {
  readonly #context: Context;
  readonly #forwarder: Forwarder;
  readonly #file: StateFile;
  readonly #readers: BySide<ClusterReader>;
  readonly #lockFailure: string | undefined;
  readonly #checkpointPrefix: CheckpointPrefix;
  readonly #certificates: CertificateWatch;
  readonly #changed = new Condition();
  #hasNews = false;
  #route: Route;
  #applied = '';
  #logged: readonly string[] = [];

  /** @param lockFailure why the caller does not hold the lock of the gateway's folder */
  static async open(
    context: Context,
    forwarder: Forwarder,
    lockFailure?: string,
  ): Promise<Gateway> {
    const { config, logger } = context;
    const file = new StateFile(config.dataDir.gateway.path, endpointsOf(config));
    const state = await file.load();
    const sourceFiles = config.source === 'zookeeper' ? {} : clientFilesOf('source', config);
    const source = await TlsSource.open(sourceFiles, logger);
    const destination = await TlsSource.open(clientFilesOf('dest', config), logger);
    return new Gateway(context, forwarder, {
      file,
      state,
      lockFailure,
      tls: { source, destination },
    });
  }

  private constructor(
    context: Context,
    forwarder: Forwarder,
    { file, state, lockFailure, tls }: Opened,
  ) {
    const { config, logger } = context;
    this.#context = context;
    this.#forwarder = forwarder;
    this.#file = file;
    this.#certificates = new CertificateWatch(addressOf(config.listenAddr).host);
    this.#route = suspended(state.memory, 'it is starting');
    this.#lockFailure = lockFailure;
    this.#checkpointPrefix = new CheckpointPrefix(config.checkpointPrefix);
    this.#readers = bySide(
      side =>
        new ClusterReader({
          side,
          tls: tls[side],
          endpoints: endpointsOf(config)[side],
          discovered: state.discovered[side],
          known: state.known[side],
          checkpointPrefix: this.#checkpointPrefix,
          // With a key filter, the configuration names one of several pairs.
          readsNested: config.prefix.length + config.excludePrefix.length === 0,
          login: () => loginFor(OPTION_PREFIX[side], context),
          checkAddress: (url, address) => refuseOwnAddress(url, address, config.listenAddr),
          logger,
          route: () => this.#route,
          onChange: () => {
            this.#hasNews = true;
            this.#changed.notify();
          },
        }),
    );
  }

  /** Follows the primary until the signal is aborted. */
  async run(signal: AbortSignal): Promise<void> {
    // The cluster that responds first may be a primary that was replaced while the gateway was down.
    const isStarting = (side: Side): boolean =>
      this.#readers[side].isStarting(hasDecision(this.#route.memory));
    while (!signal.aborted && SIDES.some(isStarting))
      await this.#waitForNews(signal, STARTING_TICK_MS);
    await using _checking = startRepeating(stopped => this.#checkCertificates(stopped), TICK_MS);
    while (!signal.aborted) {
      await this.#update();
      await this.#waitForNews(signal, TICK_MS);
    }
    // The primary may be lost before the next process has seen its revision.
    if (this.isReady) await Promise.race([this.#save(this.#route.memory, false), sleep(SAVE_MS)]);
  }

  get expiries(): readonly CertificateExpiry[] {
    return this.#certificates.expiries;
  }

  get isReady(): boolean {
    return this.#route.serving !== undefined;
  }

  status(): GatewayStatus {
    return buildStatus({
      name: ownNameOf(this.#context.config),
      listenAddr: this.#context.config.listenAddr,
      route: this.#route,
      members: bySide(side => this.#readers[side].status),
      stats: this.#forwarder.stats(),
      rejections: bySide(side => this.#readers[side].rejection),
      faults: [this.#file.problem ?? this.#lockFailure, ...this.#certificates.faults],
      problems: [this.#checkpointPrefix.problem, ...this.#certificates.problems],
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(SIDES.map(side => this.#readers[side][Symbol.asyncDispose]()));
  }

  async #waitForNews(signal: AbortSignal, timeoutMs: number): Promise<void> {
    await unlessAborted(
      this.#changed.until(() => this.#hasNews, { timeoutMs }),
      signal,
    );
    this.#hasNews = false;
  }

  async #checkCertificates(signal: AbortSignal): Promise<void> {
    const clusters = SIDES.map(side => ({
      endpoints: [...new Set(this.#readers[side].status.map(({ url }) => url))],
      files: clientFilesOf(OPTION_PREFIX[side], this.#context.config),
    }));
    // A ZooKeeper source has no members here.
    const withMembers = clusters.filter(({ endpoints }) => endpoints.length > 0);
    await unlessAborted(this.#certificates.update(withMembers), signal);
  }

  async #update(): Promise<void> {
    const readers = this.#readers;
    await Promise.all(SIDES.map(side => readers[side].update()));
    const readings = bySide(side => readers[side].view);
    const hasSource = this.#context.config.source !== 'zookeeper';
    const isReachable = bySide(side => readers[side].isReachable);
    const { memory } = this.#route;
    const revisions = bySide(side => readers[side].revisionOf(memory.ids[side]));
    const route = decideRoute(memory, readings, { hasSource, isReachable, revisions });
    const saving = this.#save(route.memory, route.serving !== undefined);
    if (saving !== undefined && route.serving !== this.#route.serving) {
      this.#apply({ ...route, serving: undefined });
      await Promise.race([saving, sleep(SAVE_MS)]);
    }
    this.#route = route;
    this.#apply(route);
    this.#logChanges();
  }

  #save(memory: Memory, isServing: boolean): Promise<void> | undefined {
    const discovered = bySide(side => this.#readers[side].discovered);
    const known = bySide(side => this.#readers[side].knownOf(memory.ids[side]));
    return this.#file.save({ memory, discovered, known }, { isServing });
  }

  #apply({ serving, connections }: Route): void {
    const { inUse = [], spare = [], failed = [] } = serving ? this.#readers[serving] : {};
    // Each of the calls below visits every connection.
    const plan = JSON.stringify([serving, connections, inUse, spare, failed]);
    if (plan === this.#applied) return;
    this.#applied = plan;
    const forwarder = this.#forwarder;
    const matching = (action: 'close' | 'drain', members: readonly Target[]) => (target: Target) =>
      connections[target.cluster as Side] === action ||
      members.some(member => isSameTarget(member, target));
    forwarder.setTargets(inUse);
    const closed = forwarder.disconnect(matching('close', failed));
    const draining = forwarder.drain(matching('drain', spare), DRAIN_MS);
    if (closed + draining > 0) this.#context.logger.info({ closed, draining }, 'moving clients');
  }

  #logChanges(): void {
    const { logger } = this.#context;
    const { verdict, gateway, primary_record } = this.status();
    const isNew = (text: string): boolean => !this.#logged.includes(text);
    const members = SIDES.flatMap(side => gateway.clusters[side].members).map(member => ({
      url: describeMemberAt(member),
      error: member.error,
    }));
    const failing = members.filter(({ error }) => error !== undefined);
    for (const { url, error: reason } of failing)
      if (isNew(url)) logger.warn({ url, reason }, 'could not read a member');
    for (const { url, error } of members)
      if (error === undefined && !isNew(url)) logger.info({ url }, 'a member can be read again');
    for (const problem of gateway.problems.filter(isNew)) logger.warn(problem);
    if (this.isReady && isNew(verdict.text))
      logger.info({ to: gateway.serving, ...primary_record }, 'forwarding connections');
    this.#logged = [verdict.text, ...gateway.problems, ...failing.map(({ url }) => url)];
  }
}

function suspended(memory: Memory, reason: string): Route {
  return { memory, serving: undefined, connections: bySide(() => 'keep'), problems: [reason] };
}

/** Nothing that is in flight may delay the exit. */
async function unlessAborted(work: Promise<unknown>, signal: AbortSignal): Promise<void> {
  await orAborted(work, signal).catch((error: unknown) => {
    if (!signal.aborted) throw error;
  });
}
