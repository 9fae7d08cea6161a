import { onlyReading } from '../../../apply/semantics.ts';
import { agreesBefore, keysToAsk, readingOf } from '../../../apply/settle.ts';
import type { SourceProfile } from '../../../apply/types.ts';
import { errorText, toSyncerError } from '../../../base/errors/errors.ts';
import type { Logger } from '../../../base/logger.ts';
import type { Alternative, Applied, StateReader } from '../../../base/model/changes.ts';
import { isEtcdError } from '../../../etcd/client/grpc-errors.ts';
import { describeEntry } from '../../../etcd/wire/describe.ts';
import type { Entry } from '../../../etcd/wire/types.ts';
import type { SettledReadings } from '../../../storage/data-dir/resolved-entries.ts';
import type { ReferenceMember } from './reference-member.ts';

/** How long a member that could not be asked is left alone, so that later entries do not wait for it in vain. */
const PAUSE_MS = 30_000;
/** Length limit of an entry's description, which may list thousands of operations. */
const MAX_TEXT = 2_000;

interface SettlerOptions {
  /** undefined without --reference-member. */
  readonly reference: ReferenceMember | undefined;
  readonly settled: SettledReadings;
  readonly logger: Logger;
}

/**
 * Decides ambiguous entries as the reference member did; an undecided one is reported and keeps its default reading.
 */
export class Settler {
  readonly #options: SettlerOptions;
  #pausedUntilMs = 0;

  constructor(options: SettlerOptions) {
    this.#options = options;
  }

  /**
   * Returns the profile to apply an entry with. If a reading was settled for it, before a restart or by the replica that
   * writes, only that reading counts, whatever the members run by now; otherwise `profile` is returned.
   */
  profileOf({ index, term }: Entry, profile: SourceProfile): SourceProfile {
    const reading = this.#options.settled.of(index, term);
    return reading === undefined ? profile : onlyReading(reading, profile);
  }

  /**
   * Returns the entry as the reference member has applied it; failing that, reports it and returns `applied`. If there is
   * a reference member, the reading is stored durably in both cases, so a replay gets it without asking again.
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

  /** Returns the reference member's reading, or the reason why there is none: '' when no such member is configured. */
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
      // "Compacted" is an answer, so no pause: the member may still have the revisions of the next entry.
      const isCompacted = isEtcdError(error, 'required revision has been compacted');
      if (!isCompacted) this.#pausedUntilMs = performance.now() + PAUSE_MS;
      return `${toSyncerError(error).code}: ${errorText(error)}`;
    }
  }
}
