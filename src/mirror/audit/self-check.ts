import { isAccessDenied } from '../../base/errors/error-codes.ts';
import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { pause } from '../../base/util/pause.ts';
import type { RunContext } from '../../config/context.ts';
import type { SelfCheckStatus } from '../../status/audit-status.ts';
import { LOGIN_RETRY_MS } from '../../etcd/client/auth-token.ts';
import type { Comparison, SourceModel } from '../source-api/stream.ts';
import type { DestinationWriter } from '../writer/writer.ts';

const ROUND_MS = 5_000;
const NOT_READY_MS = 50;
/** A snapshot costs the primary, so the next repair waits this many times as long as the last took. */
const REPAIR_PAUSE_FACTOR = 10;
/** A question is repeated within this time while the members disagree on it. */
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
 * knows of it. Installing a snapshot clears the doubt, and so does a majority that sides with the state.
 */
export class SelfCheck {
  readonly #context: Pick<RunContext, 'errors' | 'logger'>;
  readonly #options: SelfCheckOptions;
  #verifiedMs: number | undefined;
  #failure: string | undefined;
  #divided: { readonly reason: string; readonly untilMs: number } | undefined;
  /** The doubt that only a minority has raised so far. It is compared again, and not repaired. */
  #unconfirmed: string | undefined;
  #waiting: string | undefined;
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
    const { doubt } = this.#options.writer;
    return {
      seconds: this.#verifiedMs === undefined ? undefined : (nowMs - this.#verifiedMs) / 1_000,
      doubt,
      waiting: doubt === undefined ? undefined : this.#waiting,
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
    const { signal } = this.#options;
    for (;;) {
      await this.#untilReady();
      const delayMs = await (this.#needsRepair ? this.#repair() : this.#compare());
      await pause(delayMs, signal);
    }
  }

  get #needsRepair(): boolean {
    const { doubt } = this.#options.writer;
    return doubt !== undefined && doubt !== this.#unconfirmed;
  }

  async #untilReady(): Promise<void> {
    const { isReady, signal } = this.#options;
    while (!isReady()) await pause(NOT_READY_MS, signal);
  }

  /** Returns the delay until the next round, as `#repair` does. */
  async #compare(): Promise<number> {
    const { logger } = this.#context;
    const startedMs = performance.now();
    try {
      const result = await this.#options.model.compare();
      if (result.kind === 'same') [this.#verifiedMs, this.#failure] = [startedMs, undefined];
      if (result.kind === 'divided') this.#reportDivided(result.reason);
      // An ambiguous entry may have raised a doubt meanwhile, which no comparison can clear.
      if (!this.#needsRepair) this.#updateDoubt(result);
      return this.#needsRepair ? 0 : ROUND_MS;
    } catch (error) {
      this.#failure = errorText(error);
      logger.debug({ reason: this.#failure }, 'could not compare the state with the primary');
      return retryDelayMs(error);
    }
  }

  #updateDoubt(result: Comparison): void {
    const { writer } = this.#options;
    if (result.kind === 'differs' || result.kind === 'unconfirmed') {
      const isNew = writer.doubt === undefined;
      this.#unconfirmed = result.kind === 'unconfirmed' ? result.reason : undefined;
      this.#waiting = result.kind === 'unconfirmed' ? result.waitsFor : undefined;
      this.#verifiedMs = undefined;
      writer.setDoubt(result.reason);
      if (isNew) this.#context.errors.report(new SyncerError('STANDBY_DIFFERS', result.reason));
    } else if (result.kind === 'same' || (result.kind === 'divided' && result.hasMajority)) {
      if (writer.doubt !== undefined) writer.setDoubt(undefined);
      this.#unconfirmed = undefined;
    }
  }

  #reportDivided(text: string): void {
    if (this.status.divided === undefined)
      this.#context.errors.report(new SyncerError('STANDBY_SOURCE_DIVIDED', text));
    this.#divided = { reason: text, untilMs: performance.now() + DIVIDED_MS };
  }

  async #repair(): Promise<number> {
    const { logger, errors } = this.#context;
    const { model, writer, holdEntries, signal } = this.#options;
    if (performance.now() < this.#repairDueMs || this.#suspensions > 0) return NOT_READY_MS;
    const reason = writer.doubt;
    this.#verifiedMs = undefined;
    this.#download = new AbortController();
    const source = await orAborted(model.findRepairSource(), signal);
    this.#waiting = source.kind === 'waiting' ? source.reason : undefined;
    if (source.kind === 'waiting' || this.#download.signal.aborted) return ROUND_MS;
    const startedMs = performance.now();
    const download = AbortSignal.any([signal, this.#download.signal]);
    logger.info({ reason }, 'repairing the standby from a snapshot of the primary');
    let delayMs = 0;
    try {
      // The snapshot must be ahead of the state, or it would not be installed.
      using _ = holdEntries();
      await source.fetchSnapshot(download);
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
