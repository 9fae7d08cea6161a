import { SyncerError } from '../../../../base/errors/errors.ts';
import type { Entry } from '../../../../etcd/wire/types.ts';
import type { SegmentedLog } from '../../../../storage/log/segmented-log.ts';

/**
 * Reads committed entries in batches, prefetching the next batch while the caller processes the
 * current one. Committed entries never change, so a prefetched batch cannot go stale.
 */
export class ReadAhead {
  readonly #log: Pick<SegmentedLog, 'read'>;
  readonly #batchBytes: number;
  #prefetch: { readonly from: number; readonly batch: Promise<Entry[] | undefined> } | undefined;

  /** @param batchBytes approximate size of each read */
  constructor(log: Pick<SegmentedLog, 'read'>, batchBytes: number) {
    this.#log = log;
    this.#batchBytes = batchBytes;
  }

  /**
   * Returns at least one entry, starting at `from` and ending at or before `to`. `to` must be
   * committed.
   */
  async read(from: number, to: number): Promise<Entry[]> {
    const prefetch = this.#prefetch;
    this.#prefetch = undefined;
    const batch = prefetch?.from === from ? await prefetch.batch : undefined;
    const fetched = batch ?? (await this.#readBatch(from, to));
    const exceedsRange = (fetched.at(-1)?.index ?? 0) > to;
    const entries = exceedsRange ? fetched.filter(({ index }) => index <= to) : fetched;
    const next = from + entries.length;
    if (next <= to) {
      // A failed prefetch is ignored. The next call repeats the read and gets the error then.
      this.#prefetch = { from: next, batch: this.#readBatch(next, to).catch(() => undefined) };
    }
    return entries;
  }

  async #readBatch(from: number, to: number): Promise<Entry[]> {
    const entries = await this.#log.read(from, to, this.#batchBytes);
    const gap = entries.findIndex(({ index }, i) => index !== from + i);
    if (gap < 0) return entries;
    const text = `the log returned entry ${entries[gap]?.index} instead of ${from + gap}`;
    throw new SyncerError('INTERNAL', text);
  }
}
