import type { Logger } from '../../base/logger.ts';
import { startTask, type Task } from '../../base/tasks.ts';
import { printable } from '../../base/util/printable.ts';
import { formatSeconds } from '../../base/util/units.ts';
import { describeGrace, type LeaseCounts } from '../../clusters/inherited-leases/report.ts';
import type { PromotionStatus } from '../../server/promotion/types.ts';
import {
  describeStep,
  describeStepProgress,
  type ShownStep,
  type StepProgress,
  shownStep,
} from '../../server/promotion/types.ts';
import { formatBar } from '../terminal/progress-bar.ts';
import { currentTasks } from '../terminal/progress.ts';
import { runnable } from '../terminal/runnable.ts';
import { drawLine, type Screen } from '../terminal/screen.ts';
import { completionText, interimText } from './report.ts';

/** Interval between log lines about the progress of one step. */
const PROGRESS_MS = 2_000;
const LEASE_PROGRESS_MS = 10_000;
/**
 * The last step, 'settling leases', waits to see which leases clients renew, and revokes the
 * others. If it takes longer than this, an interim report is printed, so that the operator need not
 * wait to learn whether any writes were lost.
 */
const SETTLING_MS = 2_000;

/**
 * Prints the steps of a promotion and their progress, and announces when clients can switch. The
 * output is a checklist on a terminal, and log lines otherwise. Call `show` several times a second.
 */
export class PromotionPrinter implements Disposable {
  readonly #screen: Screen;
  readonly #logger: Logger;
  #step: ShownStep | undefined;
  /** Keeps the log from falling silent during a step that has no figures. */
  #task: Task | undefined;
  #stepStartedMs = 0;
  #loggedMs = 0;
  #wasOpenToClients: boolean | undefined;
  #hasInterimReport = false;
  #explainedStep: PromotionStatus['step'] | undefined;

  constructor(screen: Screen, logger: Logger) {
    this.#screen = screen;
    this.#logger = logger;
  }

  show(promotion: PromotionStatus | undefined, nowMs = performance.now()): void {
    if (promotion === undefined) return;
    const { complete } = promotion;
    const step = shownStep(promotion);
    const isNew = step !== this.#step;
    if (isNew) {
      this.#finishStep(nowMs, step === 'refused' ? '✗' : '✓');
      this.#step = step;
      this.#stepStartedMs = nowMs;
      this.#task?.[Symbol.dispose]();
      this.#task = startTask(describeStep(step));
    }
    const isOpenToClients = complete !== undefined;
    if (promotion.progress !== undefined || step === 'settling leases' || isOpenToClients)
      this.#task?.[Symbol.dispose]();
    // `complete` is set, to true or false, once clients can switch. Announce that only when it
    // happens during this command, not for a promotion that had finished earlier.
    if (isOpenToClients && this.#wasOpenToClients === false && !promotion.promoted_before)
      this.#printLine(completionText(promotion));
    this.#wasOpenToClients = isOpenToClients;
    if (this.#screen.isTTY === true) this.#draw(promotion);
    else if (isNew || (promotion.progress !== undefined && nowMs - this.#loggedMs > PROGRESS_MS)) {
      const { confirmed, committed, progress } = promotion;
      const text = promotion.dry_run ? 'promotion dry run' : 'promoting';
      this.#logger.info({ step, confirmed, committed, ...progress }, text);
      this.#loggedMs = nowMs;
    } else if (step === 'settling leases' && nowMs - this.#loggedMs > LEASE_PROGRESS_MS) {
      this.#logger.info({ ...promotion.leases }, describeGrace(promotion) ?? describeStep(step));
      this.#loggedMs = nowMs;
    }
    this.#explainWait(promotion);
    const isLong = step === 'settling leases' && nowMs - this.#stepStartedMs > SETTLING_MS;
    if (isLong && !this.#hasInterimReport) {
      this.#hasInterimReport = true;
      this.#printLine(interimText(promotion));
    }
  }

  /** Clears the current line for the next output. */
  [Symbol.dispose](): void {
    this.#task?.[Symbol.dispose]();
    if (this.#screen.isTTY === true) drawLine(this.#screen, '');
  }

  /**
   * A promotion that cannot start yet has no cluster ID, and gives the reason as a warning. One that
   * stalls later has a blocker, but no error.
   */
  #explainWait({ cluster_id, step, warnings, hindrances, error }: PromotionStatus): void {
    const reasons = [
      ...(cluster_id === '0' && step === 'asking the source' ? warnings : []),
      ...(step === 'ending replication' && error === undefined ? hindrances : []),
    ];
    if (reasons.length === 0 || this.#explainedStep === step) return;
    for (const { text } of reasons) this.#printLine(printable(text));
    this.#explainedStep = step;
  }

  /** Prints the step that has just ended, with its outcome and duration. */
  #finishStep(nowMs: number, mark: string): void {
    if (this.#screen.isTTY !== true || this.#step === undefined) return;
    const took = formatSeconds((nowMs - this.#stepStartedMs) / 1_000);
    drawLine(this.#screen, `${mark} ${this.#step}, ${took}`);
    this.#screen.write('\n');
  }

  #draw(promotion: PromotionStatus): void {
    const { progress, leases } = promotion;
    const step = shownStep(promotion);
    if (step === 'done' || step === 'refused') return;
    const isSettling = step === 'settling leases';
    const counts = progress ?? (isSettling && leases ? leaseProgress(leases) : undefined);
    const grace = isSettling ? describeGrace(promotion) : undefined;
    const detail = grace ?? (counts && describeStepProgress(counts));
    const task = detail === undefined ? currentTasks().at(-1) : { step, detail, ...counts };
    drawLine(this.#screen, task ? formatBar(task, this.#screen) : `  ${step}`);
  }

  /** Prints text on its own lines, after clearing any step that is drawn at the cursor. */
  #printLine(text: string): void {
    if (this.#screen.isTTY === true) drawLine(this.#screen, '');
    this.#screen.write(`${runnable(text)}\n`);
  }
}

function leaseProgress({ watched, alive, revoked, gone, unknown }: LeaseCounts): StepProgress {
  return { done: alive + revoked + gone + unknown, total: watched };
}
