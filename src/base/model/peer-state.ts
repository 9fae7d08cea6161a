/** A member of the source, and the raft streams between it and the learner. */
export interface PeerState<Id> {
  readonly id: Id;
  /** The address in use or, while the member is down, the one that was tried last. */
  readonly url: string;
  /** Present while `url` is on a fallback path: the address that is preferred to it. */
  readonly preferredUrl?: string | undefined;
  /** Present while the member dials the learner at another URL than the first advertised one. */
  readonly dialsFallbackUrl?: string | undefined;
  /** undefined = not known yet. */
  readonly version: string | undefined;
  /** True if the stream that carries entries is open. The learner dials it. */
  readonly msgappStream: boolean;
  /** True if the stream that carries all other messages is open. The learner dials this one too. */
  readonly messageStream: boolean;
  /** True if the member has dialed the learner, which sends its replies on that stream. */
  readonly servedMessageStream: boolean;
  /**
   * Seconds since the last data from the member, including link heartbeats; undefined = none so
   * far.
   */
  readonly secondsSinceHeard: number | undefined;
  readonly lastError: string | undefined;
}
