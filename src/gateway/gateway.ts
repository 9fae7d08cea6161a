import { setTimeout as sleep } from 'node:timers/promises';
import { TlsSource } from '../base/tls/tls.ts';
import { Condition } from '../base/util/condition.ts';
import { startRepeating } from '../base/util/pause.ts';
import { clientFilesOf } from '../clusters/client-files.ts';
import { otherSide, PAIR_SIDES, type PairSide } from '../clusters/primary/decide.ts';
import type { Context } from '../config/context.ts';
import { CertificateWatch } from './certificate-watch.ts';
import type { Forwarder, Target } from './forwarding/forwarder.ts';
import { isSameTarget } from './forwarding/targets.ts';
import { type BySide, bySide, type Memory } from './memory.ts';
import { ClusterReader } from './reading/cluster-reader.ts';
import { LoopWatch } from './reading/loop-watch.ts';
import { decideRoute, type Route } from './route.ts';
import { addressOf, endpointsOf, loginFor, OPTION_PREFIX, refuseOwnAddress } from './settings.ts';
import { type GatewayState, StateFile } from './state-file.ts';
import { buildStatus, type GatewayStatus } from './status.ts';

/** Every reading causes a decision. This is for those that only time changes. */
const TICK_MS = 500;
/** How long clients wait for a new record to become durable. A stuck disk must not stop a failover. */
const SAVE_MS = 150;
/** Spreads the logins and new watches of clients that move without an emergency. */
const DRAIN_MS = 10_000;
const STOP_MS = 2_000;

/** The loop that reads both clusters, decides the route, stores it and applies it. */
export class Gateway implements AsyncDisposable {
  readonly #context: Context;
  readonly #forwarder: Forwarder;
  readonly #file: StateFile;
  readonly #readers: BySide<ClusterReader>;
  readonly #loops: BySide<LoopWatch>;
  readonly #certificates: CertificateWatch;
  readonly #changed = new Condition();
  #hasNews = false;
  #route: Route;
  #applied = '';
  #logged: readonly string[] = [];

  /** The caller holds the lock of the gateway's folder. */
  static async open(context: Context, forwarder: Forwarder): Promise<Gateway> {
    const { config, logger } = context;
    const file = new StateFile(config.dataDir.gateway.path, endpointsOf(config));
    const state = await file.load();
    const sourceFiles = config.source === 'zookeeper' ? {} : clientFilesOf('source', config);
    const source = await TlsSource.open(sourceFiles, logger);
    const destination = await TlsSource.open(clientFilesOf('dest', config), logger);
    return new Gateway(context, forwarder, { file, state, tls: { source, destination } });
  }

  private constructor(
    context: Context,
    forwarder: Forwarder,
    { file, state, tls }: { file: StateFile; state: GatewayState; tls: BySide<TlsSource> },
  ) {
    const { config, logger } = context;
    this.#context = context;
    this.#forwarder = forwarder;
    this.#file = file;
    this.#certificates = new CertificateWatch(addressOf(config.listenAddr).host);
    this.#route = suspended(state.memory, 'it is starting');
    this.#loops = bySide(side => new LoopWatch(endpointsOf(config)[side], tls[side], logger));
    this.#readers = bySide(
      side =>
        new ClusterReader({
          side,
          tls: tls[side],
          endpoints: endpointsOf(config)[side],
          discovered: state.discovered[side],
          checkpointPrefix: config.checkpointPrefix,
          login: () => loginFor(OPTION_PREFIX[side], context),
          checkUrl: url => refuseOwnAddress(url, config.listenAddr),
          leadsToGateway: url => this.#loops[side].leadsToGateway(url),
          isFollowed: id => this.#readers[otherSide(side)].isStandbyOf(id),
          route: () => this.#route,
          onChange: () => {
            this.#hasNews = true;
            this.#changed.notify();
          },
        }),
    );
  }

  /** Follows the primary until the signal is aborted, and then closes the connections gradually. */
  async run(signal: AbortSignal): Promise<void> {
    // The cluster that responds first may be a primary that was replaced while the gateway was down.
    while (!signal.aborted && PAIR_SIDES.some(side => this.#readers[side].isStarting))
      await this.#waitForNews();
    await using _comparing = startRepeating(() => this.#compareCertificates(), TICK_MS);
    while (!signal.aborted) {
      await this.#update();
      await this.#waitForNews();
    }
    this.#route = suspended(this.#route.memory, 'it is stopping');
    this.#forwarder.setTargets([]);
    if (this.#forwarder.drain(() => true, STOP_MS) > 0) await sleep(STOP_MS);
  }

  get isReady(): boolean {
    return this.#route.serving !== undefined;
  }

  status(): GatewayStatus {
    return buildStatus({
      listenAddr: this.#context.config.listenAddr,
      route: this.#route,
      members: bySide(side => this.#readers[side].status),
      stats: this.#forwarder.stats(),
      problems: [this.#file.problem, ...this.#certificates.problems],
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const parts = PAIR_SIDES.flatMap(side => [this.#loops[side], this.#readers[side]]);
    await Promise.all(parts.map(part => part[Symbol.asyncDispose]()));
  }

  async #waitForNews(): Promise<void> {
    await this.#changed.until(() => this.#hasNews, { timeoutMs: TICK_MS });
    this.#hasNews = false;
  }

  #compareCertificates(): Promise<void> {
    const clusters = PAIR_SIDES.map(side => ({
      endpoints: this.#readers[side].status.map(({ url }) => url),
      files: clientFilesOf(OPTION_PREFIX[side], this.#context.config),
    }));
    // A ZooKeeper source has no members here.
    return this.#certificates.update(clusters.filter(({ endpoints }) => endpoints.length > 0));
  }

  async #update(): Promise<void> {
    const readers = this.#readers;
    await Promise.all(PAIR_SIDES.map(side => readers[side].update()));
    const readings = bySide(side => readers[side].view);
    const hasSource = this.#context.config.source !== 'zookeeper';
    const route = decideRoute(this.#route.memory, readings, hasSource);
    const discovered = bySide(side => readers[side].discovered);
    const saving = this.#file.save({ memory: route.memory, discovered });
    if (saving !== undefined && route.serving !== this.#route.serving) {
      this.#apply({ ...route, serving: undefined });
      await Promise.race([saving, sleep(SAVE_MS)]);
    }
    this.#route = route;
    this.#apply(route);
    this.#logChanges();
  }

  #apply({ serving, connections }: Route): void {
    const { inUse = [], spare = [], failed = [] } = serving ? this.#readers[serving] : {};
    // Each of the calls below visits every connection.
    const plan = JSON.stringify([serving, connections, inUse, spare, failed]);
    if (plan === this.#applied) return;
    this.#applied = plan;
    const forwarder = this.#forwarder;
    const targetsAt = (urls: readonly string[]): Target[] =>
      serving ? urls.map(url => ({ cluster: serving, ...addressOf(url) })) : [];
    const matching = (action: 'close' | 'drain', members: Target[]) => (target: Target) =>
      connections[target.cluster as PairSide] === action ||
      members.some(member => isSameTarget(member, target));
    forwarder.setTargets(targetsAt(inUse));
    const closed = forwarder.disconnect(matching('close', targetsAt(failed)));
    const draining = forwarder.drain(matching('drain', targetsAt(spare)), DRAIN_MS);
    if (closed + draining > 0) this.#context.logger.info({ closed, draining }, 'moving clients');
  }

  #logChanges(): void {
    const { logger } = this.#context;
    const { verdict, gateway, primary_record } = this.status();
    const isNew = (text: string): boolean => !this.#logged.includes(text);
    const members = PAIR_SIDES.flatMap(side => gateway.clusters[side].members);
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
