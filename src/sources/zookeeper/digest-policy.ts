/** The least time between two snapshots that are requested because of a digest mismatch, and between two reports. */
const INTERVAL_MS = 3_600_000;

/** `snapshot`: request a new one. `report`: continue without the proof, and say so. */
export type DigestAction = 'none' | 'snapshot' | 'report';

/**
 * Decides what to do when the leader's digest differs from ours. A fault in our copy is repaired by one snapshot. A
 * mismatch that survives it is the leader's own (a JVM charset other than UTF-8, or a digest that has drifted from its
 * tree), and more snapshots would only load the leader and stall replication.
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
