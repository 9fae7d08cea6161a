export interface IdentifiedSource {
  readonly clusterId: bigint;
  /** Empty if the source does not list its members. */
  readonly memberIds: readonly bigint[];
}

/** The facts about the source that distinguish it from the destination. */
export interface SourceIdentity {
  readonly clusterId: bigint;
  /** The member ID of etcd-syncer's learner in the source, if it has one. */
  readonly learnerId?: bigint | undefined;
  /**
   * True during a promotion without the source. Nothing is read from it then, so no write can loop
   * back.
   */
  readonly isGone?: boolean;
}
