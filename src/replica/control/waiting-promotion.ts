import { SyncerError } from '../../base/errors/errors.ts';
import type { Promotion } from '../../server/promotion/queue.ts';
import type { PromotionRequest, PromotionStatus } from '../../server/promotion/types.ts';

/**
 * Stands in for a promotion that was requested before replica mode had connected to the standby. It
 * gives /status something to show until `Promoter` starts the real one, or refuses it. In the
 * status, `hindrances` is the released name for blockers.
 */
export class WaitingPromotion implements Promotion {
  readonly phase = undefined;
  readonly isRecorded = false;
  readonly request: PromotionRequest;
  /** Why the promotion has not started, once it has been waiting for a while. */
  reason: string | undefined;
  #error: SyncerError | undefined;

  constructor(request: PromotionRequest) {
    this.request = request;
  }

  get isFinished(): boolean {
    return this.#error !== undefined;
  }

  get status(): PromotionStatus {
    const error = this.#error && { code: this.#error.code, message: this.#error.message };
    // The positions are required fields. As in mirror mode, cluster ID 0 marks them as unknown.
    return {
      step: error === undefined ? 'asking the source' : 'refused',
      dry_run: this.request.dryRun,
      cluster_id: '0',
      destination: '',
      ready: false,
      hindrances: error === undefined ? [] : [{ code: error.code, text: error.message }],
      warnings: error === undefined && this.reason !== undefined ? [{ text: this.reason }] : [],
      source_answers: false,
      received: 0,
      committed: 0,
      confirmed: 0,
      unapplied: 0,
      revision: 0,
      highest_revision: 0,
      destination_revision: 0,
      ...(error && { error }),
    };
  }

  refuse(error: SyncerError): void {
    this.#error ??= error;
  }

  cancel(): boolean {
    if (this.isFinished) return false;
    this.refuse(
      new SyncerError('PROMOTE_CALLED_OFF', 'the promotion was cancelled before it started'),
    );
    return true;
  }
}
