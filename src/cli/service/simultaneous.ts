import type { ErrorCode } from '../../base/errors/error-codes.ts';
import { toSyncerError } from '../../base/errors/errors.ts';
import type { RunningSyncer } from '../../server/admin-client.ts';
import type { Status } from '../../server/status/status.ts';
import { follow } from './follow.ts';

const POLL_MS = 200;

interface Operation<Attempt> {
  /** The refusal while another attempt is being planned or is running. */
  readonly busyCode: ErrorCode;
  /** Requests a dry run. */
  readonly check: () => Promise<unknown>;
  readonly attemptOf: (status: Status) => Attempt | undefined;
  /** The latest attempt when this command started. */
  readonly known: Attempt | undefined;
}

/**
 * Finds the switchover or failback that another command has begun at the same time as this one.
 * /status shows it only once it has been planned, so this waits for that. Throws `refusal` if there
 * is none, or if its plan fails.
 */
export async function findSimultaneous<Attempt extends { readonly started_at: string }>(
  running: Pick<RunningSyncer, 'call'>,
  refusal: unknown,
  { busyCode, check, attemptOf, known }: Operation<Attempt>,
  signal = new AbortController().signal,
): Promise<Attempt> {
  const isBusy = (error: unknown): boolean => toSyncerError(error).code === busyCode;
  let isPlanning = isBusy(refusal);
  const polling = { intervalMs: POLL_MS, maxOutageMs: 0, outageText: String, signal };
  return await follow(running, polling, async status => {
    if (status === undefined) return undefined;
    const attempt = attemptOf(status);
    if (attempt !== undefined && attempt.started_at !== known?.started_at) return attempt;
    if (!isPlanning) throw refusal;
    isPlanning = await check().then(() => false, isBusy);
    return undefined;
  });
}
