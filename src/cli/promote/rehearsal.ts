import { startTask } from '../../base/tasks.ts';
import type { PromotionRequest, PromotionStatus } from '../../promotion/types.ts';
import type { RunningSyncer } from '../../server/admin-client.ts';
import type { Status } from '../../server/status/status.ts';
import { follow, type Polling } from '../service/follow.ts';
import { confirm } from '../terminal/confirm.ts';
import type { PromotionMethod } from './fence.ts';
import { blockRehearsal, type WatcherFlags } from './frozen-watchers.ts';
import type { ReportPrinter } from './report-printer.ts';

const POLL_MS = 200;
const RECONNECT_TIMEOUT_MS = 15_000;
const NOT_RECEIVING =
  'etcd-syncer has not reconnected to the primary yet, so a real failover would lack its latest writes: check `etcd-syncer status`';

/** Shows the plan of a rehearsal, asks, and starts it. It never fences the source. */
export async function rehearse(
  method: PromotionMethod,
  request: PromotionRequest,
  flags: WatcherFlags & { readonly yes?: boolean },
  report: ReportPrinter,
  hasFence: boolean,
): Promise<PromotionStatus> {
  const notFenced = { text: '--fence-command was not run, because this is a rehearsal' };
  const withNote = (status: PromotionStatus): PromotionStatus =>
    hasFence ? { ...status, warnings: [...status.warnings, notFenced] } : status;
  if (request.dryRun)
    return withNote(blockRehearsal(await method.promote(request), request, flags));
  process.stderr.write('checking that the standby is ready\n');
  const assessed = await method.assess({ ...request, dryRun: true, check: false });
  const plan = blockRehearsal(assessed, request, flags);
  if (!plan.ready || plan.error !== undefined)
    return withNote({ ...plan, dry_run: false, step: 'refused' });
  report.printRehearsalPlan(plan, process.stderr);
  await confirm('Start the rehearsal?', flags);
  return withNote(await method.promote(request));
}

/**
 * The service reconnects to the source when a rehearsal has begun, and receives nothing until then.
 * Waits for that, or adds a warning. Returns any other result at once.
 */
export async function awaitReceiving(
  running: Pick<RunningSyncer, 'call'>,
  polling: Polling,
  result: PromotionStatus,
): Promise<PromotionStatus> {
  if (!result.rehearsal || result.dry_run || result.step !== 'done') return result;
  using _ = startTask('reconnecting to the primary');
  const deadlineMs = performance.now() + RECONNECT_TIMEOUT_MS;
  return await follow(running, { ...polling, intervalMs: POLL_MS }, status => {
    if (status !== undefined && isReceiving(status)) return result;
    if (performance.now() < deadlineMs) return undefined;
    return { ...result, warnings: [...result.warnings, { text: NOT_RECEIVING }] };
  });
}

/** While `replica` is present, the connection belongs to the session that is about to stop. */
function isReceiving(status: Status): boolean {
  return status.phase === 'rehearsing' && status.replica === undefined && status.source.connected;
}
