import { SyncerError } from '../base/errors/errors.ts';
import { untilAborted } from '../base/util/pause.ts';
import type { Config } from '../config/options.ts';
import type { Route } from '../server/http/routes.ts';
import type { Mode, ModeContext } from '../server/mode.ts';
import type { PromotionRequest } from '../server/promotion/types.ts';
import type { ModeStatus } from '../server/status/build-status.ts';
import { NO_TRAFFIC, type Traffic } from '../server/status/history.ts';
import { Supervisor } from './control/supervisor.ts';
import { failbackRoutes } from './failback/routes.ts';
import { feedRoute } from './ha/feed.ts';
import { Promoter } from './promote/promoter.ts';
import { withStoredDirection } from './records/direction.ts';
import { InstanceList } from './records/instance-list.ts';
import { SwitchoverCoordinator } from './switchover/coordinator.ts';
import { switchoverRoutes } from './switchover/routes.ts';

/*
 * In replica mode, etcd-syncer is the raft leader of a dedicated standby and replicates the
 * source's log to its members, so both clusters have the same revisions. Read this file, then
 * replication.ts, session.ts and core/leader.ts. The invariants are in
 * docs/internals/replica-mode.md.
 *
 * The standby has "real" members, which are etcd processes, and "virtual" members, which
 * etcd-syncer impersonates. The virtual members form the majority, so no real one can be elected.
 */

/**
 * Implements --mode=replica: runs a `Replication` in the stored direction, which a switchover
 * reverses.
 */
export class ReplicaMode implements Mode {
  readonly routes: readonly Route[];
  readonly #context: ModeContext;
  readonly #supervisor: Supervisor;
  readonly #switchovers: SwitchoverCoordinator;

  constructor(context: ModeContext) {
    this.#context = context;
    const instances = new InstanceList(context.config.dataDir);
    this.#supervisor = new Supervisor(context, {
      instances,
      switchoverStep: () => this.#switchovers.step,
    });
    this.#switchovers = new SwitchoverCoordinator(context, this.#supervisor, instances);
    const { sync } = this.#switchovers;
    this.routes = [
      ...switchoverRoutes(this.#switchovers),
      ...failbackRoutes(this.#switchovers.failback),
      ...(sync === undefined ? [] : [sync.route, feedRoute(id => this.#supervisor.feedOf(id))]),
    ];
    context.metrics.set('etcd_syncer_check_interval_seconds', context.config.checkInterval);
  }

  get isReady(): boolean {
    return this.#supervisor.current?.isReady === true;
  }

  get traffic(): Traffic {
    return this.#supervisor.current?.traffic ?? NO_TRAFFIC;
  }

  status(): ModeStatus {
    const status = this.#supervisor.current?.status() ?? { phase: 'starting' };
    return { ...status, switchover: this.#switchovers.status };
  }

  currentConfig(): Promise<Config> {
    return withStoredDirection(this.#context.config);
  }

  collectMetrics(): void {
    this.#supervisor.current?.collectMetrics();
  }

  startPromotion(request: PromotionRequest): void {
    this.#switchovers.failback.requireIdle();
    if (this.#switchovers.blocksPromotion) {
      throw new SyncerError('SWITCHOVER_UNDER_WAY', 'cannot promote during a switchover');
    }
    const { current } = this.#supervisor;
    if (current !== undefined) current.startPromotion(request);
    // The request waits in the queue, where the first session finds it.
    else new Promoter(this.#context).start(request, undefined);
    void this.#switchovers.reviewRollback();
  }

  async run(): Promise<void> {
    const { failed } = this.#supervisor;
    try {
      await this.#switchovers.start();
      await untilAborted(AbortSignal.any([this.#context.signal, failed]));
    } finally {
      await this.#switchovers.stop();
      await this.#supervisor.stopAll();
    }
    failed.throwIfAborted();
  }
}
