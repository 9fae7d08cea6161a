/** The times from which the active instance decides whether it has lost the source. */
export interface Hearing {
  /**
   * Milliseconds since the instance became active or added its learner. Negative while it is still
   * waiting to add one.
   */
  readonly ledMs: number;
  /**
   * Milliseconds since the last message from a source member. Undefined if none has arrived in this
   * term.
   */
  readonly silentMs: number | undefined;
}

/**
 * A leader sends several heartbeats per election timeout. After two timeouts, the source would have
 * elected a new one.
 */
const SILENT_TIMES = 2;
const LEAST_SILENT_MS = 2_000;
/**
 * Timeout for the first message. Adding a learner can be slow, and is refused while a member is
 * down.
 */
const UNHEARD_MS = 30_000;
/**
 * Minimum length of a term. Each takeover costs the source a new learner, so a flapping network
 * must not cause many.
 */
const LEAST_LED_MS = 10_000;

/**
 * Returns true if the active instance has lost the source, and should yield to an instance that can
 * reach it.
 *
 * @param heartbeatIntervalMs the longest interval between two messages from a healthy source
 */
export function isDeaf({ ledMs, silentMs }: Hearing, heardEachMs: number): boolean {
  if (silentMs === undefined) return ledMs >= UNHEARD_MS;
  const limitMs = Math.max(LEAST_SILENT_MS, SILENT_TIMES * heardEachMs);
  return ledMs >= LEAST_LED_MS && silentMs >= limitMs;
}
