import { type SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { FROM_KEY } from '../../base/model/ranges.ts';
import { retry } from '../../base/util/retry.ts';
import type { RunContext } from '../../config/context.ts';
import { readHeader } from '../../etcd/client/header.ts';
import { verifyFormerLearner } from '../../learner/membership/former-learner.ts';
import type { LearnerMembership } from '../../learner/membership/learner-member.ts';
import type { SourceAccess } from '../../learner/membership/source-access.ts';
import type { Identity } from '../../storage/data-dir/identity.ts';
import { wasLedSince } from '../core/terms.ts';

/** Rebuilds the learner's membership as it was at the last contact with the source. */
export function formerMembership(
  { clusterId, memberId, peerUrls }: Identity,
  members: readonly bigint[],
): LearnerMembership {
  const others = members.map(id => ({
    id,
    name: '',
    peerUrls: [],
    clientUrls: [],
    isLearner: false,
  }));
  return { clusterId, memberId, peerUrls, others, isVoter: false };
}

interface HistoryCheck {
  readonly source: SourceAccess;
  readonly learner: LearnerMembership;
  /** The learner through which the standby received its entries, if any. */
  readonly formerId: bigint | undefined;
  /** The source's latest term in the local log. */
  readonly knownTerm: number;
  readonly signal: AbortSignal;
  readonly onRetry: (error: SyncerError) => void;
}

/**
 * Standby indexes are derived from source indexes, so the source must still have the same history.
 * Retries while the source is unreachable. Throws SOURCE_HISTORY_DIVERGED.
 */
export async function verifySourceHistory(
  { logger }: RunContext,
  {
    source: { http, client },
    learner: membership,
    formerId,
    knownTerm,
    signal,
    onRetry,
  }: HistoryCheck,
): Promise<void> {
  // A record that was rebuilt from the standby has 0.
  if (!formerId) return;
  const verify = async (): Promise<void> => {
    try {
      await verifyFormerLearner({ http, membership, formerId, signal });
    } catch (error) {
      if (toSyncerError(error).code !== 'SOURCE_HISTORY_DIVERGED' || !client) throw error;
      // A cluster also forgets its learners while it is a standby. A restore never raises its term.
      if (!wasLedSince(knownTerm, (await readHeader(client, FROM_KEY)).term)) throw error;
      logger.warn('the data directory has missed a change of roles: reseeding the standby');
    }
  };
  const what = 'check whether the primary knows the previous learner';
  await retry(verify, { logger, signal, what, onRetry });
}
