import { onlyReading } from '../../apply/semantics.ts';
import { agreesBefore, keysToAsk, readingOf } from '../../apply/settle.ts';
import type { SourceProfile } from '../../apply/types.ts';
import type { SettledReadings } from '../../data/settled-readings.ts';
import { isEtcdError } from '../../etcd/grpc-errors.ts';
import type { Alternative, Applied, StateReader } from '../../model/changes.ts';
import { errorText, toSyncerError } from '../../ops/errors.ts';
import type { Logger } from '../../ops/logger.ts';
import { describeEntry } from '../../wire/describe.ts';
import type { Entry } from '../../wire/types.ts';
import type { ReferenceMember } from './reference-member.ts';

/** A member that could not be asked is left alone for so long: the entries behind it wait for nothing. */
const PAUSE_MS = 30_000;
/** Characters kept of a description, which may be that of thousands of operations. */
const MAX_TEXT = 2_000;

interface SettlerOptions {
  /** undefined without --reference-member. */
  readonly reference: ReferenceMember | undefined;
  readonly settled: SettledReadings;
  readonly logger: Logger;
}

/**
 * Decides ambiguous entries as the reference member has; what it can't decide is reported, and stays as it was taken.
 */
export class Settler {
  readonly #options: SettlerOptions;
  #pausedUntilMs = 0;

  constructor(options: SettlerOptions) {
    this.#options = options;
  }

  /**
   * How to apply an entry: by the one reading that was settled before a restart, or by the replica that writes,
   * whatever the members run by now; else as it is given.
   */
  profileOf({ index, term }: Entry, profile: SourceProfile): SourceProfile {
    const reading = this.#options.settled.of(index, term);
    return reading === undefined ? profile : onlyReading(reading, profile);
  }

  /**
   * The entry as the reference member has applied it; or as it is, which is reported. Where there is one to be asked,
   * either is noted durably: whoever applies the entry again does not ask anew, and gets the same.
   *
   * @param durable entries up to it are never applied again. Errors: DATA_DIR.
   */
  async settle(
    entry: Entry,
    applied: Applied,
    before: StateReader,
    durable: number,
  ): Promise<Applied> {
    const { reference, settled, logger } = this.#options;
    const answer = await this.#ask(entry, applied, before);
    const { index, term } = entry;
    const facts = { index, term, entry: describeEntry(entry).slice(0, MAX_TEXT) };
    if (typeof answer === 'string') {
      this.#report(facts, applied, answer);
      const taken = applied.alternatives?.[0];
      if (reference !== undefined && taken !== undefined) {
        await settled.keep({ index, term, reading: taken.reading }, durable);
      }
      return applied;
    }
    const { reading } = answer;
    await settled.keep({ index, term, reading }, durable);
    logger.info({ ...facts, reading }, 'an ambiguous entry is settled by the reference member');
    return answer.applied;
  }

  #report(facts: object, { outcome }: Applied, why: string): void {
    if (outcome.kind !== 'ambiguous') return;
    const { readings, taken } = outcome;
    const reference = why === '' ? {} : { reference: why };
    this.#options.logger.warn(
      { code: 'ENTRY_AMBIGUOUS', ...facts, readings, taken, ...reference },
      'members may disagree on an entry',
    );
  }

  /** Its reading, or why there is none: '' when nobody is there to be asked. */
  async #ask(entry: Entry, applied: Applied, before: StateReader): Promise<Alternative | string> {
    const { reference } = this.#options;
    if (reference === undefined) return '';
    const keys = keysToAsk(applied);
    if (keys.length === 0) return 'the entry changes no keys by any reading';
    if (performance.now() < this.#pausedUntilMs) return 'not asked: it did not answer just now';
    try {
      await reference.hasApplied(entry.index);
      const { revision } = before;
      if (!agreesBefore(await reference.at(revision, keys), before)) {
        return `its keys at revision ${revision} are not ours: it has departed before`;
      }
      const found = readingOf(applied, await reference.at(revision + 1, keys), before);
      return found ?? 'what it holds does not tell';
    } catch (error) {
      // That is an answer: of the next entry it may still know.
      const isCompacted = isEtcdError(error, 'required revision has been compacted');
      if (!isCompacted) this.#pausedUntilMs = performance.now() + PAUSE_MS;
      return `${toSyncerError(error).code}: ${errorText(error)}`;
    }
  }
}
