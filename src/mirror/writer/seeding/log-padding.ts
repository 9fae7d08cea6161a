import { errorText } from '../../../base/errors/errors.ts';
import type { Logger } from '../../../base/logger.ts';

const MIB = 1024 ** 2;
/** etcd's default for --snapshot-catchup-entries. */
const RETAINED_ENTRIES = 5_000;
/** A copy of up to this size needs no padding. */
const UNPADDED_BYTES = 4 * MIB;
/** The retained entries hold this share of what has been sent, within the following bounds. */
const RETAINED_SHARE = 1 / 3;
const MIN_RETAINED_BYTES = 32 * MIB;
const MAX_RETAINED_BYTES = 96 * MIB;
/** Entries that are sent together share an fsync. */
const ENTRIES_PER_ROUND = 128;
/** After a failure, this many entries are left out, so that timeouts do not hold up the copy. */
const SKIPPED_ENTRIES = RETAINED_ENTRIES;

/**
 * Limits the destination's memory during a copy. Its members keep their latest raft entries in
 * memory, whatever their size, and 5,000 full batches are 2.5 GB. Empty entries between the batches
 * push the older ones out. Smaller batches would too, but they must arrive in order, which allows
 * only a few hundred per second.
 */
export class LogPadding {
  readonly #addEntries: (count: number) => Promise<void>;
  readonly #logger: Logger;
  #sentBytes = 0;
  #owedEntries = 0;
  #round: Promise<void> = Promise.resolve();

  constructor(addEntries: (count: number) => Promise<void>, logger: Logger) {
    this.#addEntries = addEntries;
    this.#logger = logger;
  }

  /** Call it for each batch. Waits only if the previous round is still in flight. Never rejects. */
  async onBatch(bytes: number): Promise<void> {
    this.#sentBytes += bytes;
    if (this.#sentBytes <= UNPADDED_BYTES) return;
    const share = this.#sentBytes * RETAINED_SHARE;
    const retainedBytes = Math.min(MAX_RETAINED_BYTES, Math.max(MIN_RETAINED_BYTES, share));
    // The batch is an entry itself.
    this.#owedEntries += (RETAINED_ENTRIES * bytes) / retainedBytes - 1;
    if (this.#owedEntries >= ENTRIES_PER_ROUND) await this.drain();
    // That round may have failed.
    if (this.#owedEntries >= ENTRIES_PER_ROUND) this.#round = this.#pad();
  }

  async drain(): Promise<void> {
    await this.#round;
  }

  async #pad(): Promise<void> {
    const count = Math.floor(this.#owedEntries);
    this.#owedEntries -= count;
    try {
      await this.#addEntries(count);
    } catch (error) {
      this.#owedEntries = -SKIPPED_ENTRIES;
      const text = "could not pad the standby's raft log, so its members may use more memory";
      this.#logger.warn({ reason: errorText(error) }, text);
    }
  }
}
