import { errorText, toSyncerError } from '../../base/errors/errors.ts';
import { startTask } from '../../base/tasks.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { readCheckpoint } from '../../checkpoint/checkpoint.ts';
import type { PromotionRequest } from '../../promotion/types.ts';
import { describeLeftovers, type LeftoverStatus } from '../../status/cleanup-status.ts';
import { ForeignWrites } from '../audit/foreign-writes.ts';
import { type LeftoverOptions, Leftovers } from '../audit/leftovers.ts';
import { readAuditPositions } from '../audit/positions.ts';

/* A promotion looks for a test's leftovers itself, because the audit does not run without the source. */

/** Clients may be waiting, and the result is only a warning. */
const SEARCH_TIMEOUT_MS = 2_000;
const UNKNOWN_LEFTOVERS =
  "the standby may have keys, users or roles that a rehearsal's test has left";

type Purpose = Pick<PromotionRequest, 'dryRun' | 'acceptLoss' | 'rehearsal'>;

/** Returns a warning, if one is due. Never rejects. */
export async function checkLeftovers(
  options: LeftoverOptions,
  request: Purpose,
): Promise<string | undefined> {
  const { client, checkpointKey } = options;
  let leftovers: Leftovers | undefined;
  const uncertainty = await runSearch(request, options.signal, async (signal, startClock) => {
    const { checkpoint } = await readCheckpoint(client, checkpointKey);
    if (checkpoint?.stage.kind !== 'replicating') return;
    leftovers = await Leftovers.open({ ...options, signal }, checkpoint);
    if (leftovers === undefined) return;
    startClock();
    await leftovers.updateWithoutScan();
    if (checkpoint.audited && !leftovers.needsScan) {
      using writes = new ForeignWrites(client, leftovers.prefixes);
      const [{ current }, add] = [await readAuditPositions(options), leftovers.add.bind(leftovers)];
      if (!(await writes.between(checkpoint.audited, current, add, signal)))
        leftovers.needsScan = true;
    }
    await leftovers.update();
  });
  return describeSearch(leftovers?.status, uncertainty);
}

/**
 * Returns the reason if the search did not finish. Never rejects.
 *
 * @param search starts the clock once it has found a rehearsal's record, so that a slow standby is
 *   not taken for one that has none
 */
export async function runSearch(
  { dryRun, acceptLoss, rehearsal }: Purpose,
  stopped: AbortSignal,
  search: (signal: AbortSignal, startClock: () => void) => Promise<void>,
): Promise<string | undefined> {
  using _ = startTask("searching for a rehearsal's leftovers");
  // A failover with a fence command begins with a dry run.
  const isUrgent = !dryRun || (acceptLoss && !rehearsal);
  const limit = new AbortController();
  const signal = AbortSignal.any([stopped, limit.signal]);
  let timer: NodeJS.Timeout | undefined;
  let hasRecord = false;
  const startClock = (): void => {
    hasRecord = true;
    const reason = new Error(`a promotion waits at most ${SEARCH_TIMEOUT_MS / 1_000} s for it`);
    if (isUrgent) timer = setTimeout(() => limit.abort(reason), SEARCH_TIMEOUT_MS);
  };
  try {
    await orAborted(search(signal, startClock), signal);
    return undefined;
  } catch (error) {
    // The promotion itself reports a standby that does not respond at all.
    const isDown = !hasRecord && toSyncerError(error).code === 'DEST_UNREACHABLE';
    return isDown || stopped.aborted ? undefined : `the search did not finish: ${errorText(error)}`;
  } finally {
    clearTimeout(timer);
  }
}

/** @param uncertainty why there may be more than was found */
export function describeSearch(
  found: LeftoverStatus | undefined,
  uncertainty: string | undefined,
): string | undefined {
  if (found) return describeLeftovers({ ...found, more: found.more || uncertainty !== undefined });
  return uncertainty && `${UNKNOWN_LEFTOVERS} (${uncertainty})`;
}
