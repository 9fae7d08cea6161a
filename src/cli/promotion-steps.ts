import type { Logger } from '../base/logger.ts';
import { formatSeconds } from '../base/util/units.ts';
import type { LeaseCounts, PromotionStatus } from '../server/promotion/types.ts';
import { describeStep, type StepProgress } from '../server/promotion/types.ts';
import { interimText } from './promote-report.ts';
import { drawLine, type Screen } from './screen.ts';

/** How often a log tells how far a step is. */
const PROGRESS_MS = 2_000;
/** When settling leases takes longer than this, an interim report shows what was lost. */
const SETTLING_MS = 2_000;

/**
 * Tells each step of a promotion, how far it is, and when clients may come: as a list that is ticked off on a terminal, as
 * log lines elsewhere. Call `show` several times a second.
 */
export class PromotionSteps implements Disposable {
  readonly #screen: Screen;
  readonly #logger: Logger;
  #step: PromotionStatus['step'] | undefined;
  #sinceMs = 0;
  #toldMs = 0;
  #isOpen: boolean | undefined;
  #isReported = false;

  constructor(screen: Screen, logger: Logger) {
    this.#screen = screen;
    this.#logger = logger;
  }

  show(promotion: PromotionStatus | undefined, nowMs = performance.now()): void {
    if (promotion === undefined) return;
    const { step, complete } = promotion;
    const isNew = step !== this.#step;
    if (isNew) {
      this.#tick(nowMs, step === 'refused' ? '✗' : '✓');
      this.#step = step;
      this.#sinceMs = nowMs;
    }
    const isOpen = complete !== undefined;
    // Say nothing if clients had been let in before this command was given.
    if (isOpen && this.#isOpen === false) this.#say('Clients may come now.');
    this.#isOpen = isOpen;
    if (this.#screen.isTTY === true) this.#draw(promotion);
    else if (isNew || (promotion.progress !== undefined && nowMs - this.#toldMs > PROGRESS_MS)) {
      const { confirmed, committed, progress } = promotion;
      const text = promotion.dry_run ? 'dry run of the promotion' : 'promoting';
      this.#logger.info({ step, confirmed, committed, ...progress }, text);
      this.#toldMs = nowMs;
    }
    const isLong = step === 'settling leases' && nowMs - this.#sinceMs > SETTLING_MS;
    if (isLong && !this.#isReported) {
      this.#isReported = true;
      this.#say(interimText(promotion));
    }
  }

  /** Clears the line, so that the next output begins on an empty one. */
  [Symbol.dispose](): void {
    if (this.#screen.isTTY === true) drawLine(this.#screen, '');
  }

  /** Ticks off the step that has just ended. */
  #tick(nowMs: number, mark: string): void {
    if (this.#screen.isTTY !== true || this.#step === undefined) return;
    const took = formatSeconds((nowMs - this.#sinceMs) / 1_000);
    drawLine(this.#screen, `${mark} ${this.#step}, ${took}`);
    this.#screen.write('\n');
  }

  #draw({ step, progress, leases }: PromotionStatus): void {
    if (step === 'done' || step === 'refused') return;
    const far = progress ?? (leases === undefined ? undefined : settledOf(leases));
    drawLine(this.#screen, `  ${step}${far === undefined ? '' : `: ${describeStep(far)}`}`);
  }

  /** Prints text on lines of its own, first clearing a step that may be drawn at the cursor. */
  #say(text: string): void {
    if (this.#screen.isTTY === true) drawLine(this.#screen, '');
    this.#screen.write(`${text}\n`);
  }
}

function settledOf({ watched, alive, revoked, gone, unknown }: LeaseCounts): StepProgress {
  return { done: alive + revoked + gone + unknown, total: watched };
}
