import { isSameEntry, UNKNOWN_TERM } from '../etcd/wire/entry-id.ts';
import type { Entry, Message } from '../etcd/wire/types.ts';

type HistoryCheckResult =
  /** The entries that overlap the local log match it. */
  | { readonly kind: 'same' }
  /**
   * The append starts after entries that have not been compared yet, so the leader must back up.
   */
  | { readonly kind: 'earlier' }
  /** The leader has a different entry with the same index and term as a local one. */
  | { readonly kind: 'other'; readonly index: number };

/**
 * Verifies that the local log is a prefix of the leader's. Raft assumes that entries with the same
 * index and term are equal, but that holds only within one history of a cluster. A member that was
 * started with `--force-new-cluster`, or restored from a backup, reuses indexes and terms for
 * different entries.
 *
 * A leader must therefore resend the tail of the local log, starting at the last entry that has a
 * unique request ID. A log that contains that entry also contains everything before it.
 */
export class HistoryCheck {
  readonly #tail: readonly Entry[];
  #verifiedIndex: number;

  /** @param tail the end of the local log, at least one entry */
  constructor(tail: readonly Entry[]) {
    this.#tail = tail;
    this.#verifiedIndex = this.#firstIndex - 1;
  }

  /**
   * The index up to which the leader's log, if it is that long, is known to match the local log.
   */
  get verifiedIndex(): number {
    return this.#verifiedIndex;
  }

  /** True once the whole tail has been compared. */
  get isDone(): boolean {
    return this.#verifiedIndex >= this.#firstIndex + this.#tail.length - 1;
  }

  /**
   * Compares an append with the local log where they overlap. Its previous index must not exceed
   * the last local index.
   */
  compare({ index: previous, entries }: Pick<Message, 'index' | 'entries'>): HistoryCheckResult {
    if (previous > this.#verifiedIndex) return { kind: 'earlier' };
    const end = this.#firstIndex + this.#tail.length - 1;
    const last = Math.min(previous + entries.length, end);
    for (let index = this.#verifiedIndex + 1; index <= last; index += 1) {
      const local = this.#tail[index - this.#firstIndex] as Entry;
      const remote = entries[index - previous - 1] as Entry;
      if (local.term !== UNKNOWN_TERM && local.term !== remote.term) {
        // The terms differ, so this is an ordinary raft conflict. The learner replaces the local
        // entry, or reports a divergence if that entry was committed. Nothing is left to compare.
        this.#verifiedIndex = end;
        break;
      }
      if (!isSameEntry(local, remote)) return { kind: 'other', index };
      this.#verifiedIndex = index;
    }
    return { kind: 'same' };
  }

  get #firstIndex(): number {
    return (this.#tail[0] as Entry).index;
  }
}
