import type { KeyRange } from '../../base/model/ranges.ts';
import type { StepLog } from './entry-log.ts';
import type { HistoryRecord } from './history-evidence.ts';
import { type Landmark, landmarkOf } from './history-fingerprint.ts';
import type { RevisionPart } from './messages.ts';
import type { Gap } from './range-watch.ts';
import { readStanding, writeStanding } from './state-file.ts';

/**
 * Why all keys must be read: there is no copy yet, or events are missing that the source can no
 * longer send.
 */
export type Reason = 'first copy' | Gap | 'events lost';

export interface WorthOptions {
  /** The directory of standing.json. */
  readonly dir: string;
  readonly ranges: readonly KeyRange[];
  readonly log: StepLog;
  /** The revision of the state, or of a newer pending snapshot; 0 = there is neither. */
  readonly position: number;
}

/**
 * Tracks how far the local log and state are complete and which history they belong to, and stores
 * that for the next start.
 */
export class Worth {
  readonly #options: WorthOptions;
  /** No event is missing up to this revision. */
  whole: number;
  /**
   * Set when events are missing or there is no copy yet. The log must not be read until all keys
   * have been compared.
   */
  broken: Reason | undefined;
  /** The source's raft position when it was last verified. */
  history: HistoryRecord | undefined;
  #landmark: Landmark | undefined;
  /** The revision from which the next fingerprint is computed, on demand. */
  #newest: RevisionPart | undefined;
  #writing: Promise<void> = Promise.resolve();

  private constructor(options: WorthOptions, whole: number, landmark: Landmark | undefined) {
    this.#options = options;
    this.whole = whole;
    this.#landmark = landmark;
  }

  /**
   * Loads the stored state, and takes the fingerprint from the end of the log if possible. Throws
   * DATA_DIR or LOG_DAMAGED.
   */
  static async open(options: WorthOptions): Promise<Worth> {
    const { dir, log, position } = options;
    const standing = await readStanding(dir);
    let landmark = standing?.landmark;
    for (const { index, events } of await log.newest()) {
      const newer = landmarkOf(index, events);
      if (newer === undefined) continue;
      landmark = newer;
      break;
    }
    // Without standing.json, the state was built by a learner and is complete up to its position.
    const worth = new Worth(options, standing?.whole ?? position, landmark);
    worth.history = standing?.history;
    if (position === 0) worth.broken = 'first copy';
    else if (standing?.isBroken === true) worth.broken = 'events lost';
    await worth.note();
    return worth;
  }

  /** Records revisions that were appended to the log. The newest provides the next fingerprint. */
  told(parts: readonly RevisionPart[]): void {
    this.#newest = parts.at(-1) ?? this.#newest;
  }

  /** Records that all keys were read at a revision, so that nothing is missing up to it. */
  async mended(revision: number, landmark: Landmark | undefined): Promise<void> {
    this.whole = revision;
    this.broken = undefined;
    if ((landmark?.revision ?? 0) > (this.landmark?.revision ?? 0)) this.#landmark = landmark;
    await this.note();
  }

  /** The fingerprint of a recent put at the source; undefined = no key was put yet. */
  get landmark(): Landmark | undefined {
    const newest = this.#newest;
    this.#newest = undefined;
    if (newest !== undefined) {
      this.#landmark = landmarkOf(newest.revision, newest.bytes) ?? this.#landmark;
    }
    return this.#landmark;
  }

  /** Writes standing.json. Writes are serialized. Throws DATA_DIR. */
  async note(): Promise<void> {
    const { dir, ranges } = this.#options;
    const write = async (): Promise<void> => {
      const { whole, landmark, history } = this;
      const isBroken = this.broken !== undefined;
      await writeStanding(dir, { ranges, whole, isBroken, landmark, history });
    };
    this.#writing = this.#writing.catch(() => undefined).then(write);
    await this.#writing;
  }

  /** Waits for the writes in flight. */
  async idle(): Promise<void> {
    await this.#writing.catch(() => undefined);
  }
}
