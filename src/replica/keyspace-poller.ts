import { errorText, toSyncerError } from '../base/errors/errors.ts';
import type { Logger } from '../base/logger.ts';
import { pause } from '../base/util/pause.ts';

const POLL_MS = 2_000;
/** The poll interval after a rejected login, since each attempt costs the source a bcrypt hash. */
const RETRY_MS = 30_000;
/** Counting leases makes the source list all their IDs, so it is done less often. */
const POLLS_PER_LEASE_COUNT = 5;

export interface KeyspacePollerOptions {
  readonly revision: () => Promise<number>;
  readonly leaseCount: () => Promise<number>;
  /** Returns the source's commit index; undefined on timeout. */
  readonly readIndex: () => Promise<number | undefined>;
  /** Returns the last source entry that a majority of the standby has. */
  readonly confirmed: () => number;
  /** Returns true once replication has ended for good. */
  readonly hasEnded?: () => boolean;
  readonly logger: Logger;
}

/** A value is undefined if the source has not responded, or denies the request to this user. */
export interface KeyspaceStats {
  readonly revision: number | undefined;
  readonly leases: number | undefined;
}

/**
 * Tracks the standby's revision and lease count for /status. In replica mode, etcd-syncer applies
 * no entries and needs no access to the standby's client ports, so it samples both values at the
 * source, together with the source's commit index. A sample holds for the standby once a majority
 * of its members has that index.
 */
export class KeyspacePoller {
  readonly #options: KeyspacePollerOptions;
  #polls = 0;
  #isUnauthorized = false;
  #leases: number | undefined;
  #pending: (KeyspaceStats & { readonly index: number }) | undefined;
  #reachedSample: KeyspaceStats = { revision: undefined, leases: undefined };

  constructor(options: KeyspacePollerOptions) {
    this.#options = options;
  }

  /** The latest sample that the standby has reached. */
  get atStandby(): KeyspaceStats {
    this.#advance();
    return this.#reachedSample;
  }

  /** Polls until the signal is aborted or replication ends. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted && this.#options.hasEnded?.() !== true) {
      await this.poll();
      await pause(this.#isUnauthorized ? RETRY_MS : POLL_MS, signal).catch(() => undefined);
    }
  }

  /**
   * Takes a sample, unless the standby has not reached the previous one. If samples were replaced,
   * a standby with constant lag would never reach any.
   */
  async poll(): Promise<void> {
    this.#advance();
    if (this.#pending !== undefined) return;
    this.#isUnauthorized = false;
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
    this.#reachedSample = this.#pending;
    this.#pending = undefined;
  }

  async #read(figure: string, query: () => Promise<number>): Promise<number | undefined> {
    try {
      return await query();
    } catch (error) {
      this.#isUnauthorized ||= toSyncerError(error).code === 'SOURCE_UNAUTHORISED';
      const fields = { figure, reason: errorText(error) };
      this.#options.logger.debug(fields, 'could not read a status value from the source');
      return undefined;
    }
  }
}
