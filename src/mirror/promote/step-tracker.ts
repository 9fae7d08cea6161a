import type { Logger } from '../../base/logger.ts';
import type { PromotionStep } from '../../base/model/promotion-step.ts';
import type { StepProgress } from '../../server/promotion/types.ts';
import { StepMeter } from './step-meter.ts';

/** Tracks and logs a promotion's current step, and how far that step has got. */
export class StepTracker {
  readonly #logger: Logger;
  readonly #isDryRun: boolean;
  #current: PromotionStep = 'asking the source';
  #meter = new StepMeter();

  constructor(logger: Logger, isDryRun: boolean) {
    this.#logger = logger;
    this.#isDryRun = isDryRun;
  }

  get current(): PromotionStep {
    return this.#current;
  }

  get progress(): StepProgress | undefined {
    return this.#meter.progress;
  }

  enter(step: PromotionStep): void {
    if (step === this.#current && step !== 'asking the source') return;
    this.#current = step;
    this.#meter = new StepMeter();
    this.#logger.info({ step, dry_run: this.#isDryRun }, 'promotion');
  }

  refuse(): void {
    this.#current = 'refused';
  }

  readonly onProgress = (done: number, total: number): void => {
    this.#meter.report(done, total);
  };
}
