import type { SyncerError } from '../../base/errors/errors.ts';
import type { SwitchoverAttempt } from '../../server/status/switchover-status.ts';
import { formatId } from '../../transport/peer-http.ts';
import type { Switchover, SwitchoverOutcome } from '../core/switchover.ts';
import type { SwitchoverPlan } from '../records/switchover-record.ts';
import type { ClusterSteps } from './steps.ts';

/** A switchover that this process runs, or has run. */
export interface Attempt {
  readonly plan: SwitchoverPlan;
  readonly switchover: Switchover;
  readonly steps: ClusterSteps;
  /** Stops the attempt wherever it is, without an outcome. */
  readonly halt: AbortController;
  readonly startedAt: Date;
  stepStartedMs: number;
  /** Never rejects. */
  done: Promise<void>;
  outcome?: SwitchoverOutcome;
  error?: SyncerError;
  seconds?: number;
}

export function describeAttempt({
  plan,
  switchover,
  steps,
  startedAt,
  stepStartedMs,
  outcome,
  error,
  seconds,
}: Attempt): SwitchoverAttempt {
  const waitingFor = outcome === undefined ? steps.waitingFor() : undefined;
  return {
    step: outcome ?? switchover.step,
    from: formatId(plan.source.clusterId),
    to: formatId(plan.standby.clusterId),
    started_at: startedAt.toISOString(),
    ...(outcome === undefined && { step_seconds: (performance.now() - stepStartedMs) / 1_000 }),
    ...(waitingFor !== undefined && { waiting_for: waitingFor }),
    ...(seconds !== undefined && { seconds }),
    ...(error && { error: { code: error.code, message: error.message } }),
  };
}
