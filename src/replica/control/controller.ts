import { isDiskFull, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { Condition } from '../../base/util/condition.ts';
import { repeat, untilAborted } from '../../base/util/pause.ts';
import { required } from '../../base/util/required.ts';
import { SerialQueue } from '../../base/util/serial-queue.ts';
import { foundRehearsing } from '../../promotion/outcome.ts';
import type { PromotionRequest } from '../../promotion/types.ts';
import type { ModeContext } from '../../server/mode.ts';
import { SpaceWait } from '../../storage/data-dir/space-wait.ts';
import { runThenClose } from '../../storage/data-dir/storage.ts';
import { requireRoomForRecords } from '../../storage/data-dir/write-check.ts';
import {
  alreadyPromoted,
  directionChanged,
  diskFull,
  findRefusal,
  type OperatorRequest,
} from '../core/admission.ts';
import {
  type Command,
  commandsFor,
  type IdleRole,
  isIdle,
  isSteady,
  type LeadingRole,
  nextRole,
  type OperationName,
  type Outcome,
  type ProcessEvent,
  type Purpose,
  type Role,
  roleOf,
  type Slot,
  type State,
} from '../core/role.ts';
import type { Feed } from '../ha/feed.ts';
import type { DirectionStart, OpenSession, OperationHost } from '../operation/host.ts';
import { PromotableStandby } from '../promote/promotable-standby.ts';
import type { DirectionStore } from '../records/direction-store.ts';
import { readEndReason } from '../records/end-markers.ts';
import { InstanceList } from '../records/instance-list.ts';
import { urlsOf } from '../records/known-clusters.ts';
import { dropPromotion } from '../records/leader-record.ts';
import { erasePromotion } from '../rehearsal/ended-promotion.ts';
import { ReplicaSession } from '../session/session.ts';
import type { Enrolment } from '../adopt/enrolment.ts';
import type { InstanceSurvey } from '../switchover/plan.ts';
import type { SwitchoverSync } from '../switchover/sync.ts';
import { Direction } from './direction.ts';
import { refuseErasedPromotion } from './find-standby.ts';
import { GraceKeeper } from './grace-keeper.ts';
import type { SessionStart } from './instance.ts';
import { Operations } from './operations.ts';
import { abandoned, Promoter, type PromoterHost, promotionStage } from './promoter.ts';
import { RecordWatcher } from './record-watcher.ts';
import { RehearsalKeeper } from './rehearsal-keeper.ts';
import { unlessDiverged } from './unless-diverged.ts';
import type { WaitingPromotion } from './waiting-promotion.ts';
import { answerWithoutSession } from './without-session.ts';

/**
 * Promotions are admitted after this long even if the session has not connected. Connecting waits up
 * to 5 s for an unresponsive member in each cluster.
 */
const CONNECT_TIMEOUT_MS = 15_000;
const RESUME_RETRY_MS = 1_000;

export type Planner<Plan> = (instances: InstanceSurvey) => Promise<Plan>;

interface Running {
  readonly direction: Direction;
  readonly abort: AbortController;
  /** Never rejects. */
  readonly done: Promise<void>;
}

/**
 * Carries out the decisions of ../core/role.ts. It alone starts and stops directions and their
 * sessions, and admits the operator's requests.
 */
export class Controller implements OperationHost {
  readonly records: RecordWatcher;
  readonly operations: Operations;
  readonly rehearsals: RehearsalKeeper;
  readonly #promoterHost: PromoterHost = {
    isUndoing: () => this.store.record.undo?.pending !== undefined,
    failoverStatus: sinceMs =>
      this.direction?.opened || this.state.undo
        ? undefined
        : answerWithoutSession(this.direction, this.#context.errors.recent, sinceMs),
    onRehearsal: seconds => this.dispatch({ kind: 'rehearsal-opened', seconds }),
    onDiskError: () => this.records.notify({ kind: 'disk-error-in-promotion' }),
    requireRoom: () => requireRoomForRecords(this.#context.config.dataDir.path),
    refuseIfErased: () => refuseErasedPromotion(this.store.current),
    beginGrace: (...args) =>
      this.grace.begin(required(this.direction, 'the direction').context, ...args),
  };
  readonly grace = new GraceKeeper();
  readonly #context: ModeContext;
  readonly #instances: InstanceList;
  readonly #running = new Map<Slot, Running>();
  readonly #sessionOpened = new Condition();
  /** Aborted with the first error that ends the process. */
  readonly #failed = new AbortController();
  /** An operation that is being started. A stop waits for it, so that it can be halted. */
  readonly #starts = new SerialQueue();
  readonly #space = new SpaceWait();
  #lastStopped: Direction | undefined;
  #planning: OperationName | undefined;

  constructor(context: ModeContext) {
    const fail = (error: unknown): void => this.#failed.abort(error);
    this.#context = context;
    this.#instances = new InstanceList(context.config.dataDir);
    this.operations = new Operations(context, this, fail);
    this.records = new RecordWatcher(context, this.#instances, {
      operations: this.operations,
      isPlanningFailback: () => this.#planning === 'failback',
      dispatch: (event, start) => this.dispatch(event, start),
      isReady: () => this.#running.size > 0 && this.direction?.isReady === true,
      sessionPeers: () => urlsOf(this.direction?.opened?.session.cluster.real ?? [], 'peerUrls'),
      isPromoted: () => this.#isPromoted,
      isPromotionPending: () => this.direction?.isPromotionPending === true,
      isEnteringRehearsal: () => this.direction?.role === 'entering-rehearsal',
      fail,
    });
    this.rehearsals = new RehearsalKeeper(context, this, fail);
  }

  get store(): DirectionStore {
    return this.records.store;
  }

  get sync(): SwitchoverSync | undefined {
    return this.records.sync;
  }

  /** The direction to report: the oldest that is running, or else the last one that was. */
  get direction(): Direction | undefined {
    const running = this.#running.get('current') ?? this.#running.get('next');
    return running?.direction ?? this.#lastStopped;
  }

  get isReceiving(): boolean {
    return this.direction?.protection?.isReceiving === true;
  }

  get hasBase(): boolean {
    return this.direction?.protection?.hasBase === true;
  }

  get hasFirstBase(): boolean {
    return this.direction?.protection?.hasFirstBase === true;
  }

  get isPromoted(): boolean {
    return this.direction?.role === 'promoted';
  }

  get state(): State {
    const { config, promotions } = this.#context;
    const { direction } = this;
    const purposeIn = (slot: Slot): Purpose | undefined =>
      this.#running.get(slot)?.direction.purpose;
    return {
      ha: config.ha,
      afterPromote: config.afterPromote,
      phase: this.records.phase,
      directions: { current: purposeIn('current'), next: purposeIn('next') },
      isFirstDirection: this.#lastStopped === undefined,
      directionRole: direction?.role ?? 'starting',
      session: direction?.sessionState ?? 'none',
      otherActive: direction?.ha?.otherActive,
      promotion: promotionStage(promotions),
      planning: this.#planning,
      switchover: this.records.switchoverState,
      failback: this.operations.failbackState,
      undo: this.rehearsals.state,
    };
  }

  /** Runs until the process is asked to stop, or fails. */
  async run(): Promise<void> {
    const failed = this.#failed.signal;
    try {
      await this.records.start();
      const signal = AbortSignal.any([this.#context.signal, failed]);
      this.rehearsals.start(signal);
      await untilAborted(signal);
    } finally {
      await this.records.beginStop();
      await this.#starts.idle();
      await this.#context.operations.stop();
      await this.records.stop();
      await this.dispatch({ kind: 'stopping' });
      this.grace.stop();
    }
    failed.throwIfAborted();
  }

  get otherInstances(): number {
    return this.#instances.urls.length;
  }

  /** Returns why the current role does not allow the request, if it does not. */
  refusalOf(request: OperatorRequest, state = this.state): SyncerError | undefined {
    return findRefusal(state, request);
  }

  /** Throws if the current role does not allow the request. */
  admit(request: OperatorRequest, state = this.state): void {
    const refusal = this.refusalOf(request, state);
    if (refusal !== undefined) throw refusal;
  }

  /** Admits the dry run of an operation, and returns its plan. */
  async check<Plan>(request: OperationName, plan: Planner<Plan>): Promise<Plan> {
    this.admit(request);
    return await this.#plan(request, plan);
  }

  /** Admits an operation, and keeps all others out until it has started. */
  async begin<Plan>(
    request: OperationName | 'fail-over',
    plan: Planner<Plan>,
    start: (plan: Plan) => Promise<void>,
  ): Promise<void> {
    this.admit(request);
    this.#planning = request === 'fail-over' ? 'undo' : request;
    try {
      const planned = await this.#plan(request, plan);
      this.#admitAgain(request);
      await this.#starts.run(() => start(planned));
    } finally {
      this.#planning = undefined;
    }
  }

  startPromotion(request: PromotionRequest): void {
    this.admit(request.rehearsal ? 'rehearse' : request.acceptLoss ? 'fail-over' : 'promote');
    const { direction } = this;
    // Without a session, the request waits in the queue, where the next one finds it.
    const promotable = direction?.isConnected ? direction.opened?.promotable : undefined;
    this.#promoter.start(request, promotable);
    void this.records.reviewRollback();
  }

  /** Admits a failover that has to wait for an undo. */
  enqueuePromotion(request: PromotionRequest): WaitingPromotion {
    this.admit('fail-over');
    return this.#promoter.enqueue(request);
  }

  /** Returns why another instance cannot get a virtual member now. */
  enrol(request: Enrolment): string | undefined {
    const ha = isSteady(this.state) ? this.direction?.ha : undefined;
    return ha === undefined ? 'an operation is in progress' : ha.enrol(request);
  }

  async dispatch(event: ProcessEvent, start: DirectionStart = {}): Promise<void> {
    for (const command of commandsFor(this.state, event)) await this.#execute(command, start);
  }

  sessionIn(slot: Slot): OpenSession | undefined {
    return this.#running.get(slot)?.direction.opened;
  }

  async waitForSession(slot: Slot, signal: AbortSignal): Promise<OpenSession> {
    for (;;) {
      const opened = this.sessionIn(slot);
      if (opened !== undefined) return opened;
      await this.#sessionOpened.next(signal);
    }
  }

  async stopped(slot: Slot): Promise<void> {
    await this.#running.get(slot)?.done;
  }

  /** Returns undefined unless this instance is active, and has its learner at that source. */
  feedOf(sourceId: bigint): Feed | undefined {
    return [...this.#running.values()]
      .map(({ direction }) => (direction.protection ?? direction.ha)?.feedOf(sourceId))
      .find(Boolean);
  }

  get #promoter(): Promoter {
    return this.direction?.promoter ?? new Promoter(this.#context, this.#promoterHost);
  }

  /** The record may name a new direction a moment before the promoted one has stopped. */
  get #isPromoted(): boolean {
    const dataDir = this.#running.get('current')?.direction.context.config.dataDir;
    return (
      dataDir?.path === this.store.current.config.dataDir.path && roleOf(this.state) === 'promoted'
    );
  }

  async #plan<Plan>(request: OperationName | 'fail-over', plan: Planner<Plan>): Promise<Plan> {
    const instances = await this.records.survey();
    this.#admitAgain(request);
    const { count } = this.store.record;
    // A stop or a new direction makes the plan void, and may also be why it has failed.
    return await plan(instances).finally(() => {
      if (this.#context.signal.aborted)
        this.admit(request, { ...this.state, planning: undefined, phase: 'stopping' });
      if (this.store.record.count !== count) throw directionChanged(request);
    });
  }

  /** The role may have changed while the request was waiting for the network. */
  #admitAgain(request: OperatorRequest): void {
    this.admit(request, { ...this.state, planning: undefined });
  }

  async #execute(command: Command, start: DirectionStart): Promise<unknown> {
    const { promotions } = this.#context;
    switch (command.kind) {
      case 'start':
        this.grace.resumeAfterFailback(this.store);
        return this.#start(command.slot, command.purpose, start);
      case 'stop':
        return await Promise.all(command.slots.map(slot => this.#stop(slot)));
      case 'make-next-current':
        this.#running.set('current', required(this.#running.get('next'), 'the next direction'));
        return this.#running.delete('next');
      case 'delete-other-directions':
        return await this.store.deleteOtherDirections();
      case 'cancel-promotion':
        return promotions.current?.cancel();
      case 'forget-promotion':
        return promotions.clear();
      case 'refuse-for-rehearsal':
        return this.#promoter.refuseWaiting(foundRehearsing);
      case 'drop-promotion':
        return await this.#dropPromotion();
      case 'erase-promotion':
        this.grace.stop();
        return await erasePromotion(this.store.current.config.dataDir);
      case 'record-rehearsal':
        return await this.rehearsals.recordRehearsal(command.seconds);
      case 'record-takeover':
        return await this.rehearsals.recordTakeover();
      case 'record-promotion':
        return await this.rehearsals.recordPromotion();
      case 'resume-switchover':
        return await this.operations.resumeSwitchover();
      case 'halt-switchover':
        return await this.operations.haltSwitchover(command.reason);
      case 'resume-failback':
        this.operations.runFailback();
        return await this.grace.resume(this.store.current, this.#context.signal);
      case 'run-undo':
        // A replica would forward the keepalives to its source.
        this.grace.stop();
        return this.operations.runUndo();
      case 'release-promotion':
        return this.#releasePromotion();
    }
  }

  async #dropPromotion(): Promise<void> {
    const { context, promoter } = required(this.direction, 'the direction');
    const { config, errors, promotions } = context;
    const request = promotions.current?.request;
    await dropPromotion(config.dataDir.standby);
    const error = abandoned();
    errors.report(error);
    if (request !== undefined) promoter.onAbandoned(request, error);
  }

  /** Runs or refuses the failover that was waiting for an undo. */
  #releasePromotion(): void {
    const { direction } = this;
    const { step, error } = this.operations.undoStatus ?? {};
    const promotable = direction?.isConnected ? direction.opened?.promotable : undefined;
    if (step === 'completed') {
      if (promotable !== undefined) this.#promoter.onSession(promotable);
      return;
    }
    const text = error?.message ?? 'the undo was interrupted: repeat the command';
    const isPromoted = step === 'rolled-back' && this.state.undo === undefined;
    this.#promoter.refuseWaiting(() =>
      isPromoted ? alreadyPromoted() : new SyncerError('PROMOTE_INCONSISTENT', text),
    );
  }

  #start(slot: Slot, purpose: Purpose, start: DirectionStart): void {
    if (this.#running.has(slot))
      throw new SyncerError('INTERNAL', `the ${slot} direction is running already`);
    const abort = new AbortController();
    const config = start.config ?? this.store.current.config;
    const context = { ...this.#context, config, signal: abort.signal };
    const state = (): State => this.state;
    const direction = new Direction(context, {
      purpose,
      start,
      instances: this.#instances,
      records: this.records,
      promoterHost: this.#promoterHost,
      state,
      dispatch: event => this.dispatch(event),
    });
    const done = this.#runDirection(direction).catch((error: unknown) => {
      if (error !== abort.signal.reason) this.#failed.abort(error);
    });
    this.#running.set(slot, { direction, abort, done });
  }

  /** Never rejects. */
  async #stop(slot: Slot): Promise<void> {
    const running = this.#running.get(slot);
    if (running === undefined) return;
    running.abort.abort();
    await running.done;
    if (this.#running.get(slot) === running) this.#running.delete(slot);
    this.#lastStopped = running.direction;
  }

  async #runDirection(direction: Direction): Promise<void> {
    const { logger, signal } = direction.context;
    try {
      await runThenClose(
        () => this.#runRoles(direction),
        () => direction.close(),
        logger,
      );
    } catch (error) {
      if (direction.role !== 'paused') throw error;
      return await this.#waitForSpace(direction, toSyncerError(error));
    }
    if (signal.aborted || direction.purpose === 'idle' || direction.role !== 'promoted') return;
    direction.promoter.refuseWaiting(alreadyPromoted);
    await this.grace.resume(direction.context, signal);
    logger.warn(
      'the standby has already been promoted, so there is nothing to replicate; idling until stopped',
    );
  }

  /** Performs the `paused` role, until a new direction replaces this one. */
  async #waitForSpace({ context, promoter }: Direction, cause: SyncerError): Promise<void> {
    const { errors, logger, signal } = context;
    errors.report(cause);
    logger.warn('the disk is full: replication resumes once it has space');
    promoter.refuseWaiting(diskFull);
    await this.#space.wait(this.#context.config.dataDir.path, signal);
    // The event is ignored while an operation is in progress.
    await repeat(async () => this.records.notify({ kind: 'space-freed' }), RESUME_RETRY_MS, signal);
  }

  /** Performs one role after another. Returns once the direction is idle or stopped. */
  async #runRoles(direction: Direction): Promise<void> {
    const { config, signal } = direction.context;
    while (!signal.aborted) {
      const { role } = direction;
      if (isIdle(role) || role === 'halted') return;
      let outcome: Outcome;
      try {
        outcome = await this.#perform(direction, role);
      } catch (error) {
        if (error === signal.reason) return;
        outcome = { kind: isDiskFull(toSyncerError(error)) ? 'disk-full' : 'failed', error };
        if (toSyncerError(error).code === 'STANDBY_REMOVED') {
          const endReason = await readEndReason(config.dataDir);
          outcome = { kind: 'removed', endReason, isStopping: signal.aborted, error };
        }
      }
      const next = this.#changeRole(direction, outcome);
      if ((next === 'halted' || next === 'paused') && 'error' in outcome) throw outcome.error;
    }
  }

  async #perform(direction: Direction, role: Exclude<Role, IdleRole | 'halted'>): Promise<Outcome> {
    if (role === 'starting') return await direction.open();
    if (role === 'adopting') return await direction.adopt();
    if (role === 'rehearsing') return await direction.rehearse();
    const { instance, context } = direction;
    // If the source's history diverges, the standby needs no marker: nothing more is sent to it.
    return await unlessDiverged(this.state, context.config.dataDir, () =>
      role === 'joining' || role === 'passive'
        ? instance.wait()
        : instance.lead(role, start => this.#runSession(direction, role, start)),
    );
  }

  #changeRole(direction: Direction, outcome: Outcome): Role {
    const role = nextRole(this.state, direction.role, outcome);
    this.#context.logger.debug(
      { from: direction.role, to: role, reason: outcome.kind },
      'role changed',
    );
    direction.role = role;
    if (role === 'joining' || role === 'passive' || isIdle(role)) direction.opened = undefined;
    return role;
  }

  /** Returns when the role has ended, or a membership change needs a new session. */
  async #runSession(direction: Direction, role: LeadingRole, start: SessionStart): Promise<void> {
    const { context, promoter, purpose } = direction;
    const { promotions } = context;
    const session = await ReplicaSession.open(context, direction.sessionOptions(role, start));
    const promotable = new PromotableStandby(context, session);
    direction.opened = { session, promotable };
    this.#sessionOpened.notify();
    // A promotion that started before the session connected would mistake a live source for a dead
    // one.
    const admitPromotions = (): void => {
      if (start.signal.aborted || direction.isConnected) return;
      direction.isConnected = true;
      // A switchover finishes its own promotion.
      if (purpose !== 'promote-only') promoter.onSession(promotable);
    };
    const timer = setTimeout(admitPromotions, session.hasEndedReplication ? 0 : CONNECT_TIMEOUT_MS);
    try {
      await session.run(() => {
        if (role === 'claiming') this.#changeRole(direction, { kind: 'claimed' });
        admitPromotions();
      });
    } catch (error) {
      if (error !== start.signal.reason) throw error;
    } finally {
      clearTimeout(timer);
      direction.isConnected = false;
      // A deposed instance cannot complete its promotion, and must not wait for it to time out.
      if (start.ha !== undefined && promotionStage(promotions) !== 'waiting')
        promotions.current?.cancel();
      await promotions.idle();
    }
  }
}
