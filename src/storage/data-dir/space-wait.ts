import { backoffMs } from '../../base/util/backoff.ts';
import { freeBytes } from '../../base/util/files.ts';
import { pause } from '../../base/util/pause.ts';

const POLL_MS = 1_000;
/** Enough to open the log and the state, and to trim the log once its entries are written. */
const MIN_FREE_BYTES = 16 * 1024 ** 2;
const BACKOFF = { firstMs: 10_000, maxMs: 300_000 };

/**
 * Waits for a full disk to have space. It backs off if that space is soon used up again, so that the
 * source does not resend its data over and over.
 */
export class SpaceWait {
  #failures = 0;
  #resumedMs = 0;

  /** @param isUrgent ends the wait even without space */
  async wait(dir: string, signal: AbortSignal, isUrgent?: () => boolean): Promise<void> {
    if (performance.now() - this.#resumedMs > BACKOFF.maxMs) this.#failures = 0;
    this.#failures += 1;
    const dueMs = performance.now() + backoffMs(this.#failures, BACKOFF) - BACKOFF.firstMs;
    const mayResume = async (): Promise<boolean> =>
      performance.now() >= dueMs && (await freeBytes(dir)) >= MIN_FREE_BYTES;
    do {
      await pause(POLL_MS, signal);
    } while (!(isUrgent?.() || (await mayResume())));
    this.#resumedMs = performance.now();
  }
}
