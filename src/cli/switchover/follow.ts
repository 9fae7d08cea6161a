import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { SWITCHOVER_PATHS } from '../../server/operations/api.ts';
import type { RunningSyncer } from '../../server/admin-client.ts';
import type { Status } from '../../server/status/status.ts';
import {
  activeSwitchover,
  describeSwitchoverStep,
  ROLLBACK_SUSPENDED,
} from '../../server/status/text/switchover-text.ts';
import { follow, type Output, type Polled, type Polling, StepPrinter } from '../service/follow.ts';
import { describeActiveInstance } from '../service/target.ts';
import type { SwitchoverEnd } from './report.ts';

const POLLING: Polling = {
  intervalMs: 100,
  // Long enough for etcd-syncer to be restarted, after which it resumes the switchover.
  maxOutageMs: 120_000,
  outageText: reason =>
    `${reason}: start etcd-syncer, because both clusters may be unavailable until it has ended the switchover`,
};
const STATUS_HINT = 'run `etcd-syncer status` to see its state';

/** Identifies a switchover across a restart of etcd-syncer, which forgets finished attempts. */
export interface Followed {
  readonly from: string;
  readonly to: string;
  /** The number of switchovers that had been completed before it. */
  readonly count: number;
}

/**
 * Polls /status and prints each step until the switchover ends. Once `interrupted` aborts, it rolls
 * the switchover back, or throws INTERRUPTED if that is no longer possible or already happening.
 */
export async function followSwitchover(
  running: Polled,
  followed: Followed,
  interrupted: AbortSignal,
  output: Output = process.stderr,
): Promise<SwitchoverEnd> {
  using steps = new StepPrinter(output);
  let hasAborted = false;
  const isSuccessor = (status: Status): boolean => hasTakenOver(status, followed);
  return await follow(running, { ...POLLING, isSuccessor }, async status => {
    if (status === undefined)
      steps.show('etcd-syncer is not responding: waiting for it to restart');
    else {
      const end = endOf(status, followed);
      if (end !== undefined) return end;
      const active = activeSwitchover(status.switchover);
      if (active !== undefined) {
        const { waiting_for: _, ...plain } = active;
        steps.showWaiting(describeSwitchoverStep(plain), describeSwitchoverStep(active));
      } else if (status.switchover?.pending)
        steps.show('waiting for an instance to finish the switchover');
    }
    if (interrupted.aborted && !hasAborted) {
      if (status?.switchover?.attempt?.step === 'rolling-back')
        throw new SyncerError(
          'INTERRUPTED',
          `the rollback continues in the background: ${STATUS_HINT}`,
        );
      await abort(running);
      hasAborted = true;
    }
    return undefined;
  });
}

/** True if another instance is running the switchover, or knows its outcome. */
function hasTakenOver({ phase, switchover }: Status, { from, count }: Followed): boolean {
  if (activeSwitchover(switchover)?.from === from) return true;
  if (phase !== 'replicating' || switchover === undefined || switchover.pending) return false;
  // An attempt that contradicts the count is an earlier one.
  const outcome = switchover.count > count ? 'completed' : 'rolled-back';
  return switchover.attempt?.from !== from || switchover.attempt.step === outcome;
}

/** Returns undefined while the switchover has no outcome. */
function endOf(status: Status, { from, to, count }: Followed): SwitchoverEnd | undefined {
  const { switchover, phase, source, ha } = status;
  const attempt = switchover?.attempt;
  if (attempt?.from === from) {
    const { step, seconds, error } = attempt;
    if (step !== 'completed' && step !== 'rolled-back') return undefined;
    if (step === 'completed' && error) throw new SyncerError('SWITCHOVER_FAILED', error.message);
    return { outcome: step, from, to, ...(seconds && { seconds }), ...(error && { error }) };
  }
  if (switchover?.rollback_suspended)
    throw new SyncerError('SWITCHOVER_FAILED', ROLLBACK_SUSPENDED);
  if ((switchover?.count ?? 0) > count) return { outcome: 'completed', from, to };
  if (switchover?.pending) return undefined;
  if (ha?.role === 'standby') {
    const text = `this instance became passive during the switchover; ${describeActiveInstance(ha)}`;
    throw new SyncerError('INTERRUPTED', text);
  }
  // A process that is starting may not have read its switchover record yet.
  if (phase === 'starting') return undefined;
  return { outcome: source.cluster_id === to ? 'completed' : 'rolled-back', from, to };
}

async function abort(running: Pick<RunningSyncer, 'call'>): Promise<void> {
  try {
    await running.call({ method: 'POST', path: SWITCHOVER_PATHS.abort, asOperator: true });
  } catch (error) {
    const text = `could not abort the switchover (${errorText(error)}): ${STATUS_HINT}`;
    throw new SyncerError('INTERRUPTED', text, {}, { cause: error });
  }
}
