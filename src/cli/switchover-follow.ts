import { setTimeout as sleep } from 'node:timers/promises';
import { errorText, SyncerError, toSyncerError } from '../base/errors/errors.ts';
import { printable } from '../base/util/printable.ts';
import { SWITCHOVER_PATHS } from '../replica/switchover/routes.ts';
import type { RunningSyncer } from '../server/admin-client.ts';
import type { Status } from '../server/status/status.ts';
import {
  activeSwitchover,
  describeSwitchoverStep,
  ROLLBACK_SUSPENDED,
} from '../server/status/switchover-text.ts';
import { fetchStatus } from './status.ts';
import type { SwitchoverEnd } from './switchover-report.ts';
import { describeActiveInstance } from './target.ts';

const POLL_MS = 100;
/** How long to wait for etcd-syncer to be restarted, after which it resumes the switchover. */
const RESTART_TIMEOUT_MS = 120_000;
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
 * the switchover back, or throws INTERRUPTED if that is no longer possible.
 */
export async function followSwitchover(
  running: Pick<RunningSyncer, 'call'>,
  followed: Followed,
  interrupted: AbortSignal,
  output: { write(text: string): unknown } = process.stderr,
): Promise<SwitchoverEnd> {
  let shown: string | undefined;
  const show = (line: string): void => {
    if (line !== shown) output.write(`${printable(line)}\n`);
    shown = line;
  };
  let hasAborted = false;
  let respondedMs = performance.now();
  for (; ; await sleep(POLL_MS)) {
    const status = await fetchStatus(running).catch((error: unknown) => {
      if (toSyncerError(error).code !== 'STATUS_UNREACHABLE') throw error;
      if (performance.now() - respondedMs < RESTART_TIMEOUT_MS) return undefined;
      const text = `${errorText(error)}: start etcd-syncer, because both clusters may be unavailable until it has ended the switchover`;
      throw new SyncerError('STATUS_UNREACHABLE', text, {}, { cause: error });
    });
    if (status === undefined) show('etcd-syncer is not responding: waiting for it to restart');
    else {
      respondedMs = performance.now();
      const end = endOf(status, followed);
      if (end !== undefined) return end;
      const active = activeSwitchover(status.switchover);
      if (active !== undefined) show(describeSwitchoverStep(active));
    }
    if (interrupted.aborted && !hasAborted) {
      await abort(running);
      hasAborted = true;
    }
  }
}

/** Returns undefined while the switchover has no outcome. */
function endOf(status: Status, { from, to, count }: Followed): SwitchoverEnd | undefined {
  const { switchover, phase, source, ha } = status;
  const attempt = switchover?.attempt;
  if (attempt?.from === from) {
    const { step, seconds, error } = attempt;
    if (step !== 'completed' && step !== 'rolled-back') return undefined;
    return { outcome: step, from, to, ...(seconds && { seconds }), ...(error && { error }) };
  }
  if (switchover?.rollback_suspended)
    throw new SyncerError('SWITCHOVER_FAILED', ROLLBACK_SUSPENDED);
  if (ha?.role === 'standby') {
    const text = `this instance became passive during the switchover; ${describeActiveInstance(ha)}`;
    throw new SyncerError('INTERRUPTED', text);
  }
  // A process that is starting may not have read its switchover record yet.
  if (phase === 'starting') return undefined;
  const isCompleted = (switchover?.count ?? 0) > count || source.cluster_id === to;
  return { outcome: isCompleted ? 'completed' : 'rolled-back', from, to };
}

async function abort(running: Pick<RunningSyncer, 'call'>): Promise<void> {
  try {
    await running.call({ method: 'POST', path: SWITCHOVER_PATHS.abort, asOperator: true });
  } catch (error) {
    const text = `could not abort the switchover (${errorText(error)}): ${STATUS_HINT}`;
    throw new SyncerError('INTERRUPTED', text, {}, { cause: error });
  }
}
