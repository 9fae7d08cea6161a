import { Condition } from '../../base/util/condition.ts';
import { entryId, entryOfId } from '../../etcd/wire/entry-id.ts';
import type { Entry, Message } from '../../etcd/wire/types.ts';
import type { Checkpoint, KnownEntry } from '../../mirror/writer/types.ts';
import type { Learner } from '../../raft/learner.ts';
import type { SegmentedLog } from '../../storage/log/segmented-log.ts';

const READ_BYTES = 1024 * 1024;
/** Entries read at a time when searching backwards for one with an ID. Those without are rare, and never many in a row. */
const STEP = 16;
/** A leader sends one append at first, and again with each heartbeat that is answered. */
const MAX_WAITING = 16;
/** How long a destination may take to tell its checkpoint: one that is away must not keep entries from our disk. */
const CLAIM_MS = 5_000;

export interface FirstAppendsOptions {
  readonly learner: Learner;
  readonly log: SegmentedLog;
  /** The destination's checkpoint; undefined until it is claimed. */
  readonly checkpoint: () => Checkpoint | undefined;
  /** Receives the messages that were held back, in their order. */
  readonly deliver: (message: Message) => void;
  readonly onFailed: (error: unknown) => void;
}

/**
 * Holds back the first appends of each leader until the end of our log has been read from disk. The leader must show that
 * it has those entries before anything is taken from it: see HistoryProof.
 */
export class FirstAppends {
  readonly #options: FirstAppendsOptions;
  readonly #claim = new Condition();
  #met = { from: 0n, term: 0 };
  #waiting: Message[] = [];
  #reading: Promise<void> = Promise.resolve();

  constructor(options: FirstAppendsOptions) {
    this.#options = options;
  }

  /** True when the append is held back for later delivery (or dropped, if too many wait). */
  holds(message: Message): boolean {
    if (!this.#isOfNewLeader(message)) return false;
    if (this.#options.log.lastIndex === 0) {
      this.#met = { from: message.from, term: message.term };
      return false;
    }
    if (this.#waiting.length < MAX_WAITING) this.#waiting.push(message);
    if (this.#waiting.length === 1) this.#reading = this.#meet();
    return true;
  }

  /** Notes that the leader has sent a snapshot, after which it has no history to prove. */
  tookSnapshot(): void {
    const { leader, term } = this.#options.learner;
    this.#met = { from: leader, term };
  }

  /** Ends the wait for the destination's checkpoint. */
  checkpointClaimed(): void {
    this.#claim.notify();
  }

  /** Resolves when the log is no longer being read. */
  async idle(): Promise<void> {
    await this.#reading;
  }

  #isOfNewLeader({ from, term }: Message): boolean {
    const isMet = from === this.#met.from && term <= this.#met.term;
    return !isMet && term >= this.#options.learner.term;
  }

  async #meet(): Promise<void> {
    const { learner, log, deliver, onFailed } = this.#options;
    try {
      const end = await this.#endOfLog();
      const messages = this.#waiting;
      this.#waiting = [];
      for (const message of messages) {
        if (this.#isOfNewLeader(message)) {
          this.#met = { from: message.from, term: message.term };
          // A snapshot may have taken the place of the log meanwhile.
          learner.compare(end.last === log.lastIndex ? end.held : []);
        }
        deliver(message);
      }
    } catch (error) {
      onFailed(error);
    }
  }

  /** Reads our log from the last committed entry that has an ID of its own; `held` is empty if no such entry is known. */
  async #endOfLog(): Promise<{ readonly last: number; readonly held: readonly Entry[] }> {
    const { learner, log } = this.#options;
    const { commit } = learner;
    const last = log.lastIndex;
    let held = await this.#read(commit + 1, last);
    for (let to = commit; to > log.base.index; to -= STEP) {
      held = [...(await this.#read(Math.max(log.base.index + 1, to - STEP + 1), to)), ...held];
      const at = held.findLastIndex(entry => entry.index <= commit && entryId(entry) !== 0n);
      if (at >= 0) return { last, held: held.slice(at) };
    }
    const there = await this.#knownThere();
    return { last, held: there === undefined ? [] : [entryOfId(there.index, there.id)] };
  }

  /**
   * The last entry that the destination is known to have, if our log begins after a copy of the state. undefined if the
   * log begins after a snapshot that the destination still lacks: the leader may have dropped entries that old.
   */
  async #knownThere(): Promise<KnownEntry | undefined> {
    const { checkpoint, log } = this.#options;
    await this.#claim.until(() => checkpoint() !== undefined, { timeoutMs: CLAIM_MS });
    const { index = 0, known } = checkpoint() ?? {};
    const isThere = index >= log.base.index;
    return isThere && known !== undefined && known.index <= log.base.index ? known : undefined;
  }

  async #read(from: number, to: number): Promise<Entry[]> {
    const entries: Entry[] = [];
    while (from + entries.length <= to) {
      entries.push(...(await this.#options.log.read(from + entries.length, to, READ_BYTES)));
    }
    return entries;
  }
}
