import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { post } from '../../server/admin-client.ts';
import type { SwitchoverAttempt } from '../../status/switchover-status.ts';
import { SWITCHOVER_PATHS } from '../../server/operations/api.ts';
import type { Status } from '../../server/status/status.ts';
import {
  type ActiveSwitchover,
  activeSwitchover,
  describeSwitchoverStep,
  ROLLBACK_SUSPENDED,
} from '../../server/status/text/switchover-text.ts';
import { followAttempt, type Polled, type Polling } from '../service/follow.ts';
import { describeActiveInstance } from '../service/target.ts';
import type { Screen } from '../terminal/screen.ts';
import type { SwitchoverEnd } from './report.ts';

const POLLING: Polling = {
  intervalMs: 100,
  // Long enough for etcd-syncer to be restarted, after which it resumes the switchover.
  maxOutageMs: 120_000,
  outageText: reason =>
    `${reason}: start etcd-syncer, because both clusters may be unavailable until it has ended the switchover`,
};
const STATUS_HINT = 'run `etcd-syncer status` to see its state';

type Progress = Pick<SwitchoverAttempt, 'step' | 'waiting_for' | 'seconds' | 'error'>;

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
  output: Screen = process.stderr,
): Promise<SwitchoverEnd> {
  let hasAborted = false;
  const { step, seconds, error } = await followAttempt<Progress>(running, {
    ...POLLING,
    output,
    isSuccessor: status => hasTakenOver(status, followed),
    describe: progress => describeSwitchoverStep(progress as ActiveSwitchover),
    async attemptOf(status, show) {
      const end = status && endOf(status, followed);
      if (end !== undefined) return end;
      const active = activeSwitchover(status?.switchover);
      if (status === undefined) show('etcd-syncer is not responding: waiting for it to restart');
      else if (active === undefined && status.switchover?.pending)
        show('waiting for an instance to finish the switchover');
      if (interrupted.aborted && !hasAborted) {
        await abort(running, active);
        hasAborted = true;
      }
      return active;
    },
  });
  const outcome = step === 'completed' ? step : 'rolled-back';
  if (outcome === 'completed' && error) throw new SyncerError('SWITCHOVER_FAILED', error.message);
  const { from, to } = followed;
  return { outcome, from, to, ...(seconds && { seconds }), ...(error && { error }) };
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
function endOf(status: Status, { from, to, count }: Followed): Progress | undefined {
  const { switchover, phase, source, ha } = status;
  const attempt = switchover?.attempt;
  if (attempt?.from === from) return activeSwitchover(switchover) ? undefined : attempt;
  if (switchover?.rollback_suspended)
    throw new SyncerError('SWITCHOVER_FAILED', ROLLBACK_SUSPENDED);
  if ((switchover?.count ?? 0) > count) return { step: 'completed' };
  if (switchover?.pending) return undefined;
  if (ha?.role === 'passive') {
    const text = `this instance became passive during the switchover; ${describeActiveInstance(ha)}`;
    throw new SyncerError('INTERRUPTED', text);
  }
  // A process that is starting may not have read its switchover record yet.
  if (phase === 'starting') return undefined;
  return { step: source.cluster_id === to ? 'completed' : 'rolled-back' };
}

async function abort(running: Polled, active: ActiveSwitchover | undefined): Promise<void> {
  if (active?.step === 'rolling-back')
    throw new SyncerError(
      'INTERRUPTED',
      `the rollback continues in the background: ${STATUS_HINT}`,
    );
  try {
    await post(running, { path: SWITCHOVER_PATHS.abort });
  } catch (error) {
    const text = `could not abort the switchover (${errorText(error)}): ${STATUS_HINT}`;
    throw new SyncerError('INTERRUPTED', text, {}, { cause: error });
  }
}
