import { isSameEntry, UNKNOWN_TERM } from '../etcd/wire/entry-id.ts';
import type { Entry, Message } from '../etcd/wire/types.ts';

type Verdict =
  /** The entries that the append shares with our log are equal. */
  | { readonly kind: 'same' }
  /** The append begins after entries that were not compared: the leader has to begin earlier. */
  | { readonly kind: 'earlier' }
  /** The leader has another entry with the index and the term of one of ours. */
  | { readonly kind: 'other'; readonly index: number };

/**
 * Checks that our log is a part of a leader's log. raft takes entries of the same index and term for equal, which holds
 * within one history of a cluster. A member that was started with `--force-new-cluster`, or restored from a backup,
 * writes other entries under numbers that were used before. So a leader has to send the end of our log once more, from
 * the last entry that has an ID of its own: a log with that entry also has all before it.
 */
export class HistoryProof {
  readonly #held: readonly Entry[];
  #upTo: number;

  /** @param held the end of our log, one entry at least */
  constructor(held: readonly Entry[]) {
    this.#held = held;
    this.#upTo = this.#first - 1;
  }

  /** Up to here the log of the leader is known to be ours, if it goes so far. */
  get upTo(): number {
    return this.#upTo;
  }

  /** All of our log was compared. */
  get isDone(): boolean {
    return this.#upTo >= this.#first + this.#held.length - 1;
  }

  /** Compares an append with our log where they overlap. Its previous entry must be at most our last one. */
  judge({ index: previous, entries }: Pick<Message, 'index' | 'entries'>): Verdict {
    if (previous > this.#upTo) return { kind: 'earlier' };
    const end = this.#first + this.#held.length - 1;
    const last = Math.min(previous + entries.length, end);
    for (let index = this.#upTo + 1; index <= last; index += 1) {
      const ours = this.#held[index - this.#first] as Entry;
      const theirs = entries[index - previous - 1] as Entry;
      if (ours.term !== UNKNOWN_TERM && ours.term !== theirs.term) {
        // From here on raft replaces ours, or finds that it was committed: nothing is left to compare.
        this.#upTo = end;
        break;
      }
      if (!isSameEntry(ours, theirs)) return { kind: 'other', index };
      this.#upTo = index;
    }
    return { kind: 'same' };
  }

  get #first(): number {
    return (this.#held[0] as Entry).index;
  }
}
