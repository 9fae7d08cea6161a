import { SyncerError } from '../base/errors/errors.ts';
import type { PathProbe } from '../base/net/black-hole.ts';
import { required } from '../base/util/required.ts';
import { isOpened } from '../checkpoint/stage.ts';
import type { Config } from '../config/options.ts';
import type { PromotionRequest } from '../promotion/types.ts';
import { blockedBy, type FailoverStatus } from '../status/failover-status.ts';
import type { Phase } from '../status/phase.ts';
import { OldSourceMonitor } from '../old-source/monitor.ts';
import { checkResultRoute } from '../server/http/check-result-route.ts';
import type { Route } from '../server/http/routes.ts';
import type { Mode, ModeContext } from '../server/mode.ts';
import type { Offers } from '../server/operations/api.ts';
import type { ClusterIds } from '../server/same-clusters.ts';
import type { ModeStatus } from '../server/status/build-status.ts';
import { NO_TRAFFIC, type Traffic } from '../server/status/history.ts';
import { type AdmissionFacts, admit, findRefusal } from './control/admission.ts';
import { Direction } from './control/direction.ts';
import { FailbackRequests } from './failback/requests.ts';
import { FailoverReadiness } from './control/failover-readiness.ts';
import { oldSourceOfMirror } from './control/find-old-source.ts';
import { heldAuthRoutes } from './ha/held-auth-routes.ts';
import { type StepDownAnswer, stepDownRoute } from './ha/step-down-requester.ts';
import { MirrorInstance } from './control/instance.ts';
import { MemberPoller } from './control/member-poller.ts';
import { PassiveGrace } from './promote/passive-grace.ts';
import { PromotedCompactor } from './promote/promoted-compactor.ts';
import { replacementRoute } from './rehearsal/learner-rescue.ts';
import { rehearsalRoute } from './rehearsal/peers.ts';
import { UndoRequests } from './rehearsal/undo-requests.ts';
import { repairRoute } from './control/repair-route.ts';
import { resync } from './resync/resync.ts';
import { phaseOf } from './control/role.ts';
import { RoleLoop } from './control/role-loop.ts';
import type { SourceDriver } from './source-api/driver.ts';
import type { DriverOptions, Source } from './source-api/source.ts';
import { exportCounters, pipelineStatus, trafficOf } from './control/status.ts';
import { type IndexDuty, IndexKeeper } from './tokens/index-keeper.ts';

/*
 * Mirror mode writes the source's changes into any etcd cluster, through its client API. Read
 * role.ts, then instance.ts, replicate.ts and source-api/source.ts. Nothing in this folder imports a
 * particular source.
 *
 * Under --ha, a passive instance follows the active one to keep its own data current. "Follower"
 * means such an instance here, never a raft follower.
 */

/** --mode=mirror, as the server sees it: its routes, its status and its promotions. */
export class MirrorMode implements Mode {
  readonly routes: readonly Route[];
  readonly operations: Offers;
  readonly #context: ModeContext;
  readonly #direction: Direction;
  readonly #source: Source;
  readonly #driver: SourceDriver;
  readonly #instance: MirrorInstance;
  readonly #undo: UndoRequests;
  readonly #loop: RoleLoop;
  readonly #failback: FailbackRequests;
  readonly #oldSource: OldSourceMonitor;
  readonly #members: MemberPoller;
  readonly #indexes: IndexKeeper;
  readonly #failover: FailoverReadiness;
  readonly #grace: PassiveGrace;
  readonly #compactor: PromotedCompactor;

  constructor(configured: ModeContext, source: Source, options: DriverOptions = {}) {
    this.#direction = new Direction(configured);
    const { context } = this.#direction;
    this.#context = context;
    this.#source = source;
    this.#driver = source.createDriver(context, options);
    this.#undo = new UndoRequests(configured, source);
    this.#instance = new MirrorInstance(this.#direction, source, this.#driver, () =>
      this.#undo.yieldToFailover(),
    );
    this.#loop = new RoleLoop(this.#instance);
    this.#oldSource = new OldSourceMonitor(
      () => context,
      oldSourceOfMirror(context, source.isAnswering, () => this.#isPromoted),
    );
    this.#grace = new PassiveGrace(context);
    this.#compactor = new PromotedCompactor(context, () => {
      if (this.#isPromoted) return context.config;
      // After a failback, the promoted cluster is the source.
      return this.#direction.status?.reversed ? configured.config : undefined;
    });
    this.#members = new MemberPoller(context);
    this.#indexes = new IndexKeeper(context, {
      duty: () => this.#indexDuty,
      received: () =>
        context.config.source === 'raft' ? this.#instance.pipeline?.received : undefined,
    });
    this.#failover = new FailoverReadiness(context, {
      pipeline: () => this.#instance.pipeline,
      idleRole: () => this.#idleRole,
      rehearsalBlocker: () => this.#instance.rehearsal.blocker,
      refusal: () => {
        const admission = this.#admit({ acceptLoss: true });
        return admission instanceof SyncerError ? admission : undefined;
      },
    });
    const haRoutes = [
      ...this.#driver.routes,
      ...heldAuthRoutes(context.config.dataDir),
      rehearsalRoute(this.#instance.rehearsal, () => this.#instance.isElected),
      replacementRoute(this.#instance.rehearsal, holder =>
        this.#instance.election?.period?.leadership.yieldTo(holder),
      ),
      stepDownRoute(() => this.#stepDown()),
    ];
    const repair = repairRoute(
      () => findRefusal(this.#loop.role, 'check --repair', this.#admissionFacts),
      () => this.#instance.pipeline,
      () => this.#instance.checks?.noteRepair(),
    );
    const checkResult = checkResultRoute(() => {
      const audits = this.#instance.pipeline?.audits;
      return audits?.isWriting ? audits : undefined;
    });
    this.#failback = new FailbackRequests(configured, source);
    this.operations = {
      resync: { request: request => resync(configured, source.identify, request) },
      undo: this.#undo,
      failback:
        configured.config.source === 'zookeeper'
          ? 'nothing can be replicated back to ZooKeeper'
          : this.#failback,
      switchover:
        'a switchover needs --mode=replica, because only there do both clusters have the same log: in mirror mode, use `etcd-syncer promote`',
    };
    this.routes = [repair, checkResult, ...(context.config.ha ? haRoutes : [])];
  }

  get isReady(): boolean {
    const { election, pipeline } = this.#instance;
    // A passive instance is ready if a takeover could continue from its data.
    if (election?.contender?.isWarm === true) return true;
    const phase = this.#context.promotions.current?.phase ?? this.#phase;
    return phase === 'replicating' && pipeline?.isBlocked === false;
  }

  get failover(): FailoverStatus {
    const { blocker } = this.#instance.rehearsal;
    return blocker ? blockedBy(blocker) : this.#failover.status;
  }

  get reversals(): number {
    return this.#direction.reversals;
  }

  get traffic(): Traffic {
    const { pipeline } = this.#instance;
    return pipeline === undefined ? NO_TRAFFIC : trafficOf(pipeline);
  }

  get haClusters(): ClusterIds | undefined {
    return this.#instance.election?.clusters;
  }

  async currentConfig(): Promise<Config> {
    return this.#context.config;
  }

  async pathProbes(): Promise<readonly PathProbe[]> {
    return (await this.#source.pathProbes?.(this.#context)) ?? [];
  }

  status(): ModeStatus {
    const { pipeline, checks, election, promoter } = this.#instance;
    const check = checks?.last;
    const followers = pipeline && this.#driver.followers;
    const ha = election?.status;
    return {
      phase: this.#phase,
      ...(pipeline && pipelineStatus(pipeline)),
      ...(ha && { ha: followers === undefined ? ha : { ...ha, passive_instances: followers } }),
      ...(check && { check }),
      destination_replaced_by: this.#instance.failoverMonitor.replacedBy,
      member_lists: this.#members.lists,
      tokens: this.#indexes.status,
      direction: this.#direction.status,
      failback: this.#failback.status,
      lease_grace: this.#isPromoted ? this.#grace.status : this.#direction.leaseGrace,
      old_source: this.#oldSource.status,
      rehearsal: this.#rehearsal,
      undo: this.#undo.status,
      // Once a promotion has opened the destination to clients, writes at the source are not lag.
      ...(promoter.isOpen && { lag: { entries: 0, bytes: 0, seconds: 0 } }),
    };
  }

  confirmFailover(): Promise<void> {
    return this.#failover.confirm();
  }

  collectMetrics(): void {
    const { pipeline } = this.#instance;
    if (pipeline !== undefined) exportCounters(this.#context.metrics, pipeline);
  }

  startPromotion(request: PromotionRequest): void {
    rejectReplicaOptions(request);
    const { pipeline, promoter } = this.#instance;
    const admission = this.#admit(request);
    if (admission === 'run') promoter.run(request, required(pipeline, 'a pipeline'));
    else if (admission === 'wait') promoter.enqueue(request);
    else throw admission;
  }

  /**
   * Called by the `promote` command before `run`. Promotes as soon as the source is open, or
   * without the source after a timeout.
   */
  promoteAtStart(request: PromotionRequest): void {
    rejectReplicaOptions(request);
    this.#instance.promoter.enqueueAsCommand(request);
  }

  async openForCommand(): Promise<void> {
    await this.#direction.resolve({
      mayDiscardData: false,
      wait: work => work(this.#context.signal),
    });
  }

  async run(): Promise<void> {
    const isService = !this.#instance.promoter.isPromoteCommand;
    using _direction = this.#direction;
    await using _oldSource = isService ? this.#oldSource.start() : undefined;
    await using _members = isService ? this.#members.start() : undefined;
    await using _reversal = isService ? this.#direction.watch(() => this.#isPromoted) : undefined;
    await using _rehearsal = this.#instance.rehearsal.start();
    await using _failover = isService ? this.#failover.start() : undefined;
    await using _indexes = isService ? this.#indexes.start() : undefined;
    await using _grace = isService ? this.#grace.start(() => this.#promotedFrom) : undefined;
    await using _compactor = isService ? this.#compactor.start() : undefined;
    await using _failoverMonitor = isService ? this.#monitorDestinationFailover() : undefined;
    await using _undo = isService ? await this.#undo.serve() : undefined;
    if (isService) await this.#failback.resume();
    await this.#loop.run();
  }

  #monitorDestinationFailover(): AsyncDisposable {
    return this.#instance.failoverMonitor.start((primaryEpoch, error) => {
      const { pipeline } = this.#instance;
      const acquired = pipeline?.destination.writer.checkpoint;
      if (
        pipeline?.isWriting &&
        !isOpened(acquired) &&
        (acquired?.primaryEpoch ?? 0) < primaryEpoch
      )
        pipeline.abandon(error);
    });
  }

  #admit(request: Parameters<typeof admit>[1]): ReturnType<typeof admit> {
    return admit(this.#loop.role, request, this.#admissionFacts);
  }

  get #admissionFacts(): AdmissionFacts {
    const { pipeline, election } = this.#instance;
    const isOpen = pipeline?.endSignal.aborted === false;
    return {
      pipeline: pipeline?.isWriting ? 'writing' : isOpen ? 'open' : 'none',
      ha: election?.status,
    };
  }

  /** The role, if this instance would run a failover but is not writing to the standby. */
  get #idleRole(): string | undefined {
    const { pipeline, election } = this.#instance;
    const { name } = this.#loop.role;
    const isElsewhere = election?.status?.role === 'passive';
    return pipeline?.isWriting || isElsewhere || this.#isPromoted ? undefined : name;
  }

  get #indexDuty(): IndexDuty | undefined {
    const { config, promotions } = this.#context;
    // Once a failback has made the old source a standby, the destination is a source.
    if (config.source === 'zookeeper' || this.#oldSource.status?.state === 'standby')
      return undefined;
    switch (promotions.current?.phase ?? this.#phase) {
      case 'replicating':
      case 'rehearsing':
        return 'prepare';
      case 'catching-up':
      case 'passive':
        return 'observe';
      case 'promoted':
        return 'finish';
      default:
        return undefined;
    }
  }

  get #rehearsal(): ModeStatus['rehearsal'] {
    const { rehearsal, rehearsalWork } = this.#instance;
    // The record precedes the role, while the standby is still being opened.
    if (rehearsal.current === undefined || this.#loop.role.name === 'replicating')
      return rehearsal.lastStatus;
    const { status } = rehearsalWork;
    return status && { ...status, undo_blocker: status.undo_blocker ?? this.#failover.undoBlocker };
  }

  get #phase(): Phase {
    return phaseOf(this.#loop.role, this.#instance.pipeline?.phase);
  }

  /** A passive instance learns of a promotion from the destination. */
  get #isPromoted(): boolean {
    const ha = this.#instance.election?.status;
    const isPromotedHere = this.#context.promotions.current?.phase === 'promoted';
    return isPromotedHere || (ha?.promoted === true && ha.role !== 'writer');
  }

  /** The source's ID, if this instance is passive and has found the destination promoted. */
  get #promotedFrom(): bigint | undefined {
    const ha = this.#instance.election?.status;
    return ha?.promoted && ha.role !== 'writer' ? this.haClusters?.source : undefined;
  }

  /**
   * Handles a step-down request from a passive instance. It is declined during a promotion, which
   * must finish on the instance that started it.
   */
  #stepDown(): StepDownAnswer {
    const { election, pipeline } = this.#instance;
    const isPromoting = this.#context.promotions.current?.phase !== undefined;
    if (isPromoting || election?.contender === undefined) return { stands_back: false };
    const contact = pipeline?.source.contact;
    return election.contender.stepDown(contact?.silentMs, contact?.heartbeatMs);
  }
}

function rejectReplicaOptions({ keepWatches }: PromotionRequest): void {
  if (keepWatches !== true) return;
  const text =
    '--keep-watches: not supported with --mode=mirror, where a promotion sends no snapshot to cancel watches';
  throw new SyncerError('CONFIG_INVALID', text);
}
