import { errorText } from '../../../base/errors/errors.ts';
import { Condition } from '../../../base/util/condition.ts';
import type { FailoverStatus } from '../../../status/failover-status.ts';

/** Anyone may request /status, so this also limits the load on the standby. */
const FRESH_MS = 1_000;
/** Several round trips of a slow line, and less than the status page's timeout. */
const OVERDUE_MS = 3_000;
/** A failure is forgotten if no request repeats the check. */
const FAILURE_MS = 5_000;

/**
 * Confirms on request that a failover would work, because replication takes many seconds to notice
 * a frozen standby. One failed request proves little, so it turns "yes" into "unknown", never "no".
 */
export class SpotCheck {
  readonly #confirm: () => Promise<void>;
  readonly #ended = new Condition();
  /** Present while a check is running. */
  #deadlineMs: number | undefined;
  #endedMs = Number.NEGATIVE_INFINITY;
  #failure: string | undefined;

  constructor(confirm: () => Promise<void>) {
    this.#confirm = confirm;
  }

  /** Withdraws a "yes" if the latest check has failed or is overdue. Starts no check. */
  qualify(status: FailoverStatus): FailoverStatus {
    if (status.answer !== 'yes') return status;
    if (this.#deadlineMs !== undefined && this.#remainingMs <= 0)
      return unconfirmed(`got no response within ${OVERDUE_MS / 1_000} s`);
    return this.#failure !== undefined && performance.now() - this.#endedMs < FAILURE_MS
      ? unconfirmed(`failed: ${this.#failure}`)
      : status;
  }

  /** Starts a check, unless one is running or has just ended. */
  request(): void {
    if (this.#deadlineMs === undefined && performance.now() - this.#endedMs >= FRESH_MS)
      void this.#run();
  }

  /** Resolves once the running check, if any, has ended or is overdue. */
  async settled(): Promise<void> {
    // A timer may fire just before the deadline.
    while (this.#remainingMs > 0)
      await this.#ended.until(() => this.#remainingMs <= 0, { timeoutMs: this.#remainingMs });
  }

  get #remainingMs(): number {
    return this.#deadlineMs === undefined ? 0 : this.#deadlineMs - performance.now();
  }

  async #run(): Promise<void> {
    this.#deadlineMs = performance.now() + OVERDUE_MS;
    this.#failure = await this.#confirm().then(() => undefined, errorText);
    this.#deadlineMs = undefined;
    this.#endedMs = performance.now();
    this.#ended.notify();
  }
}

function unconfirmed(outcome: string): FailoverStatus {
  return { answer: 'unknown', reason: `a check of the standby ${outcome}`, check_failed: true };
}
