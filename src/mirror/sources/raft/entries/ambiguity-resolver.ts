import {
  findMatchingReading,
  keysToCompare,
  matchesPriorState,
} from '../../../../apply/resolve-ambiguity.ts';
import { restrictToReading } from '../../../../apply/semantics.ts';
import type { SourceProfile } from '../../../../apply/types.ts';
import { errorText, toSyncerError } from '../../../../base/errors/errors.ts';
import type { Logger } from '../../../../base/logger.ts';
import type { Alternative, Applied, StateReader } from '../../../../base/model/changes.ts';
import { orAborted } from '../../../../base/util/or-aborted.ts';
import { isEtcdError } from '../../../../etcd/client/grpc-errors.ts';
import { describeEntry } from '../../../../etcd/wire/describe.ts';
import type { Entry } from '../../../../etcd/wire/types.ts';
import type { ChosenReadings } from '../../../../storage/data-dir/chosen-readings.ts';
import { type Deletions, deletionsOf } from './deletions.ts';
import type { ReferenceMember } from './reference-member.ts';

/** How long to skip a server after a failed request, so that later entries do not each wait for it. */
const PAUSE_MS = 30_000;
/** A failover may be waiting for the entry. */
const PRIMARY_TIMEOUT_MS = 3_000;
/**
 * Maximum length of an entry's description in a log line. An entry may hold thousands of
 * operations.
 */
const MAX_DESCRIPTION_LENGTH = 2_000;

interface AmbiguityResolverOptions {
  /** undefined without --reference-member. */
  readonly reference: ReferenceMember | undefined;
  /** Returns true if the primary has any of these now. undefined if it can never be asked. */
  readonly stillHas?: ((deleted: Deletions, before: StateReader) => Promise<boolean>) | undefined;
  /** The result of this entry is a guess. */
  readonly onDoubt?: (index: number) => void;
  readonly settled: ChosenReadings;
  readonly logger: Logger;
}

/**
 * Chooses one reading of an ambiguous entry, and stores the choice.
 *
 * The resolver reads the affected keys from the member named by --reference-member, and picks the
 * reading that matches them. Otherwise the entry is reported and keeps its default reading, but nothing
 * is deleted for it unless the primary has deleted it too.
 */
export class AmbiguityResolver {
  readonly #options: AmbiguityResolverOptions;
  readonly #pausedUntilMs = { reference: 0, primary: 0 };

  constructor(options: AmbiguityResolverOptions) {
    this.#options = options;
  }

  /**
   * Returns `profile`, the set of possible readings, narrowed to one if this entry was already
   * resolved before a restart or by the active instance. That choice is final, whatever versions the
   * members run now.
   */
  profileOf({ index, term }: Entry, profile: SourceProfile): SourceProfile {
    const reading = this.#options.settled.get(index, term);
    return reading === undefined ? profile : restrictToReading(reading, profile);
  }

  /**
   * Returns the entry's effect on the reference member. If that is unknown, logs ENTRY_AMBIGUOUS.
   * Whenever a server was asked, the chosen reading is stored durably so that a replay does not ask
   * again.
   *
   * @param applied the result of the default reading, with the alternatives
   * @param before the state before the entry
   * @param durable index up to which entries are never replayed
   */
  async resolve(
    entry: Entry,
    applied: Applied,
    before: StateReader,
    durable: number,
  ): Promise<Applied> {
    const { reference, settled, logger } = this.#options;
    const answer = await this.#queryReference(entry, applied, before);
    const { index, term } = entry;
    const logFields = { index, term, entry: describeEntry(entry).slice(0, MAX_DESCRIPTION_LENGTH) };
    if (typeof answer === 'string') {
      const checked = await this.#checkDeletions(entry, applied, before);
      const chosen = checked ?? applied;
      this.#report(logFields, chosen, answer);
      if ((reference !== undefined || checked !== undefined) && chosen.outcome.kind === 'ambiguous')
        await settled.add({ index, term, reading: chosen.outcome.taken }, durable);
      return chosen;
    }
    const { reading } = answer;
    await settled.add({ index, term, reading }, durable);
    logger.info({ ...logFields, reading }, 'settled an ambiguous entry using the reference member');
    return answer.applied;
  }

  /**
   * If the default reading deletes something and another does not, lets the primary choose between
   * them. Without its answer, nothing is deleted. Returns undefined if there is nothing to ask.
   */
  async #checkDeletions(
    { index }: Entry,
    applied: Applied,
    before: StateReader,
  ): Promise<Applied | undefined> {
    const { stillHas } = this.#options;
    const { outcome, alternatives = [] } = applied;
    const deleted = deletionsOf(applied);
    const keeper = alternatives.find(each => deletionsOf(each.applied) === undefined);
    if (!(stillHas && deleted && keeper) || outcome.kind !== 'ambiguous') return undefined;
    const readings = [outcome.taken, ...outcome.readings.filter(name => name !== keeper.reading)];
    const kept = { ...keeper.applied, outcome: { ...outcome, readings, taken: keeper.reading } };
    const doubt = `entry ${index} may have deleted data, which was kept because the primary could not be asked`;
    try {
      if (performance.now() >= this.#pausedUntilMs.primary) {
        const timeout = AbortSignal.timeout(PRIMARY_TIMEOUT_MS);
        return (await orAborted(stillHas(deleted, before), timeout)) ? kept : applied;
      }
    } catch (error) {
      this.#pausedUntilMs.primary = performance.now() + PAUSE_MS;
      this.#options.logger.warn({ reason: errorText(error) }, doubt);
    }
    this.#options.onDoubt?.(index);
    return { ...kept, doubt };
  }

  #report(logFields: object, { outcome }: Applied, reason: string): void {
    if (outcome.kind !== 'ambiguous') return;
    const { readings, taken } = outcome;
    const reference = reason === '' ? {} : { reference: reason };
    this.#options.logger.warn(
      { code: 'ENTRY_AMBIGUOUS', ...logFields, readings, taken, ...reference },
      'members of the primary may have applied an entry differently',
    );
  }

  /**
   * Returns the reference member's reading, or the reason why there is none. The reason is '' if no
   * reference member is configured.
   */
  async #queryReference(
    entry: Entry,
    applied: Applied,
    before: StateReader,
  ): Promise<Alternative | string> {
    const { reference } = this.#options;
    if (reference === undefined) return '';
    const keys = keysToCompare(applied);
    if (keys.length === 0) return 'the entry changes no keys under any reading';
    if (performance.now() < this.#pausedUntilMs.reference)
      return 'not queried, because a recent request failed';
    try {
      await reference.waitForApplied(entry.index);
      const { revision } = before;
      if (!matchesPriorState(await reference.readAt(revision, keys), before)) {
        return `its keys at revision ${revision} differ from the local state, so it diverged before this entry`;
      }
      const found = findMatchingReading(
        applied,
        await reference.readAt(revision + 1, keys),
        before,
      );
      return found ?? 'its keys do not identify a reading';
    } catch (error) {
      // A compaction error shows that the member is up, and it may still have the next entry's
      // revisions, so do not pause.
      const isCompacted = isEtcdError(error, 'required revision has been compacted');
      if (!isCompacted) this.#pausedUntilMs.reference = performance.now() + PAUSE_MS;
      return `${toSyncerError(error).code}: ${errorText(error)}`;
    }
  }
}
