import { required } from '../../base/util/required.ts';
import type { FailbackCheck, FailbackStatus } from '../../status/switchover-status.ts';
import type { ModeContext } from '../../server/mode.ts';
import { formatId } from '../../transport/peer-http.ts';
import { failbackRefused } from '../core/admission.ts';
import { type CheckedFailback, planFailback } from '../failback/plan.ts';
import type { FailbackApi } from '../../server/operations/api.ts';
import { wasFenced } from '../failback/steps.ts';
import { releaseStrayMembers } from '../failback/stray-members.ts';
import { describeCluster, describeNextStandby } from '../records/switchover-record.ts';
import type { Controller, Planner } from './controller.ts';

const LIFTS_FENCE =
  'an interrupted switchover or failback has left virtual members in the old primary. It gets a leader for a moment, and any writes in that moment are saved with the others';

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
    const isFenced = found.hasStrayMembers || wasFenced(store.record, plan);
    return {
      old_source: describeNextStandby(plan),
      promoted: describeCluster(plan.standby),
      ...(found.commonRevision !== undefined && { common_revision: found.commonRevision }),
      ...(found.isRebuilt && { rebuilt: true }),
      ...(found.revision !== undefined && { revision: found.revision }),
      ...(found.promotedRevision !== undefined && { promoted_revision: found.promotedRevision }),
      forwards_writes: store.after(plan).config.forwardWrites,
      extra_access: plan.extraAccess,
      blockers,
      warnings: [...found.warnings, ...(isFenced ? [LIFTS_FENCE] : [])],
    };
  }

  async begin(overwrite: bigint, givenRevision: number | undefined): Promise<void> {
    const { store, operations } = this.#controller;
    const planner = this.#planner(givenRevision);
    const planReady: Planner<CheckedFailback> = async instances =>
      requireReady(await planner(instances), overwrite);
    const prepare: Planner<CheckedFailback> = async instances => {
      const checked = await planReady(instances);
      if (!checked.hasStrayMembers) return checked;
      const options = { isDryRun: false, signal: this.#context.signal };
      await releaseStrayMembers(store.current, checked.plan.source.real, options);
      return await planReady(instances);
    };
    await this.#controller.begin('failback', prepare, async checked => {
      const { plan, commonRevision = 0, hasStrayMembers } = checked;
      if (hasStrayMembers)
        throw failbackRefused('the old primary still lists virtual members: try again');
      const failback = { plan, commonRevision, startedMs: Date.now(), step: 'adopting' } as const;
      await store.write({ ...store.record, failback });
      operations.runFailback();
    });
  }

  async abort(): Promise<void> {
    this.#controller.admit('abort-failback');
    await required(this.#controller.operations.failback.running, 'the failback').abort(
      'it was aborted',
    );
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

function requireReady(checked: CheckedFailback, overwrite: bigint): CheckedFailback {
  const { clusterId } = checked.plan.source;
  if (clusterId !== overwrite)
    throw failbackRefused(
      `the old primary is cluster ${formatId(clusterId)}, not ${formatId(overwrite)}`,
    );
  if (checked.blockers.length > 0) throw failbackRefused(checked.blockers.join('; '));
  return checked;
}
