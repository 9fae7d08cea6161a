import { isAccessDenied } from '../../base/errors/error-codes.ts';
import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { pause } from '../../base/util/pause.ts';
import type { RunContext } from '../../config/context.ts';
import type { SelfCheckStatus } from '../../contract/status/audit-status.ts';
import { LOGIN_RETRY_MS } from '../../etcd/client/auth-token.ts';
import type { SourceModel } from '../source/stream.ts';
import type { DestinationWriter } from '../writer/writer.ts';

const ROUND_MS = 5_000;
const NOT_READY_MS = 50;
/** A snapshot costs the primary, so the next repair waits this many times as long as the last took. */
const REPAIR_PAUSE_FACTOR = 10;
/** A question about leases or users is repeated within this time while the members disagree on it. */
const DIVIDED_MS = 25_000;

export interface SelfCheckOptions {
  readonly model: SourceModel;
  readonly writer: Pick<DestinationWriter, 'doubt' | 'setDoubt'>;
  /** True while entries are arriving and being applied, and no snapshot is waiting to be installed. */
  readonly isReady: () => boolean;
  /** Applies no further entries until the result is disposed of. */
  readonly holdEntries: () => Disposable;
  readonly signal: AbortSignal;
}

/**
 * Checks the state against the primary, and repairs it and the destination from a snapshot (invariant
 * 30). A difference is recorded in the checkpoint as a doubt, so that another process or a failover
 * knows of it. Installing a snapshot clears the doubt.
 */
export class SelfCheck {
  readonly #context: Pick<RunContext, 'errors' | 'logger'>;
  readonly #options: SelfCheckOptions;
  #verifiedMs: number | undefined;
  #failure: string | undefined;
  #divided: { readonly reason: string; readonly untilMs: number } | undefined;
  #repairs = 0;
  #repairDueMs = 0;
  #download = new AbortController();
  #suspensions = 0;

  constructor(context: Pick<RunContext, 'errors' | 'logger'>, options: SelfCheckOptions) {
    this.#context = context;
    this.#options = options;
  }

  get status(): SelfCheckStatus {
    const nowMs = performance.now();
    return {
      seconds: this.#verifiedMs === undefined ? undefined : (nowMs - this.#verifiedMs) / 1_000,
      doubt: this.#options.writer.doubt,
      divided: nowMs < (this.#divided?.untilMs ?? 0) ? this.#divided?.reason : undefined,
      failure: this.#failure,
      repairs: this.#repairs,
    };
  }

  /** Cancels a download and starts none, so that a failover does not wait for the primary. */
  suspendRepairs(): Disposable {
    this.#suspensions += 1;
    this.#download.abort();
    return { [Symbol.dispose]: () => (this.#suspensions -= 1) };
  }

  /** Rejects only when the signal is aborted. */
  async run(): Promise<never> {
    const { writer, signal } = this.#options;
    for (;;) {
      await this.#untilReady();
      const delayMs = await (writer.doubt === undefined ? this.#compare() : this.#repair());
      await pause(delayMs, signal);
    }
  }

  async #untilReady(): Promise<void> {
    const { isReady, signal } = this.#options;
    while (!isReady()) await pause(NOT_READY_MS, signal);
  }

  /** Returns the delay until the next round, as `#repair` does. */
  async #compare(): Promise<number> {
    const { errors, logger } = this.#context;
    const { model, writer } = this.#options;
    const startedMs = performance.now();
    try {
      const result = await model.compare();
      if (result.kind === 'same') [this.#verifiedMs, this.#failure] = [startedMs, undefined];
      if (result.kind === 'divided') this.#reportDivided(result.reason);
      if (result.kind !== 'differs') return ROUND_MS;
      writer.setDoubt(result.reason);
      errors.report(new SyncerError('STANDBY_DIFFERS', result.reason));
      return 0;
    } catch (error) {
      this.#failure = errorText(error);
      logger.debug({ reason: this.#failure }, 'could not compare the state with the primary');
      return retryDelayMs(error);
    }
  }

  #reportDivided(reason: string): void {
    const text = `the primary's members differ from each other, and the standby matches one of them (for another, ${reason})`;
    if (this.status.divided === undefined)
      this.#context.errors.report(new SyncerError('STANDBY_SOURCE_DIVIDED', text));
    this.#divided = { reason: text, untilMs: performance.now() + DIVIDED_MS };
  }

  async #repair(): Promise<number> {
    const { logger, errors } = this.#context;
    const { model, writer, holdEntries, signal } = this.#options;
    const startedMs = performance.now();
    if (startedMs < this.#repairDueMs || this.#suspensions > 0) return NOT_READY_MS;
    const reason = writer.doubt;
    this.#verifiedMs = undefined;
    this.#download = new AbortController();
    const download = AbortSignal.any([signal, this.#download.signal]);
    logger.info({ reason }, 'repairing the standby from a snapshot of the primary');
    let delayMs = 0;
    try {
      // The snapshot must be ahead of the state, or it would not be installed.
      using _ = holdEntries();
      await model.fetchSnapshot(download);
      this.#failure = undefined;
    } catch (error) {
      if (download.aborted) return 0;
      this.#failure = errorText(error);
      const text = `could not download a snapshot to repair the standby: ${this.#failure}`;
      errors.report(new SyncerError('STANDBY_DIFFERS', text, {}, { cause: error }));
      delayMs = isAccessDenied(toSyncerError(error).code) ? LOGIN_RETRY_MS : ROUND_MS;
    }
    const downloadMs = performance.now() - startedMs;
    await this.#untilReady();
    this.#repairDueMs = performance.now() + Math.max(ROUND_MS, REPAIR_PAUSE_FACTOR * downloadMs);
    if (writer.doubt === undefined) {
      this.#repairs += 1;
      logger.warn({ reason }, 'repaired the standby from a snapshot of the primary');
    }
    return delayMs;
  }
}

function retryDelayMs(error: unknown): number {
  return toSyncerError(error).code === 'SOURCE_UNAUTHORISED' ? LOGIN_RETRY_MS : ROUND_MS;
}
