import type { EtcdClient } from '../etcd/etcd-client.ts';
import type { KeyRange } from '../model/ranges.ts';
import { expectLandmark, type Landmark, landmarkOf } from './landmark.ts';
import type { RevisionPart } from './messages.ts';
import { readStanding, writeStanding } from './standing.ts';
import type { StepLog } from './step-log.ts';

/** Why all keys are read: there is nothing yet, or events are missing that nobody can tell any more. */
export type Reason = 'first copy' | 'compacted' | 'events lost';

export interface WorthOptions {
  /** Where it is written down. */
  readonly dir: string;
  readonly ranges: readonly KeyRange[];
  readonly log: StepLog;
  /** What the state has, or a picture that waits for it; 0 = nothing. */
  readonly position: number;
}

/** What our log and state are worth, written down for the next start: how far they are whole, and of which history. */
export class Worth {
  readonly #options: WorthOptions;
  /** Up to this revision nothing is missing. */
  whole: number;
  /** Events are missing, or nothing is here: nothing may be read from the log until all keys were compared. */
  broken: Reason | undefined;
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
    // Without a note, a learner has come so far.
    const worth = new Worth(options, standing?.whole ?? position, landmark);
    if (position === 0) worth.broken = 'first copy';
    else if (standing?.isBroken === true) worth.broken = 'events lost';
    await worth.note();
    return worth;
  }

  /** The log has these. */
  told(parts: readonly RevisionPart[]): void {
    this.#newest = parts.at(-1) ?? this.#newest;
  }

  /** All was read up to a revision. Errors: DATA_DIR. */
  async mended(revision: number, landmark: Landmark | undefined): Promise<void> {
    this.whole = revision;
    this.broken = undefined;
    this.#landmark ??= landmark;
    await this.note();
  }

  /** Ensures that the source has the history that all this is of. Errors: those of expectLandmark. */
  async prove(client: Pick<EtcdClient, 'rangeBytes'>, signal: AbortSignal): Promise<void> {
    this.#makeLandmark();
    if (this.#landmark !== undefined) await expectLandmark(client, this.#landmark, signal);
  }

  /** Writes it down, one after the other. Errors: DATA_DIR. */
  async note(): Promise<void> {
    const { dir, ranges } = this.#options;
    const write = async (): Promise<void> => {
      this.#makeLandmark();
      const isBroken = this.broken !== undefined;
      await writeStanding(dir, { ranges, whole: this.whole, isBroken, landmark: this.#landmark });
    };
    this.#writing = this.#writing.catch(() => undefined).then(write);
    await this.#writing;
  }

  /** Waits for what is being written. */
  async idle(): Promise<void> {
    await this.#writing.catch(() => undefined);
  }

  #makeLandmark(): void {
    const newest = this.#newest;
    this.#newest = undefined;
    if (newest !== undefined) {
      this.#landmark = landmarkOf(newest.revision, newest.bytes) ?? this.#landmark;
    }
  }
}
