import { setTimeout as sleep } from 'node:timers/promises';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Seat } from './learner-member.ts';

/** How often a silent source is asked for our seat. */
const ASK_MS = 10_000;

interface SeatLossOptions {
  readonly memberId: bigint;
  /** Errors: those of findSeat. */
  readonly find: () => Promise<Seat>;
  /** Milliseconds since anything was heard of the source; undefined = nothing yet. */
  readonly silentMs: () => number | undefined;
  readonly signal: AbortSignal;
}

/**
 * Waits until the source does not know our seat any more without having removed it, as when it was restored from a backup:
 * its members then refuse our streams as those of any stranger, and nothing else tells. Asks only while the source is
 * silent, and believes the second answer: a member that has just started may list the members of before.
 *
 * Resolves with SEAT_REMOVED or SOURCE_CLUSTER_MISMATCH; with undefined when the signal is aborted before.
 */
export async function seatLost(options: SeatLossOptions): Promise<SyncerError | undefined> {
  const { silentMs, signal } = options;
  let before: SyncerError | undefined;
  for (;;) {
    // `sleep` rejects only on abort, which is checked next.
    await sleep(ASK_MS, undefined, { signal }).catch(() => undefined);
    if (signal.aborted) return undefined;
    const isSilent = (silentMs() ?? Number.POSITIVE_INFINITY) > ASK_MS;
    const found = isSilent ? await lossOf(options) : undefined;
    if (found !== undefined && before !== undefined) return found;
    before = found;
  }
}

async function lossOf({ memberId, find }: SeatLossOptions): Promise<SyncerError | undefined> {
  try {
    const seat = await find();
    return seat.memberId === memberId ? undefined : gone('it has another one with our peer URL');
  } catch (cause) {
    const error = toSyncerError(cause);
    if (error.code === 'SEAT_MISSING') return gone('no member has our peer URL');
    return error.code === 'SOURCE_CLUSTER_MISMATCH' ? error : undefined;
  }
}

function gone(reason: string): SyncerError {
  const text = `the source does not know our seat any more, as after a restore from a backup: ${reason}`;
  return new SyncerError('SEAT_REMOVED', text);
}
