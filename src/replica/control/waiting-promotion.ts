import type { SyncerError } from '../../base/errors/errors.ts';
import type { Promotion } from '../../server/operations/promotion-queue.ts';
import { type PromotionFindings, PromotionRun } from '../../server/operations/promotion-run.ts';
import type { PromotionRequest, PromotionStatus } from '../../promotion/types.ts';

/**
 * Stands in for a promotion that was requested before replica mode had connected to the standby. It
 * gives /status something to show until `Promoter` starts the real one, or refuses it.
 */
export class WaitingPromotion implements Promotion {
  readonly phase = undefined;
  readonly isRecorded = false;
  readonly request: PromotionRequest;
  readonly effective: PromotionRequest;
  readonly startedMs = performance.now();
  /** Why the promotion has not started, once it has been waiting for a while. */
  reason: string | undefined;
  /** From then on it cannot be cancelled. */
  isEndingRehearsal = false;
  readonly #run: PromotionRun;
  #result: PromotionFindings = {};

  constructor(request: PromotionRequest) {
    this.request = request;
    this.#run = new PromotionRun(request);
    this.effective = this.#run.effective;
  }

  get isFinished(): boolean {
    return this.#run.isFinished;
  }

  get status(): PromotionStatus {
    if (this.isFinished) return this.#run.status(this.#result);
    return this.#run.status({
      ready: false,
      ends_rehearsal: this.isEndingRehearsal || undefined,
      warnings: this.reason === undefined ? [] : [{ text: this.reason }],
    });
  }

  refuse(error: SyncerError): void {
    if (!this.isFinished) this.#run.fail(error);
  }

  /** For a dry run during a rehearsal, which has no session. */
  finishDryRun(result: PromotionFindings): void {
    if (this.isFinished) return;
    this.#result = result;
    this.#run.enter('done');
  }

  cancel(): boolean {
    if (this.isEndingRehearsal || !this.#run.cancel()) return false;
    this.refuse(this.#run.cancelled.reason);
    return true;
  }
}
