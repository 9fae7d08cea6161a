import { toSyncerError } from '../../base/errors/errors.ts';
import { pause } from '../../base/util/pause.ts';
import type { PromotionRequest, PromotionStatus } from '../../promotion/types.ts';
import type { RunningSyncer } from '../../server/admin-client.ts';
import { situationOf } from '../../server/status/situation.ts';
import type { Status } from '../../server/status/status.ts';
import { statusToReport } from './report.ts';

/*
 * A replica's service refuses a promotion once a restart has lost the report of the earlier one. The
 * command then answers from the service's role and the primary record.
 */

/** A service that has just started needs a moment to find its role, and to read the record. */
const ATTEMPTS = 3;
const RETRY_MS = 500;
const LOSS_UNKNOWN = "this process does not have the promotion's report, which said what was lost";

interface Service {
  readonly running: RunningSyncer & { readonly isForwarded?: boolean };
  readonly signal: AbortSignal;
}

/** Returns the result of `attempt`, or else the earlier promotion for which it was refused. */
export async function orRecalled(
  { running, signal }: Service,
  request: PromotionRequest,
  attempt: Promise<PromotionStatus>,
): Promise<PromotionStatus> {
  const code = await attempt.then(
    ({ error }) => error?.code,
    (error: unknown) => toSyncerError(error).code,
  );
  // A passive instance forwards no query.
  if (code !== 'STANDBY_REMOVED' || request.rehearsal || running.isForwarded) return await attempt;
  for (let left = ATTEMPTS; left > 0 && !signal.aborted; left--) {
    // The last reading may be from before the operator returned to the old primary.
    const status = (await running.call({
      path: '/status?fresh',
      asOperator: 'if-possible',
    })) as Status;
    const recalled = recallPromotion(status);
    if (recalled !== undefined) return statusToReport(recalled, {}, request);
    if (status.primary_record !== undefined) break;
    await pause(RETRY_MS, signal);
  }
  return await attempt;
}

/** Returns undefined unless the latest record is that of this promotion, and lets clients switch. */
function recallPromotion(status: Status): PromotionStatus | undefined {
  const { primary_record: record, member_lists: lists } = status;
  if (situationOf(status) !== 'promoted' || record?.epoch === undefined) return undefined;
  if (record.cause !== 'promotion' || !record.open || record.problem !== undefined)
    return undefined;
  if (lists === undefined || record.cluster_id !== lists.destination.cluster_id) return undefined;
  return {
    step: 'done',
    dry_run: false,
    ready: true,
    hindrances: [],
    warnings: [{ kind: 'possible-loss', text: LOSS_UNKNOWN }],
    cluster_id: lists.source.cluster_id ?? '0',
    destination: lists.destination.endpoints.join(),
    // Only the lost report knew which members to avoid.
    client_urls: [],
    source_answers: false,
    unapplied: 0,
    revision: 0,
    // See `nextEpoch`.
    promoted_at: new Date(record.epoch).toISOString(),
    complete: false,
    promoted_before: true,
  };
}
