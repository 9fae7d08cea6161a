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
  readonly startedMs = performance.now();
  /** From then on it cannot be cancelled. */
  isEndingRehearsal = false;
  #error: SyncerError | undefined;
  #result: Partial<PromotionStatus> | undefined;

  constructor(request: PromotionRequest) {
    this.request = request;
  }

  get isFinished(): boolean {
    return (this.#error ?? this.#result) !== undefined;
  }

  get status(): PromotionStatus {
    const error = this.#error && { code: this.#error.code, message: this.#error.message };
    // The positions are required fields. As in mirror mode, cluster ID 0 marks them as unknown.
    return {
      step: error === undefined ? 'asking the source' : 'refused',
      ...(this.isEndingRehearsal && !this.isFinished && { ends_rehearsal: true }),
      dry_run: this.request.dryRun,
      ...(this.request.rehearsal && { rehearsal: true }),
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
      ...this.#result,
    };
  }

  refuse(error: SyncerError): void {
    if (!this.isFinished) this.#error = error;
  }

  /** For a dry run during a rehearsal, which has no session. */
  finishDryRun(result: Partial<PromotionStatus>): void {
    if (!this.isFinished) this.#result = { ...result, step: 'done', ready: true };
  }

  cancel(): boolean {
    if (this.isFinished || this.isEndingRehearsal) return false;
    this.refuse(
      new SyncerError('PROMOTE_CALLED_OFF', 'the promotion was cancelled before it started'),
    );
    return true;
  }
}
