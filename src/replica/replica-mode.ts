import type { Config } from '../config/options.ts';
import type { PromotionRequest } from '../promotion/types.ts';
import type { FailoverStatus } from '../status/failover-status.ts';
import { OldSourceMonitor } from '../old-source/monitor.ts';
import { checkResultRoute } from '../server/http/check-result-route.ts';
import type { Route } from '../server/http/routes.ts';
import type { Mode, ModeContext } from '../server/mode.ts';
import type { Offers } from '../server/operations/api.ts';
import type { ClusterIds } from '../server/same-clusters.ts';
import type { ModeStatus } from '../server/status/build-status.ts';
import { NO_TRAFFIC, type Traffic } from '../server/status/history.ts';
import { withOverwriteAdvice } from './control/advise-overwrite.ts';
import { Controller } from './control/controller.ts';
import { FailbackRequests } from './control/failback-requests.ts';
import { FailoverReadiness } from './control/failover-readiness.ts';
import { findOldSource } from './control/find-old-source.ts';
import { PromotionReview } from './control/promotion-review.ts';
import { SwitchoverRequests } from './control/switchover-requests.ts';
import { UndoReadiness } from './control/undo-readiness.ts';
import { UndoRequests } from './control/undo-requests.ts';
import { type ProcessRole, roleOf } from './core/role.ts';
import { FencedSourceProbe } from './failback/fenced-source-probe.ts';
import { feedRoute } from './ha/feed.ts';
import { LeaderProbe } from './observe/leader-probe.ts';
import { openStandbyClient } from './observe/standby-client.ts';
import { withStoredDirection } from './records/direction.ts';
import { readKnownPromotion } from './records/known-promotion.ts';
import { baseRoute } from './rehearsal/base-route.ts';
import type { ReplicaSession } from './session/session.ts';
import { exportCounters } from './session/status.ts';
import { enrolmentRoute } from './adopt/enrolment.ts';

const WITHOUT_SOURCE: readonly ProcessRole[] = ['starting', 'joining', 'offline', 'passive'];
const STANDBY_ON_ITS_OWN: readonly ProcessRole[] = ['rehearsing', 'promoted'];

/**
 * Implements --mode=replica: etcd-syncer is the raft leader of a dedicated standby and replicates the
 * source's log to its members, so both clusters have the same revisions. README.md is the guide.
 */
export class ReplicaMode implements Mode {
  readonly routes: readonly Route[];
  readonly operations: Offers;
  readonly openDestination = openStandbyClient;
  readonly readPromotion = readKnownPromotion;
  readonly #context: ModeContext;
  readonly #controller: Controller;
  readonly #switchovers: SwitchoverRequests;
  readonly #undos: UndoRequests;
  readonly #undoReadiness: UndoReadiness;
  readonly #failover: FailoverReadiness;
  readonly #oldSource: OldSourceMonitor;
  readonly #review: PromotionReview;
  readonly #leader: LeaderProbe;
  readonly #fence = new FencedSourceProbe(() =>
    this.#lacksSource ? this.#controller.store.current : undefined,
  );

  constructor(context: ModeContext) {
    const controller = new Controller(context);
    const { sync } = controller;
    this.#context = context;
    this.#controller = controller;
    this.#switchovers = new SwitchoverRequests(context, controller);
    this.#undos = new UndoRequests(context, controller);
    this.#undoReadiness = new UndoReadiness(controller);
    this.#failover = new FailoverReadiness(context, controller, this.#undos, this.#undoReadiness);
    this.#oldSource = new OldSourceMonitor(
      () => controller.store.current,
      () => findOldSource(controller),
    );
    this.#review = new PromotionReview(controller);
    this.#leader = new LeaderProbe(() =>
      STANDBY_ON_ITS_OWN.includes(roleOf(controller.state)) ? controller.store.current : undefined,
    );
    this.operations = {
      undo: this.#undos,
      failback: new FailbackRequests(context, controller),
      switchover: this.#switchovers,
      resync:
        'resync needs --mode=mirror: with --mode=replica, `adopt --overwrite` starts again after the primary was restored or rebuilt',
    };
    this.routes = [
      checkResultRoute(() =>
        this.#session?.hasEndedReplication ? undefined : this.#session?.readiness,
      ),
      ...(sync === undefined
        ? []
        : [
            sync.route,
            feedRoute(id => controller.feedOf(id)),
            baseRoute(id => controller.direction?.protection?.baseOf(id)),
            enrolmentRoute(request => controller.enrol(request)),
          ]),
    ];
    context.metrics.set('etcd_syncer_check_interval_seconds', context.config.checkInterval);
  }

  get isReady(): boolean {
    const { direction, rehearsals } = this.#controller;
    return direction?.isReady === true && rehearsals.state === undefined;
  }

  get failover(): FailoverStatus {
    return this.#failover.status;
  }

  get reversals(): number {
    return this.#controller.store.record.count;
  }

  get traffic(): Traffic {
    return this.#session?.monitor.traffic ?? NO_TRAFFIC;
  }

  get haClusters(): ClusterIds | undefined {
    const { protection, ha } = this.#controller.direction ?? {};
    return (protection ?? ha)?.clusters;
  }

  status(): ModeStatus {
    const { direction, rehearsals, operations, records } = this.#controller;
    const status = direction?.status() ?? { phase: 'starting' };
    const { state, status: rehearsal } = rehearsals;
    const isOpen = state?.kind === 'rehearsal' && state.step === undefined;
    const lacks_base = direction?.protection?.hasBase === false || undefined;
    const { source, destination } = records.memberLists;
    return {
      ...status,
      // The session of a rehearsal's failover takes a moment to stop.
      ...(isOpen && direction?.protection === undefined && { phase: 'rehearsing' }),
      rehearsal: rehearsal && {
        ...rehearsal,
        leases: direction?.protection?.leases,
        lacks_base,
        undo_blocker: this.#undoReadiness.blocker,
        failover_warning: this.#undoReadiness.failoverWarning,
      },
      member_lists: { source, destination: { ...destination, leader: this.#leader.leader } },
      lease_grace: this.#controller.grace.remaining,
      undo: operations.undoStatus,
      switchover: this.#switchovers.status,
      failback: this.#switchovers.status.failback,
      old_source: this.#oldSource.status,
      source_fenced_at: this.#fence.peerUrls,
      outdated: rehearsals.outdated ?? this.#review.outdated,
      ...(rehearsals.outdated !== undefined && {
        phase: 'stopped',
        rehearsal: undefined,
        undo: undefined,
      }),
    };
  }

  currentConfig(): Promise<Config> {
    return withStoredDirection(this.#context.config);
  }

  confirmFailover(): Promise<void> {
    return this.#failover.confirm();
  }

  collectMetrics(): void {
    if (this.#session !== undefined) exportCounters(this.#context.metrics, this.#session);
  }

  startPromotion(request: PromotionRequest): void {
    const isFailover = request.acceptLoss && !request.rehearsal;
    if (isFailover && this.#controller.state.undo) this.#undos.failOver(request);
    else this.#controller.startPromotion(request);
  }

  async run(): Promise<void> {
    await using _oldSource = this.#oldSource.start();
    await using _leader = this.#leader.start();
    await using _fence = this.#fence.start();
    await using _undo = this.#undoReadiness.start();
    await using _failover = this.#failover.start();
    await using _review = this.#review.start();
    await this.#controller.run().catch(async (error: unknown) => {
      throw await withOverwriteAdvice(this.#controller.store.current, error);
    });
  }

  /** True while no instance is known to receive from the source, and no operation explains that. */
  get #lacksSource(): boolean {
    const { state } = this.#controller;
    const isOtherRunning = state.otherActive !== undefined || this.#controller.sync?.isOtherRunning;
    const isWaiting = state.switchover === undefined && !isOtherRunning;
    return isWaiting && WITHOUT_SOURCE.includes(roleOf(state));
  }

  get #session(): ReplicaSession | undefined {
    return this.#controller.direction?.opened?.session;
  }
}
