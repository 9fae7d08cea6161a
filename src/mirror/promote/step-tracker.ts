import type { Logger } from '../../base/logger.ts';
import type { PromotionStep } from '../../base/model/promotion-step.ts';
import { type StepProgress, stepProgress } from '../../server/promotion/types.ts';

/** Tracks and logs a promotion's current step, and how far that step has got. */
export class StepTracker {
  readonly #logger: Logger;
  readonly #isDryRun: boolean;
  #current: PromotionStep = 'asking the source';
  #startedMs = 0;
  #progress: StepProgress | undefined;

  constructor(logger: Logger, isDryRun: boolean) {
    this.#logger = logger;
    this.#isDryRun = isDryRun;
  }

  get current(): PromotionStep {
    return this.#current;
  }

  get progress(): StepProgress | undefined {
    return this.#progress;
  }

  enter(step: PromotionStep): void {
    if (step === this.#current && step !== 'asking the source') return;
    this.#current = step;
    this.#startedMs = performance.now();
    this.#progress = undefined;
    this.#logger.info({ step, dry_run: this.#isDryRun }, 'promotion');
  }

  refuse(): void {
    this.#current = 'refused';
  }

  readonly onProgress = (done: number, total: number): void => {
    this.#progress = stepProgress(done, total, (performance.now() - this.#startedMs) / 1_000);
  };
}
