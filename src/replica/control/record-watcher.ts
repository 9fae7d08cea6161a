import { existsSync } from 'node:fs';
import { dirname } from 'node:path';
import type { Member } from '../../base/model/changes.ts';
import { makeDirectory } from '../../base/util/files.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { repeat } from '../../base/util/pause.ts';
import { SerialQueue } from '../../base/util/serial-queue.ts';
import { switchoverAdvertiseUrls } from '../../config/own-urls.ts';
import type { MemberLists } from '../../status/member-list.ts';
import type { ModeContext } from '../../server/mode.ts';
import type { ProcessEvent, State, SwitchoverState } from '../core/role.ts';
import { ClusterObserver, type ObserverHost } from '../observe/cluster-observer.ts';
import type { OperationHost } from '../operation/host.ts';
import { virtualFlagPrefix } from '../records/direction.ts';
import { DirectionStore } from '../records/direction-store.ts';
import { countAbove, isDisputed, type Ruling, resolveDispute } from '../records/dispute.ts';
import { isMarkedPromoted, markStandbyPromoted } from '../records/end-markers.ts';
import type { InstanceList } from '../records/instance-list.ts';
import { lastTermIn, readRecordedClusters } from '../records/leader-record.ts';
import { type InstanceState, isSuperseded } from '../records/precedence.ts';
import {
  cutOf,
  isSamePlan,
  NO_SWITCHOVER,
  type SwitchoverPlan,
  type SwitchoverRecord,
} from '../records/switchover-record.ts';
import { compareUndo, type UndoRecord } from '../records/undo-record.ts';
import { findDroppedUndo, UndoRetention } from '../rehearsal/undo-retention.ts';
import { withExtraAccess } from '../switchover/credentials.ts';
import { isStandbyPromoted } from '../switchover/later-decisions.ts';
import type { InstanceSurvey } from '../switchover/plan.ts';
import { SwitchoverSync, type SyncHost } from '../switchover/sync.ts';
import { findReversal } from './find-reversal.ts';
import type { Operations } from './operations.ts';
import { isFailoverRequested } from './promoter.ts';

/** How often an unfinished rollback checks whether the standby has been promoted. */
const REVIEW_MS = 100;
/** How long to wait for the member lists. A new instance needs them to learn the direction. */
const OBSERVE_MS = 500;
const FIRST_OBSERVE_MS = 3_000;
const NEW_DIRECTION: ProcessEvent = {
  kind: 'record-replaced',
  isNewDirection: true,
  wasRunning: false,
};

interface WatcherHost extends Pick<OperationHost, 'dispatch'>, Pick<ObserverHost, 'sessionPeers'> {
  readonly operations: Operations;
  readonly isReady: () => boolean;
  readonly isPromoted: () => boolean;
  readonly isPromotionPending: () => boolean;
  readonly isEnteringRehearsal: () => boolean;
  readonly isPlanningFailback: () => boolean;
  readonly fail: (error: unknown) => void;
}

/**
 * Loads the switchover record, and reports what outdates it: another instance's newer record, or a
 * promotion that has overtaken its rollback.
 */
export class RecordWatcher {
  readonly store: DirectionStore;
  /** undefined without --ha. */
  readonly sync: SwitchoverSync | undefined;
  readonly #context: ModeContext;
  readonly #host: WatcherHost;
  readonly #clusters: ClusterObserver;
  /** Serializes the start with the later changes. */
  readonly #changes = new SerialQueue();
  readonly #stopped = new AbortController();
  readonly #retention = new UndoRetention();
  #phase: State['phase'] = 'starting';
  #isLoaded = false;
  #ignoredCount: number | undefined;
  #rollback: SwitchoverState['rollback'] = 'unreviewed';

  constructor(context: ModeContext, instances: InstanceList, host: WatcherHost) {
    const store = new DirectionStore(context, () => this.#clusters.known);
    this.store = store;
    this.#context = context;
    this.#host = host;
    this.#clusters = new ClusterObserver(context, () => store.record, {
      sessionPeers: host.sessionPeers,
      onDetached: () => {
        if (host.isPromotionPending()) this.notify({ kind: 'detached-in-promotion' });
        else if (context.config.managesStandby) this.notify({ kind: 'standby-detached' });
      },
    });
    const syncHost: SyncHost = {
      clusters: this.#clusters,
      state: () => this.#instanceState,
      isFailingBack: () => store.record.failback !== undefined,
      isPlanningFailback: host.isPlanningFailback,
      isReady: host.isReady,
      // An instance that has only been told of a promotion does not pass it on. An outdated one would
      // otherwise return to each instance after its `reset`.
      isPromoted: () => host.isPromoted() && existsSync(store.current.config.dataDir.standby),
      isEnteringRehearsal: host.isEnteringRehearsal,
      onPromoted: count => this.#enqueue(() => this.#acceptPromotion(count)),
      virtualUrls: () => switchoverAdvertiseUrls(store.current.config),
      leaderRecord: async () =>
        host.operations.switchover.running && (await store.nextLeaderRecord?.read()),
      onRecord: (record, leaderRecord) => this.#receive(record, leaderRecord),
      onAbandoned: () => void this.#enqueue(() => host.dispatch({ kind: 'switchover-abandoned' })),
    };
    this.sync = context.config.ha ? new SwitchoverSync(context, instances, syncHost) : undefined;
  }

  get phase(): State['phase'] {
    return this.#phase;
  }

  get switchoverState(): SwitchoverState | undefined {
    const { record, isRunning } = this.#instanceState;
    const step =
      this.#host.operations.switchover.running?.runner.step ?? record.pending?.progress.step;
    return (
      step && { step, isRunning, hasCut: cutOf(record) !== undefined, rollback: this.#rollback }
    );
  }

  async start(): Promise<void> {
    await this.store.load();
    await this.#clusters.start();
    this.#isLoaded = true;
    const { source, standby } = this.#clusters.known;
    // An unfinished switchover has its own member lists, and clients may be waiting for it.
    if (this.store.record.pending === undefined)
      await this.#clusters.refresh(
        this.sync && !(source && standby) ? FIRST_OBSERVE_MS : OBSERVE_MS,
      );
    await this.sync?.start();
    await this.reviewRollback();
    await this.#changes.run(async () => {
      this.#phase = 'running';
      await this.#host.dispatch({ kind: 'started' });
    });
    void repeat(() => this.reviewRollback(), REVIEW_MS, this.#stopped.signal);
  }

  /** Dispatches an event once the changes before it have been carried out. */
  notify(event: ProcessEvent): void {
    void this.#enqueue(() => this.#host.dispatch(event));
  }

  /** Takes no more records from other instances. A rollback is reviewed for as long as it may run. */
  async beginStop(): Promise<void> {
    this.#phase = 'stopping';
    await this.#changes.idle();
  }

  async stop(): Promise<void> {
    this.#stopped.abort();
    await this.sync?.stop();
    await this.#clusters.stop();
  }

  get memberLists(): MemberLists {
    return this.#clusters.lists;
  }

  /** Returns the member list of each source member that responds. Never rejects. */
  listSource(): Promise<readonly (readonly Member[])[]> {
    return this.#clusters.listNow('source', OBSERVE_MS);
  }

  /** See `ClusterObserver.locateStandby`. */
  locateStandby(): Promise<void> {
    return this.#clusters.locateStandby();
  }

  /**
   * Records the reversed direction if the data directory is new and the clusters prove it. That stops
   * the calling direction, so this then rejects with the reason of its `signal`.
   */
  async recoverDirection(signal: AbortSignal): Promise<void> {
    const { store } = this;
    const { config, logger } = this.#context;
    if (store.record !== NO_SWITCHOVER || (await config.dataDir.clusterId()) !== undefined) return;
    const count = await store.countToRecover();
    if (count === undefined) return;
    const found = await orAborted(findReversal(store.current, signal), signal);
    if (found === undefined) return;
    const comparing = withExtraAccess(store.current, found, store.after(found).config, signal);
    const plan = await orAborted(comparing, signal);
    const reversal = this.#enqueue(async () => {
      if (store.record !== NO_SWITCHOVER || this.#phase === 'stopping') return;
      await store.write({ count, last: plan });
      logger.info(
        { extra_access: plan.extraAccess },
        'the clusters have changed roles: continuing in the reversed direction',
      );
      await this.#host.dispatch(NEW_DIRECTION);
    });
    await orAborted(reversal, signal);
  }

  /** Brings everything up to date for a new plan, and asks the instances for their part in it. */
  async survey(): Promise<InstanceSurvey> {
    await this.#clusters.refresh(OBSERVE_MS);
    const survey = (await this.sync?.survey()) ?? {
      virtualUrls: [switchoverAdvertiseUrls(this.store.current.config)],
      problems: [],
    };
    await this.reviewRollback();
    return { ...survey, flagPrefix: virtualFlagPrefix(this.store.record) };
  }

  /**
   * Stores a change of the rehearsal or undo, and resolves once the other instances have it.
   *
   * @param change returns undefined to leave the record as it is
   */
  readonly changeUndo = async (
    change: (record?: UndoRecord) => Promise<UndoRecord | undefined> | UndoRecord | undefined,
  ): Promise<void> => {
    const { store } = this;
    await this.#changes.run(async () => {
      const before = store.record.undo;
      const undo = await change(before);
      if (undo === undefined) return;
      await store.write({ ...store.record, undo });
      // Not awaited, because it may stop the session whose promotion is the caller.
      void this.#enqueue(() => this.#followUndo(before));
    });
    await this.sync?.share();
  };

  /** Resolves once every change so far has taken effect. */
  async settled(): Promise<void> {
    await this.#changes.idle();
  }

  /** Updates `SwitchoverState.rollback`. Never rejects. */
  async reviewRollback(): Promise<void> {
    const { promotions } = this.#context;
    const plan = this.#planToRollBack;
    if (plan === undefined) {
      this.#rollback = 'unreviewed';
      return;
    }
    try {
      const isPromoted =
        isFailoverRequested(promotions) ||
        (await isStandbyPromoted(this.store.current, plan, this.#stopped.signal));
      await this.#enqueue(async () => {
        if (!isSamePlan(plan, this.#planToRollBack)) return;
        this.#rollback = isPromoted || isFailoverRequested(promotions) ? 'suspended' : 'allowed';
        await this.#host.dispatch({ kind: 'rollback-reviewed' });
      });
    } catch (error) {
      if (error !== this.#stopped.signal.reason) this.#host.fail(error);
    }
  }

  /** The switchover that this process is rolling back, or would if it resumed it. */
  get #planToRollBack(): SwitchoverPlan | undefined {
    const { record } = this.store;
    const step = this.#host.operations.switchover.running?.runner.step ?? 'rolling-back';
    return step === 'rolling-back' && !cutOf(record) ? record.pending?.plan : undefined;
  }

  get #instanceState(): InstanceState {
    return {
      record: this.store.record,
      isRunning: this.#host.operations.switchover.running !== undefined,
    };
  }

  /** Never rejects. */
  async #enqueue(change: () => Promise<void>): Promise<void> {
    await this.#changes.run(change).catch(this.#host.fail);
  }

  /** Never rejects. Instances repeat their records, so one that is ignored here arrives again. */
  async #receive(record: SwitchoverRecord, leaderRecord: string | undefined): Promise<void> {
    const dropped = findDroppedUndo(this.store.record, record);
    if (dropped && (await this.#retention.mustKeep(this.store.current, dropped))) return;
    const own = this.store.record;
    // Outside the queue, so that a cluster that is down does not delay other changes.
    const ruling = isDisputed(own, record) ? await this.#askClusters(own, record) : 'compare';
    await this.#enqueue(async () => {
      if (!isDisputed(this.store.record, record)) return await this.#accept(record, leaderRecord);
      if (this.store.record !== own) return;
      if (ruling === 'compare') await this.#accept(record, leaderRecord);
      else if (ruling === 'outrank') await this.#outrank(record);
      else this.#warnOfIgnored(record);
    });
  }

  async #askClusters(own: SwitchoverRecord, by: SwitchoverRecord): Promise<Ruling> {
    const [source, standby] = await Promise.all([
      this.#clusters.listNow('source', OBSERVE_MS),
      this.#clusters.listNow('standby', OBSERVE_MS),
    ]);
    return resolveDispute(own, by, { source, standby });
  }

  #warnOfIgnored({ count }: SwitchoverRecord): void {
    if (!this.#isLoaded || count === this.#ignoredCount) return;
    this.#ignoredCount = count;
    this.#context.logger.warn(
      { count },
      "ignoring another instance's switchover record, which the clusters do not confirm: if the instances still disagree once both clusters respond, empty the other's data directory",
    );
  }

  /** Raises the count above that of a stale record, so that its instance takes this one's. */
  async #outrank(stale: SwitchoverRecord): Promise<void> {
    const { pending, failback, undo } = this.store.record;
    const isBusy =
      this.#instanceState.isRunning || (pending ?? failback ?? undo?.promotion) !== undefined;
    if (isBusy || !this.#isLoaded || this.#phase === 'stopping') return;
    const count = countAbove(this.store.record, stale);
    await this.#host.dispatch({ kind: 'renumbering' });
    await this.store.renumber(count);
    this.#context.logger.info(
      { count },
      "another instance's switchover record is outdated: keeping the current direction",
    );
    await this.#host.dispatch(NEW_DIRECTION);
  }

  /** Stores another instance's records if they are newer. */
  async #accept(record: SwitchoverRecord, leaderRecord: string | undefined): Promise<void> {
    if (!this.#isLoaded || this.#phase === 'stopping') return;
    if (this.store.record.failback !== undefined) return;
    if (isSuperseded(this.#instanceState, record)) await this.#replace(record);
    const file = this.store.nextLeaderRecord;
    if (leaderRecord === undefined || file === undefined || this.#instanceState.isRunning) return;
    if (!isSamePlan(record.pending?.plan, this.store.record.pending?.plan)) return;
    // The sender may have missed a claim, which only the record with its entries can continue.
    if (lastTermIn(leaderRecord) < lastTermIn(await file.read())) return;
    await makeDirectory(dirname(file.path));
    await file.writeIfChanged(leaderRecord);
  }

  /** An instance that has never followed cannot tell a promoted standby from a misconfigured one. */
  async #acceptPromotion(count: number): Promise<void> {
    if (!this.#isLoaded || count !== this.store.record.count) return;
    const { dataDir } = this.store.current.config;
    if ((await isMarkedPromoted(dataDir)) || (await readRecordedClusters(dataDir.standby))) return;
    await makeDirectory(dataDir.path);
    await markStandbyPromoted(dataDir);
  }

  async #replace(record: SwitchoverRecord): Promise<void> {
    const { operations, dispatch } = this.#host;
    const switchover = operations.switchover.running;
    const previous = this.store.record;
    await operations.haltSwitchover('another instance has ended the switchover');
    if (switchover?.outcome !== undefined) return;
    await operations.undo.halt();
    // Its last step may have made this instance's record the newer one.
    if (record.count === previous.count && compareUndo(record.undo, this.store.record.undo) < 0)
      return await this.#followUndo(previous.undo);
    const undone = record.undo?.undone ?? 0;
    if (record.count === previous.count && undone > (previous.undo?.undone ?? 0))
      await dispatch({ kind: 'undone-elsewhere' });
    await this.store.write(record);
    const { count, last, pending } = record;
    this.#context.logger.info(
      { count, step: pending?.progress.step },
      "took another instance's switchover record",
    );
    const isCompleted = count === previous.count + 1 && isSamePlan(last, previous.pending?.plan);
    await dispatch(
      {
        kind: 'record-replaced',
        isNewDirection: count !== previous.count,
        wasRunning: switchover !== undefined,
      },
      { logStart: isCompleted ? cutOf(previous)?.standby : undefined },
    );
    await this.#followUndo(previous.undo);
  }

  async #followUndo(before: UndoRecord | undefined): Promise<void> {
    const isNewOwner = before?.owner.url !== this.store.record.undo?.owner.url;
    await this.#host.dispatch({ kind: 'undo-changed', isNewOwner });
    await this.#host.dispatch({ kind: 'undo-recorded' });
  }
}
