import { TAKEOVER_GRACE_MS } from '../../server/takeover-grace.ts';

/** A shorter pause between two polls is no sign of an outage, however short the lease is. */
const MIN_OUTAGE_MS = 1_000;

/**
 * Tells a passive instance that the active one may have lost its lease only because neither could
 * reach the destination. That one still has the learner, and resumes if the leader key stays free.
 */
export class SharedOutage {
  readonly #outageMs: number;
  #last: { readonly hadLeader: boolean; readonly atMs: number } | undefined;
  #graceEndMs = Number.NEGATIVE_INFINITY;

  constructor(leaseTtlMs: number) {
    // Retransmissions can make the active instance's outage twice as long as this one's.
    this.#outageMs = Math.max(MIN_OUTAGE_MS, leaseTtlMs / 2);
  }

  /** Call after each successful read of the leader key. */
  polled(hasLeader: boolean, nowMs: number): void {
    if (this.#last?.hadLeader && nowMs - this.#last.atMs >= this.#outageMs)
      this.#graceEndMs = nowMs + TAKEOVER_GRACE_MS;
    this.#last = { hadLeader: hasLeader, atMs: nowMs };
  }

  mayActiveReturn(nowMs: number): boolean {
    return nowMs < this.#graceEndMs;
  }
}
