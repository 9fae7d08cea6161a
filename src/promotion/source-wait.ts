/** A source that has not responded for this long counts as down. */
export const SOURCE_TIMEOUT_MS = 5_000;
/** The shortest wait: enough for a TLS handshake and a request between continents. */
export const SOURCE_PROBE_MS = 750;

/**
 * Returns how long a failover waits for the source's response. Earlier silence counts towards the
 * timeout, but a short wait always remains, because the source may have just returned. A caller
 * that sees any sign of life during that wait must allow the full timeout.
 *
 * @param silentMs how long the source has been silent while a message from it was due, or undefined
 *   if that is unknown. Time during which no process was listening does not count.
 */
export function sourceWaitMs(silentMs: number | undefined): number {
  return Math.max(SOURCE_PROBE_MS, SOURCE_TIMEOUT_MS - Math.max(0, silentMs ?? 0));
}
