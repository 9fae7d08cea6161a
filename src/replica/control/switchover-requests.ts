import { required } from '../../base/util/required.ts';
import type { Config } from '../../config/options.ts';
import type { ModeContext } from '../../server/mode.ts';
import type { SwitchoverApi } from '../../server/operations/api.ts';
import type { SwitchoverCheck, SwitchoverStatus } from '../../status/switchover-status.ts';
import { formatId } from '../../transport/peer-http.ts';
import { switchoverRefused } from '../core/admission.ts';
import { roleOf } from '../core/role.ts';
import {
  describeCluster,
  describeNextStandby,
  type SwitchoverPlan,
} from '../records/switchover-record.ts';
import { type CheckedPlan, type InstanceSurvey, planSwitchover } from '../switchover/plan.ts';
import type { Controller } from './controller.ts';

/** Handles the requests of `etcd-syncer switchover`. */
export class SwitchoverRequests implements SwitchoverApi {
  readonly #context: ModeContext;
  readonly #controller: Controller;

  constructor(context: ModeContext, controller: Controller) {
    this.#context = context;
    this.#controller = controller;
  }

  get status(): SwitchoverStatus {
    const { store, operations, state } = this.#controller;
    const { count, rolledBack } = store.record;
    const { switchoverStatus: attempt, failbackStatus: failback } = operations;
    // The last step counts the switchover, and removes its record.
    const isCounted = attempt?.step === 'promoting' && store.record.pending === undefined;
    const to_configured_as = (isCounted ? count : count + 1) % 2 === 1 ? 'destination' : 'source';
    return {
      count,
      reversed: count % 2 === 1,
      ...(attempt && {
        attempt: { ...attempt, ...(attempt.seconds === undefined && { to_configured_as }) },
      }),
      ...(rolledBack !== undefined && { rolled_back: true }),
      ...(state.switchover?.isRunning === false && { pending: true }),
      ...(!state.ha && roleOf(state) === 'promoted' && { awaits_failback: true }),
      ...(failback && { failback }),
      ...(state.switchover?.rollback === 'suspended' && { rollback_suspended: true }),
    };
  }

  async check(): Promise<SwitchoverCheck> {
    const { plan, blockers, warnings } = await this.#controller.check('switchover', this.#plan);
    return {
      source: describeNextStandby(plan),
      standby: describeCluster(plan.standby),
      forwards_writes: this.#controller.store.after(plan).config.forwardWrites,
      extra_access: plan.extraAccess,
      blockers,
      warnings,
    };
  }

  async begin(from: bigint): Promise<void> {
    const { store, operations } = this.#controller;
    await this.#controller.begin('switchover', this.#plan, async ({ plan, blockers }) => {
      const { clusterId } = plan.source;
      if (clusterId !== from)
        throw switchoverRefused(
          `the primary is cluster ${formatId(clusterId)}, not ${formatId(from)}`,
        );
      if (blockers.length > 0) throw switchoverRefused(blockers.join('; '));
      await this.#context.config.dataDir.removeDirectionsExcept(store.record.count);
      await operations.runSwitchover(plan);
    });
  }

  async abort(): Promise<void> {
    this.#controller.admit('abort-switchover');
    await this.#controller.operations.switchover.running?.abort('the switchover was aborted');
  }

  force(): void {
    this.#controller.admit('force-switchover');
    this.#controller.operations.switchover.running?.steps.force();
  }

  readonly #plan = async (instances: InstanceSurvey): Promise<CheckedPlan> => {
    const { store, direction } = this.#controller;
    const { session } = required(direction?.opened, 'the session');
    const configAfter = (plan: SwitchoverPlan): Config => store.after(plan).config;
    return await planSwitchover(
      store.current,
      session,
      instances,
      configAfter,
      this.#context.signal,
    );
  };
}
