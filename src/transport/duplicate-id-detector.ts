/**
 * Streams that close sooner than this are suspect. Two processes with the same ID displace each
 * other about ten times a second.
 */
const SHORT_LIVED_MS = 1_000;
const SHORT_LIVED_LIMIT = 30;
const WINDOW_MS = 10_000;

/**
 * Detects another process using the same member ID. A member serves only one stream of each kind
 * per ID, so the two keep displacing each other's streams.
 */
export class DuplicateIdDetector {
  #closedAtMs: number[] = [];

  /**
   * Records that a dialed stream has closed. Returns true if so many were short-lived that the ID
   * must be in use elsewhere.
   */
  streamLost(lifetimeMs: number, nowMs: number): boolean {
    if (lifetimeMs > SHORT_LIVED_MS) return false;
    this.#closedAtMs = this.#closedAtMs.filter(at => nowMs - at < WINDOW_MS);
    this.#closedAtMs.push(nowMs);
    if (this.#closedAtMs.length < SHORT_LIVED_LIMIT) return false;
    this.#closedAtMs = [];
    return true;
  }
}
