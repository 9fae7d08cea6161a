import type { KeyRange } from '../../base/model/ranges.ts';
import type { StepLog } from './entry-log.ts';
import type { HistoryRecord } from './history-evidence.ts';
import { type Landmark, landmarkOf } from './history-fingerprint.ts';
import type { RevisionPart } from './messages.ts';
import type { Gap } from './range-watch.ts';
import { readStanding, writeStanding } from './state-file.ts';

/** Why all keys are read: there is nothing yet, or events are missing that the source can't send any more. */
export type Reason = 'first copy' | Gap | 'events lost';

export interface WorthOptions {
  /** The directory of standing.json. */
  readonly dir: string;
  readonly ranges: readonly KeyRange[];
  readonly log: StepLog;
  /** The revision of the state, or of a newer pending snapshot; 0 = there is neither. */
  readonly position: number;
}

/** Tracks how far our log and state are complete, and of which history, and writes that down for the next start. */
export class Worth {
  readonly #options: WorthOptions;
  /** Up to this revision nothing is missing. */
  whole: number;
  /** Set when events are missing or nothing is here yet: the log may not be read until all keys were compared. */
  broken: Reason | undefined;
  /** The source's raft position when it was last verified. */
  history: HistoryRecord | undefined;
  #landmark: Landmark | undefined;
  /** The revision that the next landmark is made of. */
  #newest: RevisionPart | undefined;
  #writing: Promise<void> = Promise.resolve();

  private constructor(options: WorthOptions, whole: number, landmark: Landmark | undefined) {
    this.#options = options;
    this.whole = whole;
    this.#landmark = landmark;
  }

  /** Errors: DATA_DIR, LOG_DAMAGED. */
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
    // Without standing.json, a learner has brought the state to this position, and nothing is missing.
    const worth = new Worth(options, standing?.whole ?? position, landmark);
    worth.history = standing?.history;
    if (position === 0) worth.broken = 'first copy';
    else if (standing?.isBroken === true) worth.broken = 'events lost';
    await worth.note();
    return worth;
  }

  /** Notes revisions that were appended to the log: the newest gives the next landmark. */
  told(parts: readonly RevisionPart[]): void {
    this.#newest = parts.at(-1) ?? this.#newest;
  }

  /** Notes that all keys were read at a revision, so nothing is missing up to it. Errors: DATA_DIR. */
  async mended(revision: number, landmark: Landmark | undefined): Promise<void> {
    this.whole = revision;
    this.broken = undefined;
    if ((landmark?.revision ?? 0) > (this.landmark?.revision ?? 0)) this.#landmark = landmark;
    await this.note();
  }

  /** A recent put of the source; undefined = no key was put yet. */
  get landmark(): Landmark | undefined {
    const newest = this.#newest;
    this.#newest = undefined;
    if (newest !== undefined) {
      this.#landmark = landmarkOf(newest.revision, newest.bytes) ?? this.#landmark;
    }
    return this.#landmark;
  }

  /** Writes standing.json, one write at a time. Errors: DATA_DIR. */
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

  /** Waits for the writes under way. */
  async idle(): Promise<void> {
    await this.#writing.catch(() => undefined);
  }
}
