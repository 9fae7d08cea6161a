import { SyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { Condition } from '../../base/util/condition.ts';
import type { Entry, Message } from '../../etcd/wire/types.ts';
import type { Learner } from '../../raft/learner.ts';
import type { Membership } from './membership.ts';
import { requestId } from './request-id.ts';

/** How often the removal proposal is repeated, since a leader change can drop it. */
const LEAVE_MS = 500;

interface SeatWatchOptions {
  readonly memberId: bigint;
  readonly learner: Learner;
  readonly membership: Membership;
  readonly propose: (message: Message | undefined) => void;
  readonly report: (error: SyncerError) => void;
  /** Called when the learner has been removed. No more entries will arrive. */
  readonly onEnd: (error: SyncerError) => void;
  readonly onPeers: () => void;
}

/**
 * Reacts to membership changes that affect the learner. A learner that is promoted to voter counts
 * towards the source's quorum, so it removes itself immediately (invariant 7 of
 * docs/internals/way-of-the-data.md).
 */
export class SeatWatch {
  readonly #options: SeatWatchOptions;
  #promoted = false;
  readonly #removal = new Condition();
  #isRemoved = false;
  #timer: NodeJS.Timeout | undefined;

  constructor(options: SeatWatchOptions) {
    this.#options = options;
  }

  /** True if the learner has become a voter and is removing itself. */
  get isPromoted(): boolean {
    return this.#promoted;
  }

  /** Handles a committed conf change. */
  committed(entry: Entry): void {
    const { membership, onPeers } = this.#options;
    const news = membership.apply(entry);
    if (news === 'removed') this.#removed('the learner was removed from the source');
    else if (news === 'promoted') this.promoted();
    else if (news === 'peers') onPeers();
  }

  /**
   * Handles a member list reported by a source member. The entry that promotes the learner may
   * never arrive, because the local log is full or a snapshot covers it. A stale list is safe to
   * use, since a voter never becomes a learner again.
   */
  listed(members: readonly Member[]): void {
    const { memberId, membership, onPeers } = this.#options;
    if (membership.listed(members)) onPeers();
    if (members.some(({ id, isLearner }) => id === memberId && !isLearner)) this.promoted();
  }

  /** Handles a member's report, on its stream, that the learner was removed. */
  removedBy(member: bigint): void {
    this.#removed(`member ${member.toString(16)} reports that the learner was removed`);
  }

  promoted(): void {
    if (this.#promoted) return;
    this.#promoted = true;
    this.#options.learner.promoted();
    this.#options.report(
      new SyncerError('SEAT_PROMOTED', 'the learner was promoted to voter; removing it from the source'),
    );
    this.#leave();
  }

  /** Proposes the learner's removal. Returns false if the removal was not observed in time. */
  async leave(timeoutMs: number, signal: AbortSignal): Promise<boolean> {
    if (this.#isRemoved) return true;
    this.#leave();
    try {
      // An aborted signal counts as a timeout.
      return await this.#removal
        .until(() => this.#isRemoved, { signal, timeoutMs })
        .catch(() => false);
    } finally {
      // A voter must keep trying to leave.
      if (!this.#promoted) this.stop();
    }
  }

  stop(): void {
    clearTimeout(this.#timer);
  }

  #removed(text: string): void {
    this.#isRemoved = true;
    this.#removal.notify();
    this.#options.onEnd(
      this.#promoted
        ? new SyncerError('SEAT_PROMOTED', 'the learner was promoted to voter and has removed itself')
        : new SyncerError('SEAT_REMOVED', text),
    );
  }

  #leave(): void {
    const { learner, memberId, propose } = this.#options;
    // `leave` may be called while a voter is already leaving, and `stop` clears only one timer.
    clearTimeout(this.#timer);
    propose(learner.proposals.leave(requestId(memberId)));
    this.#timer = setTimeout(() => this.#leave(), LEAVE_MS);
  }
}
