import { TAKEOVER_GRACE_MS } from '../../server/takeover-grace.ts';

/** The times from which the active instance decides whether it has lost the source. */
export interface ContactTimes {
  /**
   * Milliseconds since the instance became active or added its learner. Negative while it is still
   * waiting to add one.
   */
  readonly activeMs: number;
  /**
   * Milliseconds since the last message from a source member. Undefined if none has arrived since
   * this instance became active.
   */
  readonly silentMs: number | undefined;
}

/**
 * Heartbeat intervals of silence after which the source counts as lost. For etcd the interval is an
 * election timeout, in which a leader sends several heartbeats. After two of them, the source would
 * have elected a new leader.
 */
const SILENT_INTERVALS = 2;
const MIN_SILENT_MS = 2_000;
/**
 * Timeout for the first message. Adding a learner can be slow, and is refused while a member is
 * down.
 */
const FIRST_CONTACT_MS = 30_000;
/**
 * Minimum time that an instance stays active. Each takeover makes the source add a new learner, so
 * a flapping network must not cause many.
 */
const MIN_ACTIVE_MS = 10_000;

/**
 * Returns true if the active instance has lost the source, and should yield to an instance that can
 * reach it.
 *
 * @param heartbeatIntervalMs the longest interval between two messages from a healthy source
 */
export function hasLostSource(
  { activeMs, silentMs }: ContactTimes,
  heartbeatIntervalMs: number,
): boolean {
  if (silentMs === undefined) return activeMs >= FIRST_CONTACT_MS;
  const limitMs = Math.max(MIN_SILENT_MS, SILENT_INTERVALS * heartbeatIntervalMs);
  return activeMs >= MIN_ACTIVE_MS && silentMs >= limitMs;
}

/**
 * Delays a step-down until the source has stayed silent for a while after another instance reached
 * it. The two may have lost the source together, and the other one may just have recovered first.
 */
export class StepDownGrace {
  /** The first request during the current silence. */
  #requestedMs = Number.NEGATIVE_INFINITY;

  /** Records a request to step down. Returns how much longer the silence must last; 0 if no longer. */
  request(
    { activeMs, silentMs }: ContactTimes,
    heartbeatIntervalMs: number,
    nowMs: number,
  ): number {
    const silentSinceMs = nowMs - Math.min(activeMs, silentMs ?? activeMs);
    if (this.#requestedMs < silentSinceMs) this.#requestedMs = nowMs;
    const graceMs = Math.max(TAKEOVER_GRACE_MS, SILENT_INTERVALS * heartbeatIntervalMs);
    return Math.max(0, this.#requestedMs + graceMs - nowMs);
  }
}
