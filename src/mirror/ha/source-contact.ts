/** The times by which a writer judges whether it hears the source. */
export interface Hearing {
  /** Milliseconds since the writer began to lead or got its seat; below 0 while it waits before taking one. */
  readonly ledMs: number;
  /** Milliseconds since the last message of a member of the source; undefined = none came since the writer leads. */
  readonly silentMs: number | undefined;
}

/** Leaders send heartbeats several times in an election timeout; after two of them the source has another leader. */
const SILENT_TIMES = 2;
const LEAST_SILENT_MS = 2_000;
/** A new seat may take its time, or be refused while a member is down. */
const UNHEARD_MS = 30_000;
/** Least time to lead: each change of writer costs the source a learner, so an unsteady network must not cause many. */
const LEAST_LED_MS = 10_000;

/**
 * True when a writer does not hear the source, so that a replica that reaches it had better write.
 *
 * @param heardEachMs the longest time between two messages of a healthy source
 */
export function isDeaf({ ledMs, silentMs }: Hearing, heardEachMs: number): boolean {
  if (silentMs === undefined) return ledMs >= UNHEARD_MS;
  const limitMs = Math.max(LEAST_SILENT_MS, SILENT_TIMES * heardEachMs);
  return ledMs >= LEAST_LED_MS && silentMs >= limitMs;
}
