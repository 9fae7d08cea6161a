import { SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { pause } from '../../base/util/pause.ts';

const GIVE_UP_MS = 60_000;
const MAX_DELAY_MS = 500;

/** Ends one attempt. The next one starts again from what the cluster then says. */
export class Setback extends SyncerError {
  constructor(text: string) {
    super('PEER_UNREACHABLE', text);
  }
}

/** Repeats `attempt` after each setback. The delays are random, so that one of two processes wins. */
export async function repeatAfterSetbacks<T>(
  attempt: () => Promise<T>,
  logger: Logger,
  signal: AbortSignal,
): Promise<T> {
  // The timeouts of the waits do not keep the process alive.
  const timer = setInterval(() => undefined, GIVE_UP_MS);
  let deadlineMs: number | undefined;
  let lastReason = '';
  try {
    for (;;) {
      try {
        return await attempt();
      } catch (error) {
        signal.throwIfAborted();
        deadlineMs ??= performance.now() + GIVE_UP_MS;
        if (!(error instanceof Setback) || performance.now() >= deadlineMs) throw error;
        if (error.message !== lastReason) logger.info({ reason: error.message }, 'trying again');
        lastReason = error.message;
      }
      await pause(Math.random() * MAX_DELAY_MS, signal);
    }
  } finally {
    clearInterval(timer);
  }
}
