import { SyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { Condition } from '../../base/util/condition.ts';
import type { Entry, Message } from '../../etcd/wire/types.ts';
import type { Learner } from '../../raft/learner.ts';
import type { Membership } from './membership.ts';
import { requestId } from './request-id.ts';

/** Interval at which the proposal to leave is repeated, since it may be lost with a leader. */
const LEAVE_MS = 500;

interface SeatWatchOptions {
  readonly memberId: bigint;
  readonly learner: Learner;
  readonly membership: Membership;
  readonly propose: (message: Message | undefined) => void;
  readonly report: (error: SyncerError) => void;
  /** The seat is gone; nothing more will come. */
  readonly onEnd: (error: SyncerError) => void;
  readonly onPeers: () => void;
}

/**
 * Acts on committed membership entries that concern our seat. A seat that somebody promotes counts for the source's
 * quorum, so it removes itself at once (invariant 7 of docs/internals/way-of-the-data.md).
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

  /** The seat is a voter, about to remove itself. */
  get isPromoted(): boolean {
    return this.#promoted;
  }

  /** Takes a committed conf change. */
  committed(entry: Entry): void {
    const { membership, onPeers } = this.#options;
    const news = membership.apply(entry);
    if (news === 'removed') this.#removed('our seat was removed from the source');
    else if (news === 'promoted') this.promoted();
    else if (news === 'peers') onPeers();
  }

  /**
   * Takes the source's members, as one of them lists them. The entry that promotes us may never reach us: it stands
   * behind a log that is full, or lies within a snapshot. An old list is as good, for no voter becomes a learner again.
   */
  listed(members: readonly Member[]): void {
    const { memberId, membership, onPeers } = this.#options;
    if (membership.listed(members)) onPeers();
    if (members.some(({ id, isLearner }) => id === memberId && !isLearner)) this.promoted();
  }

  /** A member says on its stream that we are removed. */
  removedBy(member: bigint): void {
    this.#removed(`member ${member.toString(16)} says that our seat is removed`);
  }

  promoted(): void {
    if (this.#promoted) return;
    this.#promoted = true;
    this.#options.learner.promoted();
    this.#options.report(
      new SyncerError('SEAT_PROMOTED', 'somebody has promoted our seat: removing it'),
    );
    this.#leave();
  }

  /** Removes the seat on purpose; false when that was not seen in time. */
  async leave(timeoutMs: number, signal: AbortSignal): Promise<boolean> {
    if (this.#isRemoved) return true;
    this.#leave();
    try {
      // A caller that is stopping gets the answer at once.
      return await this.#removal
        .until(() => this.#isRemoved, { signal, timeoutMs })
        .catch(() => false);
    } finally {
      // A voter has to go in any case.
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
        ? new SyncerError('SEAT_PROMOTED', 'the seat was promoted and has removed itself')
        : new SyncerError('SEAT_REMOVED', text),
    );
  }

  #leave(): void {
    const { learner, memberId, propose } = this.#options;
    // A promoted seat may be told to leave as well, and `stop` clears only one timer.
    clearTimeout(this.#timer);
    propose(learner.proposals.leave(requestId(memberId)));
    this.#timer = setTimeout(() => this.#leave(), LEAVE_MS);
  }
}
