import type { Config } from '../config/options.ts';
import { OldSourceMonitor } from '../old-source/monitor.ts';
import type { Route } from '../server/http/routes.ts';
import type { Mode, ModeContext } from '../server/mode.ts';
import type { PromotionRequest } from '../server/promotion/types.ts';
import type { ClusterIds } from '../server/same-clusters.ts';
import type { ModeStatus } from '../server/status/build-status.ts';
import { NO_TRAFFIC, type Traffic } from '../server/status/history.ts';
import { Controller } from './control/controller.ts';
import { FailbackRequests } from './control/failback-requests.ts';
import { findOldSource } from './control/find-old-source.ts';
import { SwitchoverRequests } from './control/switchover-requests.ts';
import { failbackRoutes } from './failback/routes.ts';
import { feedRoute } from './ha/feed.ts';
import { withStoredDirection } from './records/direction.ts';
import type { ReplicaSession } from './session/session.ts';
import { exportCounters } from './session/status.ts';
import { enrolmentRoute } from './setup/enrolment.ts';
import { switchoverRoutes } from './switchover/routes.ts';

/**
 * Implements --mode=replica: etcd-syncer is the raft leader of a dedicated standby and replicates the
 * source's log to its members, so both clusters have the same revisions. README.md is the guide.
 */
export class ReplicaMode implements Mode {
  readonly routes: readonly Route[];
  readonly #context: ModeContext;
  readonly #controller: Controller;
  readonly #switchovers: SwitchoverRequests;
  readonly #oldSource: OldSourceMonitor;

  constructor(context: ModeContext) {
    const controller = new Controller(context);
    const { sync } = controller;
    this.#context = context;
    this.#controller = controller;
    this.#switchovers = new SwitchoverRequests(context, controller);
    this.#oldSource = new OldSourceMonitor(context.logger, () => findOldSource(controller));
    this.routes = [
      ...switchoverRoutes(this.#switchovers),
      ...failbackRoutes(new FailbackRequests(context, controller)),
      ...(sync === undefined
        ? []
        : [
            sync.route,
            feedRoute(id => controller.feedOf(id)),
            enrolmentRoute(request => controller.enrol(request)),
          ]),
    ];
    context.metrics.set('etcd_syncer_check_interval_seconds', context.config.checkInterval);
  }

  get isReady(): boolean {
    return this.#controller.direction?.isReady === true;
  }

  get traffic(): Traffic {
    return this.#session?.monitor.traffic ?? NO_TRAFFIC;
  }

  get haClusters(): ClusterIds | undefined {
    return this.#controller.direction?.ha?.clusters;
  }

  status(): ModeStatus {
    const status = this.#controller.direction?.status() ?? { phase: 'starting' };
    return { ...status, switchover: this.#switchovers.status, old_source: this.#oldSource.status };
  }

  currentConfig(): Promise<Config> {
    return withStoredDirection(this.#context.config);
  }

  collectMetrics(): void {
    if (this.#session !== undefined) exportCounters(this.#context.metrics, this.#session);
  }

  startPromotion(request: PromotionRequest): void {
    this.#controller.startPromotion(request);
  }

  async run(): Promise<void> {
    await using _ = this.#oldSource.start();
    await this.#controller.run();
  }

  get #session(): ReplicaSession | undefined {
    return this.#controller.direction?.opened?.session;
  }
}
