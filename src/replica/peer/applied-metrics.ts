import { SyncerError } from '../../base/errors/errors.ts';
import { hasTimedOut } from '../../base/http/client.ts';
import { startTask } from '../../base/tasks.ts';
import { pause } from '../../base/util/pause.ts';
import { whileAdvancing } from '../../base/util/while-advancing.ts';
import { APPLIED_METRIC, COMMITTED_METRIC } from '../../etcd/client/catch-up.ts';
import type { MemberMetrics } from '../../etcd/client/member-metrics.ts';
import type { ClientPort } from './client-ports.ts';

/** Polls become rarer during a long wait, because each one slows down the member's applying. */
const POLL = { firstMs: 20, maxMs: 200 };
/** Give up on a member that is silent, or has nothing to apply, for this long. */
const STALLED_MS = 10_000;

type MetricsPort = Pick<ClientPort, 'url' | 'metrics'>;

/**
 * Waits until a member has applied entry `index` and what it knew to be committed, and then reads
 * one of its metrics. etcd reports no progress while it opens a snapshot or defragments, so a
 * backlog may take any time. Callers must therefore not depend on a minority of the members.
 */
export async function readMetricAfter(
  port: MetricsPort,
  index: number,
  name: string,
  signal: AbortSignal,
): Promise<number> {
  using task = startTask(`waiting for ${port.url} to load its data and apply its log`, 'entries');
  let progress = 0;
  const read = async (until: AbortSignal): Promise<number> => {
    let target: number | undefined;
    let first: number | undefined;
    let applied = -1;
    for (let polls = 1; ; polls += 1) {
      const metrics = await readUnlessBusy(port);
      until.throwIfAborted();
      if (metrics === undefined) continue;
      const committed = metrics.value(COMMITTED_METRIC) ?? 0;
      target ??= Math.max(index, committed);
      // A page is not a consistent view, so the value comes from the one after the index.
      if (applied >= target) return requireMetric(metrics, name);
      if (applied < committed) progress += 1;
      applied = metrics.value(APPLIED_METRIC) ?? 0;
      if (applied >= target) continue;
      if (!metrics.isInstallingSnapshot) {
        first ??= applied;
        task.report(applied - first, target - first);
      }
      await pause(Math.min(POLL.maxMs, polls * POLL.firstMs), until);
    }
  };
  const text = `it has not applied entry ${index}, and made no progress for ${STALLED_MS / 1_000} s`;
  const stalled = (): Error => new SyncerError('STANDBY_UNREACHABLE', text);
  return await whileAdvancing(
    { progress: () => progress, stallMs: STALLED_MS, stalled, signal },
    read,
  );
}

/** Returns undefined after a timeout. The page needs locks that a member holds during large writes. */
export async function readUnlessBusy(port: MetricsPort): Promise<MemberMetrics | undefined> {
  try {
    return await port.metrics();
  } catch (error) {
    if (hasTimedOut(error)) return undefined;
    throw error;
  }
}

function requireMetric(metrics: MemberMetrics, name: string): number {
  const value = metrics.value(name);
  if (value !== undefined) return value;
  throw new SyncerError('STANDBY_UNREACHABLE', `its /metrics page has no ${name}`);
}
