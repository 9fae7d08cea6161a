import { setTimeout as sleep } from 'node:timers/promises';

const BEHIND_POLL_MS = 500;

interface PaceOptions {
  /** Keys per second, or 0 for no limit. */
  readonly perSecond: number;
  /**
   * Fraction of the time spent reading, from 0 to 1. A busy cluster responds more slowly, and so
   * gets longer pauses.
   */
  readonly share: number;
  /** Returns true while replication lags so much that reading must pause. */
  readonly isBehind: () => Promise<boolean>;
  /** Monotonic milliseconds. */
  readonly now: () => number;
  readonly sleep: (delayMs: number) => Promise<unknown>;
}

/** Limits on the load that a comparison causes. */
export interface PaceLimits {
  /** Keys per second for each cluster, or 0 for no limit. */
  readonly maxRate: number;
  /** Fraction of the time that may be spent reading each cluster, from 0 to 1. */
  readonly maxLoad: number;
  /** Returns true while replication lags so much that reading must pause. */
  readonly isBehind: () => Promise<boolean>;
  readonly signal: AbortSignal;
}

/** Creates the rate limiter for one cluster, using the real clock. */
export function paceOf({ maxRate, maxLoad, isBehind, signal }: PaceLimits): Pace {
  return new Pace({
    perSecond: maxRate,
    share: maxLoad,
    isBehind,
    now: () => performance.now(),
    sleep: delayMs => sleep(delayMs, undefined, { signal }),
  });
}

/** Limits the rate at which one cluster is read. */
export class Pace {
  readonly #options: PaceOptions;
  #nextReadAtMs = 0;

  constructor(options: PaceOptions) {
    this.#options = options;
  }

  /** Maximum keys per request, so that a low rate does not turn into a series of bursts. */
  get pageKeys(): number {
    const { perSecond } = this.#options;
    return perSecond === 0 ? Number.POSITIVE_INFINITY : Math.max(1, perSecond);
  }

  /**
   * Charges `keys` against the rate, and waits until the limits allow the next read.
   *
   * @param tookMs how long the cluster took to return these keys
   */
  async take(keys: number, tookMs: number): Promise<void> {
    const { perSecond, share, isBehind, now, sleep } = this.#options;
    if (share < 1) await sleep((tookMs * (1 - share)) / share);
    while (await isBehind()) await sleep(BEHIND_POLL_MS);
    if (perSecond === 0) return;
    const nowMs = now();
    const startMs = Math.max(nowMs, this.#nextReadAtMs);
    this.#nextReadAtMs = startMs + (1_000 * keys) / perSecond;
    if (startMs > nowMs) await sleep(startMs - nowMs);
  }
}
