import { modeFacts } from '../../config/mode-facts.ts';
import { afterLoss, dependsOnLoss } from '../../promotion/lost-writes.ts';
import { failoverWith } from '../../promotion/options.ts';
import { KEYS_PER_WRITE, type MirrorOutcome, type Restart } from '../../promotion/restarts.ts';
import type { SkipEffect } from '../../promotion/skip-plan.ts';
import type { Loss, PromotionRequest, PromotionStatus } from '../../promotion/types.ts';
import { unseenMargin } from '../../promotion/unseen-revisions.ts';
import type { Promotion } from '../operations/promotion-queue.ts';
import { hasLostSource } from '../status/figures.ts';
import { situationOf } from '../status/situation.ts';
import type { Status } from '../status/status.ts';
import { findGraceWarnings } from './grace-warnings.ts';
import { type Clients, findRestarts, fitsBumpLimit } from './restarts.ts';

/* Takes the facts for restarts.ts from a status or a promotion. Pure. */

/** While the source is up, a failover is predicted for this long after its loss. */
const ASSUMED_OUTAGE_MS = 90_000;

/** What the service remembers for a failover. */
export interface Known {
  readonly clients: Clients;
  /** Negative if the standby is ahead. */
  readonly revisionGap: number | 'high';
  /** How many keys a mirror's promotion would rewrite, at most. */
  readonly keys: number;
}

/** Returns the request that `promote --accept-loss` would carry out now. */
export function failoverIn({ promotion_options, compacts_for }: Status): PromotionRequest {
  return afterLoss(failoverWith(promotion_options), compacts_for);
}

/**
 * Returns the status's `compacts_for`.
 *
 * @param lead how many revisions the source has been seen ahead of the standby
 */
export function predictLoss(
  status: Status,
  lead: number,
  observed: Loss | undefined,
  { isKubernetes }: Clients,
): Loss | undefined {
  const { source, promotion_options } = status;
  const isDown = hasLostSource(status) || source.cluster_id === '0';
  const canFailOver = ['following', 'rehearsing', 'unconnected'].includes(situationOf(status));
  if (!(canFailOver && dependsOnLoss(failoverWith(promotion_options)))) return undefined;
  if (isKubernetes) return 'kubernetes';
  if (!isDown || source.kind === 'zookeeper') return undefined;
  return lead > 0 ? 'known' : observed;
}

/**
 * Returns the restarts that a failover with these options would need now.
 *
 * @param margin from `predictMargin`
 * @param skipEffect for the outage so far
 * @param lostAfter when replication was last caught up, if the source is down
 */
export function predictRestarts(
  { mode, tokens, source }: Pick<Status, 'mode' | 'tokens'> & Partial<Pick<Status, 'source'>>,
  known: Known,
  request: PromotionRequest,
  margin: number,
  skipEffect?: SkipEffect,
  lostAfter?: string,
): readonly Restart[] {
  const { clients } = known;
  const revisions = skipEffect === 'falls-short' ? 'low' : predictRevisions(known, request, margin);
  const mirror = modeFacts({ mode }).sharesRevisions ? undefined : { revisions, tokens };
  const facts = { clients, request, mirror, skipEffect, isWatch: source?.kind === 'watch' };
  const lost = lostAfter === undefined ? undefined : { after: lostAfter };
  return findRestarts({ ...facts, lost, isFailover: true, isDone: false });
}

/** Returns how many revisions a mirror's failover would add for writes that never arrived. */
export function predictMargin(
  status: Status,
  sourceRate: number | undefined,
  nowMs: number,
): number {
  const msSinceCaughtUp = outageMsOf(status, nowMs) ?? ASSUMED_OUTAGE_MS;
  return unseenMargin({ isSourceAnswering: false, msSinceCaughtUp, sourceRate });
}

/** Returns undefined while the source is up. */
export function outageMsOf(status: Status, nowMs: number): number | undefined {
  const { source, caught_up_at } = status;
  const isLost = hasLostSource(status) || source.caught_up_seconds === undefined;
  return isLost && caught_up_at ? Math.max(0, nowMs - Date.parse(caught_up_at)) : undefined;
}

/** Returns how far a mirror's revision is below the source's, or undefined while that is unknown. */
export function revisionGapOf({ destination, positions }: Status): number | 'high' | undefined {
  if (destination.revision_state === 'high') return 'high';
  return destination.revision_state && positions.source_revision - destination.revision;
}

function predictRevisions(
  { revisionGap, keys }: Known,
  request: PromotionRequest,
  margin: number,
): MirrorOutcome['revisions'] {
  if (revisionGap === 'high') return revisionGap;
  const writes = Math.max(0, revisionGap + margin) + keys / KEYS_PER_WRITE;
  const isRaised =
    request.bumpMargin !== undefined || (request.bumpLimit > 0 && fitsBumpLimit(writes, request));
  return isRaised ? 'raised' : 'low';
}

/** Returns the time after which the source's writes may be missing from the promoted cluster. */
export function cutOffOf(
  { promoted_at = '' }: PromotionStatus,
  { caught_up_at, replicated_at }: Status,
): string | undefined {
  // Until it is removed, the learner may catch up with a source that has returned.
  return Date.parse(caught_up_at ?? '') > Date.parse(promoted_at) ? replicated_at : caught_up_at;
}

/** Returns the promotion's status, with its restarts once clients can switch or a dry run has ended. */
export function withRestarts(
  status: PromotionStatus,
  promotion: Pick<Promotion, 'effective' | 'isRecalled' | 'mirror' | 'skipEffect'>,
  clients: Clients,
  { isWatch, caughtUpAt }: { readonly isWatch: boolean; readonly caughtUpAt?: string | undefined },
): PromotionStatus {
  const { effective: request, isRecalled, mirror, skipEffect } = promotion;
  const wasFinished = status.promoted_before && !isRecalled;
  if (wasFinished || status.rehearsal || mirror === 'migration') return status;
  const isDone = status.complete !== undefined;
  if (!(isDone || (status.dry_run && status.step === 'done'))) return status;
  const isFailover = request.acceptLoss && status.complete !== true;
  // A source that responds is followed beyond the end of replication.
  const after = status.source_answers ? undefined : caughtUpAt;
  const lost = isFailover ? { after } : undefined;
  const facts = { clients, request, isFailover, isDone, mirror, skipEffect, isWatch, lost };
  return {
    ...status,
    restarts: findRestarts(facts),
    grace_warnings: findGraceWarnings(clients, request, mirror?.lockKey),
  };
}

/**
 * A switchover costs a client what a replica's planned promotion does, except that it may stay at
 * the old source. Pure.
 */
export function findSwitchoverRestarts(clients: Clients): readonly Restart[] {
  const planned = { request: failoverWith(), isFailover: false, isDone: true, mirror: undefined };
  return findRestarts({ ...planned, clients }).filter(({ kind }) => kind !== 'discovery');
}
