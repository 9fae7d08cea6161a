import { SyncerError } from '../../../base/errors/errors.ts';
import { startTask } from '../../../base/tasks.ts';
import type { Entry } from '../../../etcd/wire/types.ts';
import type { SourceFacts } from '../../store/source-facts.ts';
import { type TimeMark, TimeMarks } from '../../store/time-marks.ts';
import { damagedObject, orDamage } from '../format/errors.ts';
import type { Damage } from '../format/header.ts';
import { type ArchivedBase, sliceName } from '../format/names.ts';
import type { ChainReader, OpenSlice } from './chain-reader.ts';

const DIFFERS =
  'a proof has found that this part of the archive differs from the primary. If the primary was the one at fault, add --archive-as-of with a time before that proof';

export interface RunOptions {
  /** See `timeLimitOf`. */
  readonly limitMs: number;
  /** The next moment after a damaged slice that can be restored, if there is one. */
  readonly resumesMs: (damaged: number) => number | undefined;
  /** The first span after the base in which a proof has found a wrong result. */
  readonly wrong: Damage | undefined;
}

/** The slices from a base to the end of its timeline, which are read only as far as they are needed. */
export class SliceRun {
  /** These two grow as slices are read. */
  readonly marks = new TimeMarks();
  readonly readings: SourceFacts['readings'] = [];
  readonly #chain: ChainReader;
  readonly #base: ArchivedBase;
  readonly #options: RunOptions;
  /** The first slice whose marks have not been read. */
  #unread: number;

  constructor(chain: ChainReader, base: ArchivedBase, options: RunOptions) {
    this.#chain = chain;
    this.#base = base;
    this.#options = options;
    this.#unread = base.firstSlice;
  }

  /** See `Timeline.marks`. */
  async readMarks(untilMs: number): Promise<TimeMarks> {
    const damage = await this.#readUntil(({ timeMs, isLate }) => timeMs > untilMs && !isLate);
    const reachedMs = Math.max(this.marks.last?.timeMs ?? 0, this.#base.timeMs);
    if (damage && reachedMs < untilMs) throw damage;
    return this.marks;
  }

  /** Yields the entries after the base. Throws ARCHIVE_DAMAGED, with the nearest moments. */
  async *entries(): AsyncGenerator<readonly Entry[]> {
    const { wrong, resumesMs } = this.#options;
    let { index } = this.#base;
    for await (const slice of this.#slices(this.#base.firstSlice)) {
      const { number, after, last } = slice.header;
      if (last <= index) continue;
      if (after > index)
        throw damagedObject(sliceName(number), `lacks entries ${index + 1} to ${after}`);
      // An entry's mark may be in a later slice. If that is damaged, this loop will say so.
      await this.#readUntil(mark => mark.index >= last);
      // A joined slice may begin before the span, so the span's time decides.
      const end = wrong && number >= wrong.first ? this.marks.indexAt(wrong.intact_ms) : last;
      yield slice.entries.slice(index - after, Math.max(index, end) - after);
      if (wrong && end < last) {
        const error = new SyncerError('ARCHIVE_DAMAGED', DIFFERS);
        throw withNearest(error, [
          Math.max(wrong.intact_ms, this.#base.timeMs),
          resumesMs(wrong.last),
        ]);
      }
      index = last;
    }
  }

  /** Returns the damage that has ended the reading early. */
  async #readUntil(isEnough: (last: TimeMark) => boolean): Promise<SyncerError | undefined> {
    const hasEnough = (): boolean => this.marks.last !== undefined && isEnough(this.marks.last);
    if (hasEnough()) return undefined;
    const read = async (): Promise<undefined> => {
      using task = startTask("reading the archive's times", 'entries');
      for await (const { header } of this.#slices(this.#unread)) {
        if (hasEnough()) return;
        task.report(Math.max(0, header.last - this.#base.index));
      }
    };
    return await orDamage(read());
  }

  async *#slices(from: number): AsyncGenerator<OpenSlice> {
    try {
      for await (const slice of this.#chain.slices(from)) {
        if (slice.header.number >= this.#unread) this.#add(slice);
        yield slice;
      }
    } catch (error) {
      if (!(error instanceof SyncerError) || error.code !== 'ARCHIVE_DAMAGED') throw error;
      const intactMs = Math.max(this.marks.last?.timeMs ?? 0, this.#base.timeMs);
      throw withNearest(error, [intactMs, this.#options.resumesMs(this.#unread)]);
    }
  }

  #add({ header, facts, marks }: OpenSlice): void {
    const { limitMs } = this.#options;
    // A joined slice may repeat marks that have been read.
    const known = header.first < this.#unread ? this.marks.last : undefined;
    for (const mark of marks) {
      if (known && mark.timeMs <= known.timeMs && mark.index <= known.index) continue;
      if (this.marks.last === undefined) this.#begin(mark);
      this.marks.append(mark.timeMs > limitMs ? { ...mark, timeMs: limitMs, isLate: true } : mark);
    }
    for (const reading of facts.readings) this.readings.push(reading);
    this.#unread = header.number + 1;
  }

  /** The base's own mark may be in an earlier slice. Without one, rest after it would look like a gap. */
  #begin(first: TimeMark): void {
    const { index, timeMs } = this.#base;
    if (first.index >= index && first.timeMs > timeMs)
      this.marks.append({ index, timeMs, isLate: true });
  }
}

/** Adds the moments that can be restored in spite of the damage. */
export function withNearest(
  damage: SyncerError,
  moments: readonly (number | undefined)[],
): SyncerError {
  const times = moments.flatMap(ms => (ms === undefined ? [] : new Date(ms).toISOString()));
  const advice =
    times.length > 0
      ? `The nearest that can be restored: ${times.join(' and ')}.`
      : 'The archive has no other base.';
  return new SyncerError(damage.code, `${damage.message}.\n${advice}`, damage.details);
}
