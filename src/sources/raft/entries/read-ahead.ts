import { SyncerError } from '../../../base/errors/errors.ts';
import type { Entry } from '../../../etcd/wire/types.ts';
import type { SegmentedLog } from '../../../storage/log/segmented-log.ts';

/**
 * Reads committed entries in batches, prefetching the next batch while the caller processes the
 * current one. Committed entries never change, so a prefetched batch cannot go stale.
 */
export class ReadAhead {
  readonly #log: Pick<SegmentedLog, 'read'>;
  readonly #pieceBytes: number;
  #ahead: { readonly from: number; readonly piece: Promise<Entry[] | undefined> } | undefined;

  /** @param batchBytes approximate size of each read */
  constructor(log: Pick<SegmentedLog, 'read'>, pieceBytes: number) {
    this.#log = log;
    this.#pieceBytes = pieceBytes;
  }

  /**
   * Returns at least one entry, starting at `from` and ending at or before `to`. `to` must be
   * committed.
   */
  async read(from: number, to: number): Promise<Entry[]> {
    const ahead = this.#ahead;
    this.#ahead = undefined;
    const piece = ahead?.from === from ? await ahead.piece : undefined;
    const whole = piece ?? (await this.#readPiece(from, to));
    const isPast = (whole.at(-1)?.index ?? 0) > to;
    const entries = isPast ? whole.filter(({ index }) => index <= to) : whole;
    const next = from + entries.length;
    if (next <= to) {
      // A failed prefetch is ignored. The next call repeats the read and gets the error then.
      this.#ahead = { from: next, piece: this.#readPiece(next, to).catch(() => undefined) };
    }
    return entries;
  }

  async #readPiece(from: number, to: number): Promise<Entry[]> {
    const entries = await this.#log.read(from, to, this.#pieceBytes);
    const gap = entries.findIndex(({ index }, i) => index !== from + i);
    if (gap < 0) return entries;
    const text = `the log returned entry ${entries[gap]?.index} instead of ${from + gap}`;
    throw new SyncerError('INTERNAL', text);
  }
}
