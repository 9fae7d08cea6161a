import type { EtcdClient } from '../etcd/etcd-client.ts';
import type { ByteString } from '../model/bytes.ts';
import type { KeyRange } from '../model/ranges.ts';
import { pause } from '../ops/pause.ts';
import type { PendingSnapshots } from '../snapshot/pending-snapshots.ts';
import type { PictureProgress } from '../source/source.ts';
import type { State } from '../state/state.ts';
import { copyKeys } from './copy-keys.ts';
import type { LeaseBook } from './lease-book.ts';
import { type MadePicture, makePicture } from './picture.ts';
import type { Questions } from './questions.ts';
import { RangeReader } from './range-reader.ts';
import type { StepLog } from './step-log.ts';

/** Between two questions whether the source was written to. */
const NEXT_WRITE_MS = 500;

export interface ComparisonOptions {
  readonly client: EtcdClient;
  readonly ranges: readonly KeyRange[];
  readonly readable: ByteString;
  readonly log: StepLog;
  readonly state: State;
  readonly snapshots: PendingSnapshots;
  readonly leases: LeaseBook;
  readonly questions: Questions;
  /** What the destination has; 0 = nothing that is known. */
  readonly reached: () => number;
  /** The source rests at this revision and the state differs from it, which only a later revision can mend. */
  readonly onDifferent: (revision: number) => void;
}

/** A look at all keys of the source, which brings what is missing here while the watches tell what goes on. */
export class Comparison {
  readonly #options: ComparisonOptions;
  readonly #reader: RangeReader;
  readonly #signal: AbortSignal;
  readonly #startedMs = performance.now();
  #done = 0;
  #total = 0;

  private constructor(options: ComparisonOptions, signal: AbortSignal) {
    this.#options = options;
    this.#reader = new RangeReader(options.client.many);
    this.#signal = signal;
  }

  /**
   * Chooses the revision that keys are read at. What was read takes the place of a state that is older: so it has to lie behind
   * all that our log tells, if need be behind the source's next write. The watches have to begin where the log ends then.
   * undefined = nothing is missing after all. Errors: the signal's reason, permanent ones of the client.
   */
  static async begin(
    options: ComparisonOptions,
    signal: AbortSignal,
  ): Promise<Comparison | undefined> {
    const comparison = new Comparison(options, signal);
    if (!(comparison.#isBlank || (await comparison.#untilNewer()))) return undefined;
    await comparison.#begin();
    return comparison;
  }

  /** Waits until the source has a newer revision than we have. False = it rests, and the state is equal to it. */
  async #untilNewer(): Promise<boolean> {
    const { client, log, state, reached, onDifferent } = this.#options;
    for (let isCompared = false; ; await pause(NEXT_WRITE_MS, this.#signal)) {
      const reader = new RangeReader(client.many);
      const revision = await this.#ask(reader);
      if (revision > Math.max(log.last, reached())) return true;
      if (isCompared || state.confirmed.index !== revision) continue;
      if (await this.#isStateEqual(reader)) return false;
      isCompared = true;
      onDifferent(revision);
    }
  }

  async #isStateEqual(reader: RangeReader): Promise<boolean> {
    const { ranges, state } = this.#options;
    let keys = 0;
    const { fetched } = await copyKeys({
      ranges,
      reader,
      held: state.confirmedReader,
      picture: { add: async () => undefined },
      onProgress: done => {
        keys = done;
      },
      retry: this.#retry,
      signal: this.#signal,
    });
    return fetched === 0 && keys === state.keyCount && reader.last === reader.first;
  }

  async #ask(reader: RangeReader): Promise<number> {
    const { readable, questions } = this.#options;
    const revision = await this.#retry('ask the source where it stands', () =>
      reader.begin(readable),
    );
    questions.heard();
    return revision;
  }

  async #begin(): Promise<void> {
    const { log } = this.#options;
    const isBlank = this.#isBlank;
    await this.#ask(this.#reader);
    // Events up to there may be missing in the log. Nobody is told of them until all keys were read.
    if (isBlank) await log.reset(this.#reader.first);
    else log.append([], this.#reader.first);
  }

  /** How far it is. */
  get progress(): PictureProgress {
    const seconds = (performance.now() - this.#startedMs) / 1_000;
    const index = this.#reader.last;
    return { step: 'reading', index, done: this.#done, total: this.#total, seconds };
  }

  /** @param kept resolves when the log has all up to a revision. Errors: as of makePicture */
  async run(kept: (revision: number) => Promise<void>): Promise<MadePicture> {
    const { state } = this.#options;
    return await makePicture({
      ...this.#options,
      reader: this.#reader,
      held: this.#isBlank ? undefined : state.confirmedReader,
      kept,
      auth: state.auth,
      onProgress: (done, total) => {
        this.#done = done;
        this.#total = total;
      },
      retry: this.#retry,
      signal: this.#signal,
    });
  }

  /** Nothing is known of the source yet. */
  get #isBlank(): boolean {
    const { state, snapshots } = this.#options;
    return state.confirmed.index === 0 && snapshots.find() === undefined;
  }

  readonly #retry = <T>(what: string, attempt: () => Promise<T>): Promise<T> =>
    this.#options.questions.retry(what, attempt, this.#signal);
}
