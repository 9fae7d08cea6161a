import { Condition } from '../../base/util/condition.ts';
import type { Checkpoint, KnownEntry } from '../../checkpoint/types.ts';
import { entryId, placeholderEntry } from '../../etcd/wire/entry-id.ts';
import type { Entry, Message } from '../../etcd/wire/types.ts';
import type { Learner } from '../../raft/learner.ts';
import type { SegmentedLog } from '../../storage/log/segmented-log.ts';

const READ_BYTES = 1024 * 1024;
/**
 * Batch size when scanning backwards for an entry with an ID. Entries without one are rare and
 * never come in long runs.
 */
const SCAN_ENTRIES = 16;
/** A new leader sends one append, and repeats it for each heartbeat response. */
const MAX_WAITING = 16;
/**
 * How long to wait for the destination's checkpoint. An unreachable destination must not stop
 * entries from reaching the local log.
 */
const CHECKPOINT_TIMEOUT_MS = 5_000;

interface LogEnd {
  readonly last: number;
  readonly tail: readonly Entry[];
}

export interface FirstAppendsOptions {
  readonly learner: Learner;
  readonly log: SegmentedLog;
  /**
   * The destination's record of the last entry written to it; undefined until this process has read
   * and acquired it. Replica mode has no such record.
   */
  readonly checkpoint: (() => Checkpoint | undefined) | undefined;
  /** Receives the held messages in their original order. */
  readonly deliver: (message: Message) => void;
  readonly onFailed: (error: unknown) => void;
}

/**
 * Holds back each new leader's first appends until the tail of the local log has been read from
 * disk. A source that was restored from a backup reuses indexes and terms, so raft's own log
 * matching would not notice it. The learner therefore makes the leader resend that tail, and
 * compares the entries' request IDs, before it accepts anything (see `HistoryCheck`).
 */
export class FirstAppends {
  readonly #options: FirstAppendsOptions;
  readonly #checkpointAvailable = new Condition();
  #knownLeader = { from: 0n, term: 0 };
  #waiting: Message[] = [];
  #reading: Promise<void> = Promise.resolve();

  constructor(options: FirstAppendsOptions) {
    this.#options = options;
  }

  /**
   * Returns true if the append was held for later delivery, or dropped because too many are
   * waiting.
   */
  holdBack(message: Message): boolean {
    if (!this.#isFromNewLeader(message)) return false;
    if (this.#options.log.lastIndex === 0) {
      this.#knownLeader = { from: message.from, term: message.term };
      return false;
    }
    if (this.#waiting.length < MAX_WAITING) this.#waiting.push(message);
    if (this.#waiting.length === 1) this.#reading = this.#compareAndDeliver();
    return true;
  }

  /** Records that the leader sent a snapshot, which leaves no local history to compare. */
  snapshotInstalled(): void {
    const { leader, term } = this.#options.learner;
    this.#knownLeader = { from: leader, term };
  }

  /** Wakes the wait for the destination's checkpoint. */
  checkpointAcquired(): void {
    this.#checkpointAvailable.notify();
  }

  /** Resolves once no log read is in flight. */
  async idle(): Promise<void> {
    await this.#reading;
  }

  #isFromNewLeader({ from, term }: Message): boolean {
    const isKnownLeader = from === this.#knownLeader.from && term <= this.#knownLeader.term;
    return !isKnownLeader && term >= this.#options.learner.term;
  }

  async #compareAndDeliver(): Promise<void> {
    const { learner, log, deliver, onFailed } = this.#options;
    try {
      const end = await this.#readTailDespiteTrims();
      const messages = this.#waiting;
      this.#waiting = [];
      for (const message of messages) {
        if (this.#isFromNewLeader(message)) {
          this.#knownLeader = { from: message.from, term: message.term };
          // A snapshot may have replaced the log during the read.
          learner.startHistoryCheck(end.last === log.lastIndex ? end.tail : []);
        }
        deliver(message);
      }
    } catch (error) {
      onFailed(error);
    }
  }

  /** While a backlog is being applied, its segments can be removed in the middle of the read. */
  async #readTailDespiteTrims(): Promise<LogEnd> {
    const { log } = this.#options;
    for (;;) {
      const baseIndex = log.base.index;
      try {
        return await this.#readTail();
      } catch (error) {
        if (log.base.index === baseIndex) throw error;
      }
    }
  }

  /**
   * Reads the log from the last committed entry that has a request ID, which is unique across
   * clusters. If the log has none, falls back to the one in the destination's checkpoint. `tail` is
   * empty if there is neither.
   */
  async #readTail(): Promise<LogEnd> {
    const { learner, log } = this.#options;
    const { commit } = learner;
    const last = log.lastIndex;
    let tail = await this.#read(commit + 1, last);
    for (let to = commit; to > log.base.index; to -= SCAN_ENTRIES) {
      tail = [
        ...(await this.#read(Math.max(log.base.index + 1, to - SCAN_ENTRIES + 1), to)),
        ...tail,
      ];
      const at = tail.findLastIndex(entry => entry.index <= commit && entryId(entry) !== 0n);
      if (at >= 0) return { last, tail: tail.slice(at) };
    }
    const atDestination = await this.#lastEntryAtDestination();
    return {
      last,
      tail:
        atDestination === undefined
          ? []
          : [placeholderEntry(atDestination.index, atDestination.id)],
    };
  }

  /**
   * Returns the last entry that the destination is known to have, for a log that starts after a
   * copy of the state. Returns undefined if the log starts after a snapshot that the destination
   * still lacks, because the leader may have discarded entries that old.
   */
  async #lastEntryAtDestination(): Promise<KnownEntry | undefined> {
    const { checkpoint, log } = this.#options;
    if (checkpoint === undefined) return undefined;
    await this.#checkpointAvailable.until(() => checkpoint() !== undefined, {
      timeoutMs: CHECKPOINT_TIMEOUT_MS,
    });
    const { index = 0, known } = checkpoint() ?? {};
    const hasLogBase = index >= log.base.index;
    return hasLogBase && known !== undefined && known.index <= log.base.index ? known : undefined;
  }

  async #read(from: number, to: number): Promise<Entry[]> {
    const entries: Entry[] = [];
    while (from + entries.length <= to) {
      entries.push(...(await this.#options.log.read(from + entries.length, to, READ_BYTES)));
    }
    return entries;
  }
}
