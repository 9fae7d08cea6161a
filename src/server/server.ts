import { resolver } from '../base/net/lookup.ts';
import { runningTasks } from '../base/tasks.ts';
import { startTicking } from '../base/util/pause.ts';
import { required } from '../base/util/required.ts';
import type { Context } from '../config/context.ts';
import { hostsOf } from '../config/hosts.ts';
import { ownNameOf } from '../config/names.ts';
import { inDirection, type PromotionOptions, storedOptions } from '../promotion/options.ts';
import type { PromotionStatus } from '../promotion/types.ts';
import type { FailoverStatus } from '../status/failover-status.ts';
import { afterConfirmation } from '../status/primary-status.ts';
import { isRehearsalOpen } from '../status/rehearsal-status.ts';
import { Saves } from '../storage/saves/saves.ts';
import type { Companion, CreateCompanion, PairFacts } from './companion.ts';
import { ActiveAnswer } from './forward/active-answer.ts';
import { Forwarder } from './forward/forwarder.ts';
import { healthRoutes } from './http/health-routes.ts';
import { promotionRoutes } from './http/promotion-routes.ts';
import type { Mode, ModeContext } from './mode.ts';
import { OperationController } from './operations/controller.ts';
import { PromotionQueue } from './operations/promotion-queue.ts';
import { type Endpoint, operationEndpoints, routeOf } from './operations/routes.ts';
import { ClientWatch } from './restarts/client-watch.ts';
import { cutOffOf, predictLoss, withRestarts } from './restarts/facts.ts';
import { Shell, type WhileLocked } from './shell.ts';
import { buildStatus, type ModeStatus } from './status/build-status.ts';
import { exportMetrics } from './status/export-metrics.ts';
import { timeOf } from './status/figures.ts';
import { overviewOf } from './status/overview/overview.ts';
import { summaryOf } from './status/overview/summary.ts';
import { checkpointPrefixHash } from './status/prefix-hash.ts';
import { BlackHoleWatch } from './status/probes/black-hole-watch.ts';
import { ClientPortWatch } from './status/probes/client-port-watch.ts';
import { EndpointWatch } from './status/probes/endpoint-watch.ts';
import { etcdProbes } from './status/probes/etcd-probes.ts';
import { LossWatch } from './status/probes/loss-watch.ts';
import { PrimaryWatch } from './status/probes/primary-watch.ts';
import { SaveWatch } from './status/probes/save-watch.ts';
import { SpotCheck } from './status/probes/spot-check.ts';
import { WorkspaceWatch } from './status/probes/workspace-watch.ts';
import { CaughtUpTime } from './status/progress/caught-up-time.ts';
import { ReplicatedTime } from './status/progress/replicated-time.ts';
import { Recorder } from './status/recorder.ts';
import { pairSituationOf } from './status/situation.ts';
import { type AssessedStatus, isReversedIn, type Status } from './status/status.ts';
import { withCompleteCommands } from './status/text/suggestions.ts';
import { conditionsOf } from './status/verdict/conditions.ts';
import { failoverOf } from './status/verdict/failover-answer.ts';
import { withResolvedErrors } from './status/verdict/resolved-errors.ts';
import { VerdictTracker, withoutCommand } from './status/verdict/verdict.ts';

/*
 * Everything about a service with a standby that does not depend on its mode. Read this file, then mode.ts.
 */

const SAMPLE_MS = 1_000;
const RECENT_MS = 20;
/** As long as the spot check may take. */
const REFRESH_MS = 3_000;

/** Runs a mode in a `Shell`, and owns the status, its probes and the operations. */
export class Server<M extends Mode = Mode> {
  readonly mode: M;
  readonly #context: ModeContext;
  readonly #companion: Companion | undefined;
  readonly #shell: Shell;
  readonly #operationEndpoints: readonly Endpoint[];
  readonly #forwarder: Forwarder;
  readonly #activeAnswer: ActiveAnswer;
  readonly #spotCheck = new SpotCheck(() => this.#activeAnswer.confirm());
  readonly #recorder: Recorder;
  readonly #prefixHash: string;
  readonly #blackHoles: BlackHoleWatch;
  readonly #workspace: WorkspaceWatch;
  readonly #saves: SaveWatch;
  readonly #caughtUp: CaughtUpTime;
  readonly #clients: ClientWatch;
  readonly #primary: PrimaryWatch;
  readonly #clientPorts: ClientPortWatch;
  readonly #loss: LossWatch;
  readonly #endpoints = new EndpointWatch();
  readonly #verdicts = new VerdictTracker();
  readonly #replicated = new ReplicatedTime();
  #recent: { readonly facts: Status; readonly atMs: number } | undefined;

  /** @param host a command prints the error that ends its operation, so that is not also logged */
  constructor(
    context: Context,
    createMode: (context: ModeContext) => M,
    host: 'service' | 'command' = 'service',
    createCompanion?: CreateCompanion,
  ) {
    const { config, logger } = context;
    this.#prefixHash = checkpointPrefixHash(config.checkpointPrefix);
    const currentConfig = async () => (await this.mode.currentConfig?.()) ?? config;
    const status = (): AssessedStatus => this.status();
    const facts = (): Status => this.#facts();
    const recentFacts = (): Status => this.#recentFacts();
    const members = (): readonly string[] => recentFacts().source.peers.map(({ url }) => url);
    this.#shell = new Shell(context, {
      currentConfig,
      members,
      // `promote` on a passive instance goes to the active one.
      otherHosts: () => (config.ha ? hostsOf([this.mode.status().ha?.writer?.url]) : []),
      errorLogger: host === 'command' ? logger.child({}, { level: 'silent' }) : undefined,
    });
    const { errors, metrics, signal } = this.#shell.context;
    const promotions = new PromotionQueue(request => this.mode.startPromotion(request));
    this.#context = {
      ...this.#shell.context,
      operations: new OperationController(errors),
      promotions,
      onResync: async () => await this.#companion?.followRestored(),
      observedLoss: () => this.#loss.lossIn(facts()),
    };
    this.mode = createMode(this.#context);
    this.#companion = createCompanion?.(this.#context, this.mode, () => this.#pairFacts());
    const { operations } = this.#companion ?? this.mode;
    this.#operationEndpoints = operationEndpoints(operations, this.#context);
    this.#forwarder = new Forwarder(this.#context, this.mode);
    this.#activeAnswer = new ActiveAnswer(this.#context, this.mode);

    exportMetrics(metrics, status);
    metrics.collect(() => this.mode.collectMetrics());
    this.#recorder = new Recorder(logger);
    const probes = async () => [
      ...etcdProbes(await currentConfig(), members(), logger),
      ...((await this.mode.pathProbes?.()) ?? []),
    ];
    this.#blackHoles = new BlackHoleWatch({ status, probes, errors, logger });
    this.#workspace = new WorkspaceWatch(config.dataDir.path);
    this.#saves = new SaveWatch(new Saves(config.dataDir), this.#shell.runningTime, logger);
    this.#caughtUp = new CaughtUpTime(currentConfig);
    const { openDestination, readPromotion } = this.mode;
    this.#primary = new PrimaryWatch(this.#context, {
      situation: () => pairSituationOf(facts(), this.mode.reversals),
      currentConfig,
      openDestination,
      readPromotion,
    });
    this.#clients = new ClientWatch(this.#context, { facts: recentFacts, currentConfig });
    this.#clientPorts = new ClientPortWatch(this.#context, currentConfig);
    this.#loss = new LossWatch(this.#context, { facts: recentFacts, currentConfig });
    this.#shell.http.add(
      ...promotionRoutes(promotions, () => this.#promotionOptions(this.mode.status())),
      ...this.#operationEndpoints.map(routeOf),
      this.#recorder.route,
      ...healthRoutes(metrics, {
        status,
        refresh: () => {
          const isIdle = !signal.aborted && promotions.current?.phase === undefined;
          if (isIdle && this.#failover.answer === 'yes') this.#spotCheck.request();
        },
        freshStatus: () => this.#freshStatus(),
        withSummary: current =>
          withCompleteCommands({ ...current, summary: summaryOf(current) }, config),
        ready: () => !this.#shell.ended.aborted && this.mode.isReady,
        promoted: () => {
          const current = facts();
          const { phase, ha } = current;
          return (
            phase === 'promoted' ||
            isRehearsalOpen(current) ||
            phase === 'rehearsing' ||
            ha?.promoted === true
          );
        },
        reason: () => status().verdict.text,
      }),
      ...(config.ha ? this.#forwarder.routes : []),
      ...this.mode.routes,
    );
  }

  /** Runs until `stop`, or rejects with the SyncerError that ended replication. */
  async run(whileLocked?: WhileLocked): Promise<void> {
    const sampling = startTicking(() => this.#sample(), SAMPLE_MS);
    this.#shell.ended.addEventListener('abort', sampling.stop);
    await this.#shell.run(() => this.#runLocked(), whileLocked);
  }

  async #runLocked(): Promise<void> {
    const { history, operations, signal } = this.#context;
    this.#blackHoles.start(this.#shell.ended);
    await using _workspace = this.#workspace.start();
    await using _runningTime = await this.#shell.runningTime.start();
    await using _saves = this.#saves.start();
    await using _caughtUp = this.#caughtUp.start(this.#context.logger);
    await using _endpoints = this.#endpoints.start(this.#context);
    await using _primary = await this.#primary.start();
    await using _clientPorts = this.#clientPorts.start();
    await using _loss = this.#loss.start();
    await using _clients = await this.#clients.start();
    await using _activeAnswer = this.#activeAnswer.start();
    await using _history = history?.start();
    await using _companion = this.#companion?.start();
    try {
      await this.#shell.keepingLastError(() => this.mode.run()).finally(() => operations.close());
    } finally {
      // A promotion ends a passive instance, through which `promote` may be following it.
      await this.#forwarder.idle(signal);
    }
  }

  /** Makes `run` return once the writes in flight are confirmed, or after a timeout. */
  stop(): void {
    this.#shell.stop();
  }

  /** Answers a command in the same process, which does not call `run`, and ends with `close`. */
  async respond(path: string, body: unknown): Promise<unknown> {
    // The command shows the tasks of its own process already.
    if (path === '/status') return { ...this.status(), tasks: undefined };
    const endpoint = this.#operationEndpoints.find(each => each.path === path);
    return await required(endpoint, `the route ${path}`).respond(body);
  }

  async close(): Promise<void> {
    this.stop();
    await this.#context.operations.close();
    this.#context.metrics.close();
  }

  /** Checks again what the next step's command rests on, because that command may just have run. */
  async #freshStatus(): Promise<AssessedStatus> {
    const { errors } = this.#context;
    const facts = this.#facts();
    const situation = pairSituationOf(facts, this.mode.reversals);
    const hasProblem = this.#primary.statusIn(situation)?.problem !== undefined;
    const { verdict } = this.status();
    // An error that has a command is being retried, so it recurs unless its cause is gone.
    const error = errors.recent.findLast(({ code }) => code === verdict.code);
    const isRetried = verdict.next_step?.action === 'run' && error?.next_step?.action === 'run';
    const [hasRecurred] = await Promise.all([
      isRetried && errors.recurs(error.code, REFRESH_MS),
      (situation.primary === 'destination' || hasProblem) && this.#primary.refresh(REFRESH_MS),
      this.#spotCheck.settled(),
      this.#saves.refresh(),
    ]);
    return this.status(isRetried && !hasRecurred ? error.code : undefined);
  }

  /**
   * Renders the facts and the probes' results. Nothing decides from it, and it starts no work.
   *
   * @param outdatedCode an error whose command must not be offered
   */
  status(outdatedCode?: string): AssessedStatus {
    return this.#assess(this.#facts(), outdatedCode);
  }

  #assess(facts: Status, outdatedCode?: string): AssessedStatus {
    const nowMs = Date.now();
    const { promotion } = facts;
    const dns = resolver.problems;
    const tasks = runningTasks();
    const history = this.#context.history?.status;
    const { mismatch } = this.#endpoints;
    const { isKubernetes, rejection } = this.#clients.clients;
    const situation = pairSituationOf(facts, this.mode.reversals);
    const primary_record = this.#primary.statusIn(situation);
    const found = {
      ...facts,
      ...(dns.length > 0 && { dns }),
      ...(tasks.length > 0 && { tasks }),
      ...(history && { history }),
      ...this.#companion?.status,
      ...(promotion && {
        promotion: afterConfirmation(this.#describe(promotion, facts), primary_record),
      }),
      ...(isKubernetes && rejection && { api_servers_rejected: true as const }),
      ...(mismatch !== undefined && { config_error: mismatch }),
      primary_record,
      copiers: this.#primary.copiers.status,
      workspace: this.#workspace.status,
      saves: this.#saves.status,
    };
    const failover = this.#spotCheck.qualify(failoverOf(found, this.#failover));
    const source_serving = this.#clientPorts.serving;
    const probed = { ...found, failover, ...(source_serving && { source_serving }) };
    const compacts_for = predictLoss(
      probed,
      this.#clients.leadIn(probed),
      this.#loss.lossIn(facts),
      this.#clients.clients,
    );
    const status = { ...probed, ...(compacts_for && { compacts_for }) };
    const current = this.#verdicts.verdictOf(status, nowMs);
    const isOutdated = outdatedCode !== undefined && current.code === outdatedCode;
    const verdict =
      isOutdated || !this.#primary.hasExamined(situation) ? withoutCommand(current) : current;
    const assessed = { verdict, conditions: conditionsOf(status, nowMs), ...status };
    const revision_skip = this.#clients.skipIn(assessed, nowMs);
    const reportedAt = this.#activeAnswer.lastReplicatedAt(assessed);
    const summarized = withResolvedErrors({
      overview: overviewOf({ ...assessed, revision_skip }, nowMs, reportedAt),
      ...assessed,
      revision_skip,
      restarts: this.#clients.restartsIn(assessed),
      grace_warnings: this.#clients.graceWarningsIn(assessed),
    });
    return withCompleteCommands(summarized, this.#context.config);
  }

  /** What the mode and the promotion are doing, without any probe's result. The probes read this. */
  #facts(): Status {
    const { config, errors, promotions } = this.#context;
    const modeStatus = this.mode.status();
    const phase =
      promotions.current?.phase ?? (this.#shell.ended.aborted ? 'stopped' : modeStatus.phase);
    const { uptimeSeconds } = this.#shell;
    const { throughput } = this.#recorder;
    const common = buildStatus(phase, uptimeSeconds, errors.recent, modeStatus, config, throughput);
    const promotion = promotions.current?.status;
    const promotion_options = this.#promotionOptions(modeStatus);
    const facts = {
      name: ownNameOf(config),
      ...common,
      checkpoint_prefix_hash: this.#prefixHash,
      ...(promotion && { promotion }),
      ...(Object.keys(promotion_options).length > 0 && { promotion_options }),
    };
    const nowMs = Date.now();
    return {
      ...facts,
      replicated_at: timeOf(this.#replicated.sample(facts, nowMs)),
      caught_up_at: timeOf(this.#caughtUp.of(facts, nowMs)),
    };
  }

  /** For the polls, which wake together, and would each build the same facts. */
  #recentFacts(): Status {
    const atMs = performance.now();
    if (this.#recent === undefined || atMs - this.#recent.atMs > RECENT_MS)
      this.#recent = { facts: this.#facts(), atMs };
    return this.#recent.facts;
  }

  #pairFacts(): PairFacts {
    const facts = this.#facts();
    const situation = pairSituationOf(facts, this.mode.reversals);
    const named = this.#primary.namedIn(situation);
    return { ...situation, ha: facts.ha, history: this.#context.history?.status, named };
  }

  /** The one timer that drives the polls of an outage, the history and the log. */
  #sample(): void {
    const facts = this.#recentFacts();
    this.#clientPorts.sample(facts);
    this.#loss.sample(Date.now());
    this.#clients.sample(facts, Date.now());
    this.#recorder.record(this.#assess(facts), this.mode.traffic);
  }

  #promotionOptions(status: ModeStatus): PromotionOptions {
    return storedOptions(inDirection(this.#context.config, isReversedIn(status)));
  }

  /** Adds what the probes know of the clients. */
  #describe(status: PromotionStatus, facts: Status): PromotionStatus {
    const { config, promotions } = this.#context;
    const copiers = this.#primary.copiers.status;
    const promotion = required(promotions.current, 'the promotion');
    const source = { isWatch: config.source === 'watch', caughtUpAt: cutOffOf(status, facts) };
    const named = withRestarts(status, promotion, this.#clients.clients, source);
    return { ...named, ...(copiers && { copiers }) };
  }

  get #failover(): FailoverStatus {
    return this.#activeAnswer.status ?? this.mode.failover;
  }
}
