/** The progress of a promotion, as the leader's record stores it. */
export interface PromotionRecord {
  /** The last entry of the source that the standby gets: it has a history of its own from then on. */
  readonly ended?: number;
  /** Revisions to skip after that entry: the source may have used them before it was lost. */
  readonly owed?: number;
  /** True from the loss of the source until open watches were dealt with. */
  readonly isResetDue?: boolean;
  /** The index at which the log restarted with the standby's own snapshot, to cancel those watches. */
  readonly resetIndex?: number;
}

/**
 * The steps of a promotion that must survive a crash: end replication, skip revisions, cancel watches. The leader marks a
 * step as done in the same record that holds its entries.
 */
export class PromotionState {
  ended: number | undefined;
  owed: number;
  isResetDue: boolean;
  resetIndex: number | undefined;
  /** True when the next record is to end replication. */
  wantsEnd = false;
  /** True when the next record is to restart the log. */
  wantsReset = false;

  constructor({ ended, owed = 0, isResetDue = owed > 0, resetIndex }: PromotionRecord = {}) {
    this.ended = ended;
    this.owed = owed;
    this.isResetDue = isResetDue;
    this.resetIndex = resetIndex;
  }

  requestEnd(owed: number): void {
    this.wantsEnd = true;
    this.owed = owed;
    this.isResetDue = owed > 0;
  }

  markReset(index: number): void {
    this.wantsReset = false;
    this.isResetDue = false;
    this.resetIndex = index;
  }

  /** @param ended takes effect only once the record is on disk, so the record that sets it passes it here */
  record(ended = this.ended): PromotionRecord {
    if (ended === undefined) return {};
    const { owed, isResetDue, resetIndex } = this;
    return {
      ended,
      ...(owed > 0 && { owed }),
      ...(isResetDue && { isResetDue }),
      ...(resetIndex !== undefined && { resetIndex }),
    };
  }
}
