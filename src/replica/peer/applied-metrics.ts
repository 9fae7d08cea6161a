import { SyncerError } from '../../base/errors/errors.ts';
import { pause } from '../../base/util/pause.ts';
import type { ClientPort } from './client-ports.ts';

export const REVISION_METRIC = 'etcd_debugging_mvcc_current_revision';
/** Polls become rarer during a long wait, because each one slows down the member's applying. */
const POLL = { firstMs: 20, maxMs: 200 };
/** Give up on a member that applies no entry for this long. */
const STALLED_MS = 10_000;

/** Waits until a member has applied entry `index`, and then reads one of its metrics. */
export async function readMetricAfter(
  port: Pick<ClientPort, 'metrics'>,
  index: number,
  name: string,
  signal: AbortSignal,
): Promise<number> {
  let [progress, advancedMs] = [0, performance.now()];
  for (let polls = 1; performance.now() - advancedMs < STALLED_MS; polls += 1) {
    const metrics = await port.metrics();
    const applied = metrics.value('etcd_server_proposals_applied_total') ?? 0;
    if (applied >= index) {
      // A /metrics page is not a consistent view, so fetch it again for a value from after the index.
      const value = (await port.metrics()).value(name);
      if (value !== undefined) return value;
      throw new SyncerError('STANDBY_UNREACHABLE', `its /metrics page has no ${name}`);
    }
    // The applied index moves only after a whole batch of entries, but the revision moves with
    // each. Either counts as progress.
    const now = applied + (metrics.value(REVISION_METRIC) ?? 0);
    if (now > progress) [progress, advancedMs] = [now, performance.now()];
    await pause(Math.min(POLL.maxMs, polls * POLL.firstMs), signal);
  }
  const text = `it has not applied entry ${index}, and made no progress for ${STALLED_MS / 1_000} s`;
  throw new SyncerError('STANDBY_UNREACHABLE', text);
}
