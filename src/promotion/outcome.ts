import { SyncerError } from '../base/errors/errors.ts';
import type { PromotionRequest, PromotionStatus } from './types.ts';

/** What a request has made of the standby. The JSON uses the same fields for the last two kinds. */
export type PromotionOutcome =
  /** Nothing so far, or it was refused, or a dry run. */
  | { readonly kind: 'none' }
  /** `seconds` is how long clients would have waited; undefined if the failover has not finished. */
  | { readonly kind: 'rehearsal'; readonly startedAt: string; readonly seconds: number | undefined }
  /** `isLossless` is undefined until clients can switch. */
  | {
      readonly kind: 'promotion';
      readonly promotedAt: string;
      readonly isLossless: boolean | undefined;
    };

export function outcomeOf(status: Partial<PromotionStatus> = {}): PromotionOutcome {
  const { promoted_at: at, rehearsal, seconds, complete } = status;
  if (at === undefined) return { kind: 'none' };
  return rehearsal
    ? { kind: 'rehearsal', startedAt: at, seconds }
    : { kind: 'promotion', promotedAt: at, isLossless: complete };
}

/** True once clients can switch to the standby, which is never so in a rehearsal. */
export function isPromotionComplete(status: Partial<PromotionStatus>): boolean {
  const outcome = outcomeOf(status);
  return outcome.kind === 'promotion' && outcome.isLossless !== undefined;
}

/**
 * A service that has just started finishes an interrupted rehearsal in place of a waiting request.
 * Throws if that has happened to a real promotion, which must not report the rehearsal's success.
 */
export function requireOwnOutcome(request: PromotionRequest, status: PromotionStatus): void {
  if (outcomeOf(status).kind === 'rehearsal' && !request.rehearsal) throw foundRehearsing();
}

export function foundRehearsing(): SyncerError {
  const text =
    'nothing was promoted, because etcd-syncer has only now found the standby in a rehearsal: fail over with `etcd-syncer promote --accept-loss`, or end it with `etcd-syncer rehearse --end`';
  return new SyncerError('PROMOTE_UNDER_WAY', text);
}
