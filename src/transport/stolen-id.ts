/**
 * Streams that close sooner than this are suspect. Two processes with the same ID displace each
 * other about ten times a second.
 */
const SHORT_LIFE_MS = 1_000;
const STOLEN_STREAMS = 30;
const STOLEN_WINDOW_MS = 10_000;

/**
 * Detects another process using the same member ID. A member serves only one stream of each kind
 * per ID, so the two keep displacing each other's streams.
 */
export class StolenIdWatch {
  #shortLives: number[] = [];

  /**
   * Records that a dialed stream has closed. Returns true if so many were short-lived that the ID
   * must be in use elsewhere.
   */
  streamLost(lifetimeMs: number, nowMs: number): boolean {
    if (lifetimeMs > SHORT_LIFE_MS) return false;
    this.#shortLives = this.#shortLives.filter(at => nowMs - at < STOLEN_WINDOW_MS);
    this.#shortLives.push(nowMs);
    if (this.#shortLives.length < STOLEN_STREAMS) return false;
    this.#shortLives = [];
    return true;
  }
}
