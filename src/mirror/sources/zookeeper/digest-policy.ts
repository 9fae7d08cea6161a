/**
 * Minimum interval between snapshots that are requested because of a digest mismatch, and between
 * reports.
 */
const INTERVAL_MS = 3_600_000;

/** `snapshot`: request a new one. `report`: continue without digest verification, and warn. */
export type DigestAction = 'none' | 'snapshot' | 'report';

/**
 * Decides what to do when the digest (ZooKeeper's checksum of the whole tree) that the leader sends
 * with a transaction differs from the local one. One snapshot repairs any fault in the local copy.
 * A mismatch that survives it comes from the leader (a JVM charset other than UTF-8, or a digest
 * that has drifted from its tree), and more snapshots would only load the leader and stall
 * replication.
 */
export class DigestPolicy {
  #snapshotMs = Number.NEGATIVE_INFINITY;
  #reportedMs = Number.NEGATIVE_INFINITY;
  /** The current mismatch is accepted; it stays so until the digests are equal again. */
  #isAccepted = false;

  /** @param canSnapshot false while the previous snapshot is still being processed, or is too recent */
  decide(differs: boolean, canSnapshot: boolean, nowMs: number): DigestAction {
    if (!differs) this.#isAccepted = false;
    if (!differs || this.#isAccepted) return 'none';
    if (nowMs - this.#snapshotMs >= INTERVAL_MS) {
      if (!canSnapshot) return 'none';
      this.#snapshotMs = nowMs;
      return 'snapshot';
    }
    this.#isAccepted = true;
    if (nowMs - this.#reportedMs < INTERVAL_MS) return 'none';
    this.#reportedMs = nowMs;
    return 'report';
  }
}
