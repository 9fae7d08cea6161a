import { setTimeout as sleep } from 'node:timers/promises';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { LearnerMembership } from './learner-member.ts';

/** How often a silent source is polled for the learner. */
const POLL_MS = 10_000;

interface LearnerLossOptions {
  readonly memberId: bigint;
  readonly find: () => Promise<LearnerMembership>;
  /** Milliseconds since the last message from the source; undefined before the first. */
  readonly silentMs: () => number | undefined;
  readonly signal: AbortSignal;
}

/**
 * Waits until the source has forgotten the learner without removing it, as happens after a restore
 * from backup. The members then reject its streams like those of any unknown peer, and there is no
 * other signal. Polls only while the source is silent, and requires two results in a row, because a
 * member that has just started may list an outdated membership.
 *
 * Resolves with a SEAT_REMOVED or SOURCE_CLUSTER_MISMATCH error, or with undefined if the signal is
 * aborted first.
 */
export async function waitForLearnerLoss(
  options: LearnerLossOptions,
): Promise<SyncerError | undefined> {
  const { silentMs, signal } = options;
  let previous: SyncerError | undefined;
  for (;;) {
    // `sleep` rejects only on abort, which is checked next.
    await sleep(POLL_MS, undefined, { signal }).catch(() => undefined);
    if (signal.aborted) return undefined;
    const isSilent = (silentMs() ?? Number.POSITIVE_INFINITY) > POLL_MS;
    const found = isSilent ? await checkForLoss(options) : undefined;
    if (found !== undefined && previous !== undefined) return found;
    previous = found;
  }
}

async function checkForLoss({
  memberId,
  find,
}: LearnerLossOptions): Promise<SyncerError | undefined> {
  try {
    const membership = await find();
    return membership.memberId === memberId
      ? undefined
      : learnerLost('a different member has its peer URL');
  } catch (cause) {
    const error = toSyncerError(cause);
    if (error.code === 'SEAT_MISSING') return learnerLost('no member has its peer URL');
    return error.code === 'SOURCE_CLUSTER_MISMATCH' ? error : undefined;
  }
}

function learnerLost(reason: string): SyncerError {
  const text = `the primary no longer knows the learner, and may have been restored from a backup: ${reason}`;
  return new SyncerError('SEAT_REMOVED', text);
}
