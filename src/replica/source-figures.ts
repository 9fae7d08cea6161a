import { errorText, toSyncerError } from '../base/errors/errors.ts';
import type { Logger } from '../base/logger.ts';
import { pause } from '../base/util/pause.ts';

const POLL_MS = 2_000;
/** After a refused login: each attempt costs the source a bcrypt. */
const RETRY_MS = 30_000;
/** The source answers with the IDs of all its leases, so they are counted less often. */
const POLLS_PER_LEASE_COUNT = 5;

export interface SourceFiguresOptions {
  readonly revision: () => Promise<number>;
  readonly leaseCount: () => Promise<number>;
  /** Returns the source's commit index; undefined = it did not answer in time. */
  readonly readIndex: () => Promise<number | undefined>;
  /** The last entry of the source that a majority of the standby has. */
  readonly confirmed: () => number;
  /** True once replication has ended for good. */
  readonly hasEnded?: () => boolean;
  readonly logger: Logger;
}

/** undefined = not known: the source has not answered, or refuses the request to this user. */
export interface Figures {
  readonly revision: number | undefined;
  readonly leases: number | undefined;
}

/**
 * Tracks the standby's revision and number of leases. Replica mode does not apply entries and needs no access to the
 * standby's client ports, so it reads both at the source. A reading holds for the standby once that has confirmed
 * the source's commit index of the same time.
 */
export class SourceFigures {
  readonly #options: SourceFiguresOptions;
  #polls = 0;
  #isRefused = false;
  #leases: number | undefined;
  #pending: (Figures & { readonly index: number }) | undefined;
  #confirmed: Figures = { revision: undefined, leases: undefined };

  constructor(options: SourceFiguresOptions) {
    this.#options = options;
  }

  /** The newest reading that the standby has reached. */
  get atStandby(): Figures {
    this.#advance();
    return this.#confirmed;
  }

  /** Polls until the signal is aborted, or replication has ended. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted && this.#options.hasEnded?.() !== true) {
      await this.poll();
      await pause(this.#isRefused ? RETRY_MS : POLL_MS, signal).catch(() => undefined);
    }
  }

  /** Takes a reading, unless the standby has yet to reach the last one: under constant lag it would never reach any. */
  async poll(): Promise<void> {
    this.#advance();
    if (this.#pending !== undefined) return;
    this.#isRefused = false;
    const revision = await this.#read('revision', this.#options.revision);
    if (this.#polls % POLLS_PER_LEASE_COUNT === 0) {
      this.#leases = await this.#read('leases', this.#options.leaseCount);
    }
    const index = await this.#options.readIndex();
    if (index === undefined) return;
    this.#polls += 1;
    this.#pending = { revision, leases: this.#leases, index };
  }

  #advance(): void {
    if (this.#pending === undefined || this.#options.confirmed() < this.#pending.index) return;
    this.#confirmed = this.#pending;
    this.#pending = undefined;
  }

  async #read(figure: string, ask: () => Promise<number>): Promise<number | undefined> {
    try {
      return await ask();
    } catch (error) {
      this.#isRefused ||= toSyncerError(error).code === 'SOURCE_UNAUTHORISED';
      const facts = { figure, reason: errorText(error) };
      this.#options.logger.debug(facts, 'could not read a figure for the status');
      return undefined;
    }
  }
}
