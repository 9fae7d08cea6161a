import { SyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { Condition } from '../../base/util/condition.ts';
import type { Entry, Message } from '../../etcd/wire/types.ts';
import type { Learner } from '../../raft/learner.ts';
import { requestId } from '../membership/request-id.ts';
import type { PeerTracker } from './peer-tracker.ts';

/** How often the removal proposal is repeated, since a leader change can drop it. */
const REPROPOSE_MS = 500;

interface LearnerWatchOptions {
  readonly memberId: bigint;
  readonly learner: Learner;
  readonly peers: PeerTracker;
  readonly propose: (message: Message | undefined) => void;
  readonly report: (error: SyncerError) => void;
  /** Called when the learner has been removed. No more entries will arrive. */
  readonly onEnd: (error: SyncerError) => void;
  readonly onPeers: () => void;
}

/**
 * Reacts to membership changes that affect the learner. A learner that is promoted to voter counts
 * towards the source's quorum, which must never depend on etcd-syncer, so it removes itself
 * immediately (invariant 7 of docs/internals/architecture.md).
 */
export class LearnerWatch {
  readonly #options: LearnerWatchOptions;
  #isPromoted = false;
  readonly #removal = new Condition();
  #isRemoved = false;
  #timer: NodeJS.Timeout | undefined;

  constructor(options: LearnerWatchOptions) {
    this.#options = options;
  }

  /** True if the learner has become a voter and is removing itself. */
  get isPromoted(): boolean {
    return this.#isPromoted;
  }

  /** Handles a committed conf change. */
  handleConfChange(entry: Entry): void {
    const { peers, onPeers } = this.#options;
    const change = peers.apply(entry);
    if (change === 'removed') this.#handleRemoved('the learner was removed from the primary');
    else if (change === 'promoted') this.handlePromoted();
    else if (change === 'peers') onPeers();
  }

  /**
   * Handles a member list reported by a source member. The entry that promotes the learner may
   * never arrive, because the local log is full or a snapshot covers it. A stale list is safe to
   * use, since a voter never becomes a learner again.
   */
  handleMemberList(members: readonly Member[]): void {
    const { memberId, peers, onPeers } = this.#options;
    if (peers.merge(members)) onPeers();
    if (members.some(({ id, isLearner }) => id === memberId && !isLearner)) this.handlePromoted();
  }

  /** Handles a member's report, on its stream, that the learner was removed. */
  removedBy(member: bigint): void {
    this.#handleRemoved(`member ${member.toString(16)} reports that the learner was removed`);
  }

  handlePromoted(): void {
    if (this.#isPromoted) return;
    this.#isPromoted = true;
    this.#options.learner.markPromoted();
    this.#options.report(
      new SyncerError(
        'SEAT_PROMOTED',
        'the learner was promoted to voter; removing it from the primary',
      ),
    );
    this.#proposeRemoval();
  }

  /** Proposes the learner's removal. Returns false if the removal was not observed in time. */
  async leave(timeoutMs: number, signal: AbortSignal): Promise<boolean> {
    if (this.#isRemoved) return true;
    this.#proposeRemoval();
    try {
      // An aborted signal counts as a timeout.
      return await this.#removal
        .until(() => this.#isRemoved, { signal, timeoutMs })
        .catch(() => false);
    } finally {
      // A voter must keep trying to leave.
      if (!this.#isPromoted) this.stop();
    }
  }

  stop(): void {
    clearTimeout(this.#timer);
  }

  #handleRemoved(text: string): void {
    this.#isRemoved = true;
    this.#removal.notify();
    this.#options.onEnd(
      this.#isPromoted
        ? new SyncerError(
            'SEAT_PROMOTED',
            'the learner was promoted to voter and has removed itself',
          )
        : new SyncerError('SEAT_REMOVED', text),
    );
  }

  #proposeRemoval(): void {
    const { learner, memberId, propose } = this.#options;
    // `leave` may be called while a voter is already leaving, and `stop` clears only one timer.
    clearTimeout(this.#timer);
    propose(learner.proposals.leave(requestId(memberId)));
    this.#timer = setTimeout(() => this.#proposeRemoval(), REPROPOSE_MS);
  }
}
