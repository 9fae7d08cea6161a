import { SyncerError } from '../../../base/errors/errors.ts';
import { damagedObject, orDamage } from '../format/errors.ts';
import type { SliceHeader } from '../format/header.ts';
import type { Identity } from '../format/keys.ts';
import { sliceName } from '../format/names.ts';
import { openSlice, type SliceContents } from '../format/slice.ts';
import type { Downloads } from './downloads.ts';

/**
 * A slice whose number is a multiple of `step` may be a joined one. `ahead` of them are downloaded at
 * once, and are wasted if the reader stops earlier.
 */
const LEVELS = [
  { step: 1_024, ahead: 2 },
  { step: 32, ahead: 4 },
  { step: 1, ahead: 16 },
];

export interface OpenSlice extends SliceContents {
  readonly header: SliceHeader;
}

/** The slices of one timeline. */
export class ChainReader {
  readonly end: SliceHeader;
  readonly #downloads: Downloads;
  readonly #identities: readonly Identity[];

  constructor(end: SliceHeader, downloads: Downloads, identities: readonly Identity[]) {
    this.end = end;
    this.#downloads = downloads;
    this.#identities = identities;
  }

  /** Throws ARCHIVE_DAMAGED or ARCHIVE_KEY. */
  async open(number: number): Promise<OpenSlice> {
    const sealed = await this.#downloads.slice(number);
    const { header } = sealed;
    if (originOf(header) !== originOf(this.end))
      throw damagedObject(sliceName(number), 'belongs to another archive');
    return { header, ...(await openSlice(sealed, this.#identities)) };
  }

  /**
   * Yields the fewest slices that have the contents from `from` to the end, and then throws if one is
   * damaged. The first may begin earlier. Only its successor shows that a slice has not been replaced,
   * so each is held back until that has been read.
   */
  async *slices(from: number): AsyncGenerator<OpenSlice> {
    let held: OpenSlice | undefined;
    for await (const next of this.#cover(from, this.end.number, LEVELS)) {
      if (next instanceof SyncerError) {
        if (held) yield held;
        throw next;
      }
      if (held && next.header.previous !== held.header.id) {
        const reason = `is not the predecessor of ${sliceName(next.header.number)}: one of them has been replaced`;
        throw damagedObject(sliceName(held.header.number), reason);
      }
      if (held) yield held;
      held = next;
    }
    if (held) yield held;
  }

  /** The finer levels supply what a slice does not repeat, which is everything if it is damaged. */
  async *#cover(
    from: number,
    to: number,
    [level, ...finer]: typeof LEVELS,
  ): AsyncGenerator<OpenSlice | SyncerError> {
    if (level === undefined) return;
    const { step, ahead } = level;
    const prefetches: Promise<void>[] = [];
    let next = from;
    let requested = Math.ceil(from / step) * step;
    try {
      for (let number = requested; number <= to; number += step) {
        for (; requested <= to && requested < number + ahead * step; requested += step)
          prefetches.push(this.#downloads.prefetch(requested));
        const slice = await orDamage(this.open(number));
        await prefetches.shift();
        const first = slice instanceof SyncerError ? number : slice.header.first;
        yield* this.#cover(next, first - 1, finer);
        yield slice;
        next = number + 1;
      }
      yield* this.#cover(next, to, finer);
    } finally {
      // Nothing may write to the workspace once its owner has finished.
      await Promise.all(prefetches);
    }
  }
}

/** With the keys, because anyone can make a slice that is not encrypted. */
function originOf({ cluster, timeline, began, writer, keys }: SliceHeader): string {
  return [cluster, timeline, began, writer, keys].join();
}
