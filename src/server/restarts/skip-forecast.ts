import { EXPLICIT_BUMP_LIMIT_SECONDS } from '../../config/options/promotion.ts';
import {
  estimateLostRevisions,
  type Outage,
  planSkip,
  secondsToSkip,
} from '../../promotion/skip-plan.ts';
import type { PromotionRequest } from '../../promotion/types.ts';
import { unseenMargin, unseenRevisions } from '../../promotion/unseen-revisions.ts';
import { KEYS_PER_WRITE } from '../../promotion/restarts.ts';
import type { SkipStatus } from '../../status/skip-status.ts';
import type { Status } from '../status/status.ts';
import type { Known } from './facts.ts';
import { ASSUMED_RATE, fitsBumpLimit } from './restarts.ts';

/* Predicts what it costs a failover to pass the revisions that a lost source may have issued. Pure. */

export function forecastReplicaSkip(
  { seconds, rate, lead }: Outage,
  request: PromotionRequest,
  replica: Pick<NonNullable<Status['replica']>, 'database_bytes' | 'quota_bytes' | 'watches'> = {},
): SkipStatus {
  const size = { databaseBytes: replica.database_bytes, quotaBytes: replica.quota_bytes };
  const revisions = estimateLostRevisions(rate, seconds, lead);
  const plan = planSkip(revisions, request, size);
  const cancelsWatches =
    (replica.watches ?? 0) > 0 && !(request.keepWatches || request.skipCompaction);
  return {
    outage_seconds: seconds,
    revisions,
    method: plan.jump > 0 || cancelsWatches ? 'snapshot' : 'writes',
    seconds: secondsToSkip(plan, size, cancelsWatches),
    sufficient: plan.excess === 0,
    ...(cancelsWatches && { cancels_watches: true }),
  };
}

export function forecastMirrorSkip(
  { seconds, rate, lead = 0 }: Outage,
  request: PromotionRequest,
  { revisionGap, keys }: Omit<Known, 'clients'>,
): SkipStatus {
  const outage = { isSourceAnswering: false, msSinceCaughtUp: 1_000 * seconds, sourceRate: rate };
  const unseen = unseenRevisions(outage);
  const revisions = unseen + lead;
  const estimate = { outage_seconds: seconds, revisions };
  if (revisionGap === 'high' || revisionGap + revisions < 0)
    return { ...estimate, method: 'none', seconds: 0, sufficient: true };
  const { bumpMargin, bumpLimit } = request;
  const writes = revisionGap + unseen + keys / KEYS_PER_WRITE;
  const isRequired =
    bumpMargin !== undefined && unseen <= Math.max(bumpMargin, unseenMargin(outage));
  // The promotion passes the lead afterwards, within a limit of its own.
  const passesLead = lead / ASSUMED_RATE <= EXPLICIT_BUMP_LIMIT_SECONDS;
  return {
    ...estimate,
    ...(revisionGap > 0 && { gap: revisionGap }),
    method: 'writes',
    seconds: Math.ceil((writes + lead) / ASSUMED_RATE),
    sufficient: passesLead && (isRequired || (bumpLimit > 0 && fitsBumpLimit(writes, request))),
  };
}
