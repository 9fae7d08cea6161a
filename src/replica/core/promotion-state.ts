import { type EndReason, PROMOTED, rehearsingSince } from './end-reason.ts';
import { RESET_REVISIONS } from './skip-revisions.ts';

/**
 * Which watches a failover leaves working: none, those that are open at the standby
 * (--keep-watches), or also those that resume from a revision of the source (--skip-compaction).
 */
export type KeptWatches = 'none' | 'open' | 'all';

/** The revisions that a failover has yet to skip. `PromotionRecord` explains the fields. */
export interface PendingSkip {
  readonly owed: number;
  readonly jump: number;
}

export interface SkipProgress extends PendingSkip {
  readonly isSkipping: boolean;
  readonly keepsHistory: boolean;
  readonly isResetDue: boolean;
  /** True if the failover has continued without the snapshot that `jump` needs. */
  readonly hasMissedJump: boolean;
}

/**
 * The progress of a promotion in replica mode, stored on disk under these field names as part of
 * the leader's record (../records/leader-record.ts).
 */
export interface PromotionRecord {
  /**
   * The index of the last source entry that the standby receives. After it, their histories
   * diverge.
   */
  readonly ended?: number;
  /**
   * The number of revisions still to skip after that entry, because the source may have issued them
   * before it was lost.
   */
  readonly owed?: number;
  /** True between two rounds of that skip. The standby's revision is then no longer the source's. */
  readonly isSkipping?: boolean;
  /** The revisions that the reset's snapshot skips after those. If present, that snapshot is required. */
  readonly jump?: number;
  /**
   * True from the start of a failover until the watches that are open at the standby have been
   * cancelled, or it was decided not to. Their clients may have seen writes that are now lost.
   * If absent, it is true while revisions are owed.
   */
  readonly isResetDue?: boolean;
  /**
   * The index at which the log restarted with a snapshot of the standby, to cancel those watches.
   */
  readonly resetIndex?: number;
  /** True if no compaction follows the skipped revisions. */
  readonly keepsHistory?: boolean;
  /** The Unix time at which a rehearsal began. Read it through `endReasonIn`. */
  readonly rehearsalMs?: number;
}

/** Returns undefined while replication continues. */
export function endReasonIn({ ended, rehearsalMs }: PromotionRecord): EndReason | undefined {
  if (ended === undefined) return undefined;
  return rehearsalMs === undefined ? PROMOTED : rehearsingSince(rehearsalMs);
}

/**
 * The steps of a promotion that must survive a crash: end replication, skip revisions, cancel
 * watches (the "reset"). The leader marks a step as done in the same record that holds its entries,
 * so a crash cannot separate the two. `PromotionRecord` explains the fields.
 */
export class PromotionState implements SkipProgress {
  ended: number | undefined;
  owed: number;
  isSkipping: boolean;
  jump: number;
  isResetDue: boolean;
  resetIndex: number | undefined;
  keepsHistory: boolean;
  /** Set as soon as the end is requested. */
  endReason: EndReason | undefined;
  /** True if the next record should end replication. */
  wantsEnd = false;
  /** True if the next record should restart the log. */
  wantsReset = false;

  constructor(record: PromotionRecord = {}) {
    const { ended, owed = 0, isResetDue = owed > 0, resetIndex } = record;
    this.ended = ended;
    this.owed = owed;
    this.isSkipping = record.isSkipping === true;
    this.jump = record.jump ?? 0;
    this.isResetDue = isResetDue;
    this.resetIndex = resetIndex;
    this.keepsHistory = record.keepsHistory === true;
    this.endReason = endReasonIn(record);
  }

  /** True while a failover has yet to skip revisions or to cancel watches. */
  get hasStepsLeft(): boolean {
    return this.owed > 0 || this.isResetDue;
  }

  get hasMissedJump(): boolean {
    return this.jump > 0 && !this.hasStepsLeft && this.resetIndex === undefined;
  }

  requestEnd(owed: number, kept: KeptWatches, endReason: EndReason, jump: number): void {
    this.endReason = endReason;
    this.wantsEnd = true;
    this.owed = owed;
    this.jump = jump;
    this.isResetDue = owed > 0 && kept === 'none';
    this.keepsHistory = kept === 'all';
  }

  markSkipped({ owed, jump }: PendingSkip): void {
    this.owed = owed;
    this.isSkipping = owed > 0;
    this.jump = jump;
    this.isResetDue ||= jump > 0;
  }

  /** The jump is final once the reset is recorded, because all members must get the same revision. */
  requestReset(minJump: number): void {
    this.wantsReset = this.isResetDue;
    if (this.wantsReset && minJump > RESET_REVISIONS) this.jump = Math.max(this.jump, minJump);
  }

  markReset(index: number): void {
    this.wantsReset = false;
    this.isResetDue = false;
    this.resetIndex = index;
  }

  /**
   * @param ended passed by the write that ends replication, because the field is set only once that
   *   record is on disk
   */
  record(ended = this.ended): PromotionRecord {
    if (ended === undefined) return {};
    const { owed, isSkipping, jump, isResetDue, resetIndex, keepsHistory, endReason } = this;
    return {
      ended,
      ...(owed > 0 && { owed }),
      ...(isSkipping && { isSkipping }),
      ...(jump > 0 && { jump }),
      ...((isResetDue || owed > 0) && { isResetDue }),
      ...(resetIndex !== undefined && { resetIndex }),
      ...(keepsHistory && { keepsHistory }),
      ...(endReason?.kind === 'rehearsal' && { rehearsalMs: endReason.startedMs }),
    };
  }
}
