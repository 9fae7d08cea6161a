import { required } from '../../base/util/required.ts';
import type { FailbackCheck, FailbackStatus } from '../../contract/status/switchover-status.ts';
import type { ModeContext } from '../../server/mode.ts';
import { formatId } from '../../transport/peer-http.ts';
import { failbackRefused } from '../core/admission.ts';
import { type CheckedFailback, planFailback } from '../failback/plan.ts';
import type { FailbackApi } from '../failback/routes.ts';
import { wasFenced } from '../failback/steps.ts';
import { describeCluster, describeNextStandby } from '../records/switchover-record.ts';
import type { Controller, Planner } from './controller.ts';

const LIFTS_FENCE =
  'an interrupted switchover has left virtual members in the old primary. It gets a leader for a moment, and any writes in that moment are saved with the others';

/** Handles the requests of `etcd-syncer failback`. */
export class FailbackRequests implements FailbackApi {
  readonly #context: ModeContext;
  readonly #controller: Controller;

  constructor(context: ModeContext, controller: Controller) {
    this.#context = context;
    this.#controller = controller;
  }

  get status(): FailbackStatus | undefined {
    return this.#controller.operations.failbackStatus;
  }

  async check(commonRevision: number | undefined): Promise<FailbackCheck> {
    const { store } = this.#controller;
    const planner = this.#planner(commonRevision);
    const { plan, blockers, ...found } = await this.#controller.check('failback', planner);
    return {
      old_source: describeNextStandby(plan),
      promoted: describeCluster(plan.standby),
      ...(found.commonRevision !== undefined && { common_revision: found.commonRevision }),
      ...(found.isRebuilt && { rebuilt: true }),
      ...(found.revision !== undefined && { revision: found.revision }),
      ...(found.promotedRevision !== undefined && { promoted_revision: found.promotedRevision }),
      blockers,
      warnings: [...found.warnings, ...(wasFenced(store.record, plan) ? [LIFTS_FENCE] : [])],
    };
  }

  async begin(overwrite: bigint, givenRevision: number | undefined): Promise<void> {
    const { store, operations } = this.#controller;
    const planner = this.#planner(givenRevision);
    await this.#controller.begin(
      'failback',
      planner,
      async ({ plan, blockers, commonRevision = 0 }) => {
        const { clusterId } = plan.source;
        if (clusterId !== overwrite)
          throw failbackRefused(
            `the old primary is cluster ${formatId(clusterId)}, not ${formatId(overwrite)}`,
          );
        if (blockers.length > 0) throw failbackRefused(blockers.join('; '));
        const failback = { plan, commonRevision, startedMs: Date.now(), step: 'adopting' } as const;
        await store.write({ ...store.record, failback });
        operations.runFailback();
      },
    );
  }

  async abort(): Promise<void> {
    this.#controller.admit('abort-failback');
    await required(this.#controller.operations.failback, 'the failback').abort('it was aborted');
  }

  #planner(givenRevision: number | undefined): Planner<CheckedFailback> {
    const { store } = this.#controller;
    return instances =>
      planFailback(store.current, {
        instances,
        configAfter: plan => store.after(plan).config,
        givenRevision,
        interrupted: store.record.pending?.plan,
        learnerPort: () => this.#controller.direction?.opened?.session.link.transport.server,
        signal: this.#context.signal,
      });
  }
}
