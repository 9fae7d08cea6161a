/**
 * Tells from one term's heartbeats whether the leader has the committed local entries, even after it has
 * discarded them from its log.
 *
 * A heartbeat's commit index never exceeds what the learner has acknowledged to that leader, and the
 * leader keeps that number only in memory. After a restore, a rollback or --force-new-cluster, it
 * therefore starts at 0, even in a reused term, and rises only as far as the two logs match.
 */
export class LeaderMatch {
  /**
   * What a heartbeat must reach. It is not the current commit index: the later entries came from this
   * leader, which may have missed their acknowledgements.
   */
  #required: number;
  #isProven = false;

  /** @param commit the local commit index before the first message of this leader */
  constructor(commit: number) {
    this.#required = Math.max(commit, 1);
  }

  get isProven(): boolean {
    return this.#isProven;
  }

  observeHeartbeat(commit: number): void {
    this.#isProven = commit >= this.#required;
    this.#required = Math.max(this.#required, commit);
  }
}
