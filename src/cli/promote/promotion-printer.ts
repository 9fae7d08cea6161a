import type { Logger } from '../../base/logger.ts';
import { startTask, type Task } from '../../base/tasks.ts';
import { printable } from '../../base/util/printable.ts';
import { formatSeconds } from '../../base/util/units.ts';
import { describeGrace, type LeaseCounts } from '../../client-apps/inherited-leases/report.ts';
import { explainWaitFor } from '../../etcd/alarms.ts';
import type { PromotionStatus } from '../../promotion/types.ts';
import {
  describeStep,
  describeStepProgress,
  hasEnded,
  type ShownStep,
  type StepProgress,
  shownStep,
} from '../../promotion/types.ts';
import type { Status } from '../../server/status/status.ts';
import { type Line, print } from '../terminal/print.ts';
import { currentTasks } from '../terminal/progress.ts';
import { formatBar } from '../terminal/progress-bar.ts';
import { drawLine, type Screen } from '../terminal/screen.ts';
import { isVerbose } from '../terminal/verbose.ts';
import { completionText, interimLines } from './report.ts';
import type { ReportPrinter } from './report-printer.ts';

/** Interval between lines about the progress of one step. */
const PROGRESS_MS = 2_000;
const LEASE_PROGRESS_MS = 10_000;
/**
 * The last step, 'settling leases', waits to see which leases clients renew, and revokes the
 * others. If it takes longer than this, people see it as a step, and a log gets an interim report,
 * so that the operator need not wait to learn whether any writes were lost.
 */
const SETTLING_MS = 2_000;

/** Most promotions end this soon after clients can switch, and get their report in one part. */
const REPORT_DELAY_MS = 300;

/** People get plain steps and a report. Programs get log entries with fields. */
type Output =
  | { readonly report: ReportPrinter; readonly logger?: undefined }
  | { readonly report?: undefined; readonly logger: Logger };

/**
 * Prints the steps of a promotion and their progress, and announces when clients can switch. A
 * terminal shows the current step, and a pipe gets a line for each. Call `show` several times a second.
 */
export class PromotionPrinter implements Disposable {
  readonly #screen: Screen;
  readonly #output: Output;
  #step: ShownStep | undefined;
  /** The current step's text, if it is shown to people. */
  #label: string | undefined;
  /** Keeps the log from falling silent during a step that has no figures. */
  #task: Task | undefined;
  #stepStartedMs = 0;
  #loggedMs = 0;
  #wasClosedToClients = false;
  #openedMs: number | undefined;
  #settlingSinceMs: number | undefined;
  #hasInterimReport = false;
  #explainedStep: PromotionStatus['step'] | undefined;
  /** The times of the errors from before this command. */
  #oldErrors: readonly string[] | undefined;
  #hasExplainedAlarm = false;

  constructor(screen: Screen, output: Output) {
    this.#screen = screen;
    this.#output = output;
  }

  show(promotion: PromotionStatus | undefined, nowMs = performance.now()): void {
    if (promotion === undefined) return;
    const { report, logger } = this.#output;
    // `complete` is set, to true or false, once clients can switch.
    const isOpen = promotion.complete !== undefined;
    if (promotion.step === 'settling leases') this.#settlingSinceMs ??= nowMs;
    this.#enter(promotion, nowMs);
    if (promotion.progress !== undefined || isOpen) this.#task?.[Symbol.dispose]();
    if (isOpen) this.#openedMs ??= nowMs;
    if (report) this.#reportEarly(report, promotion, nowMs);
    else this.#announce(promotion, nowMs);
    this.#wasClosedToClients = !isOpen;
    if (this.#screen.isTTY === true) this.#draw(promotion);
    else if (logger) this.#log(logger, promotion, nowMs);
    else this.#printProgress(promotion, nowMs);
    this.#explainWait(promotion);
  }

  /** Says once what to do if an alarm holds the promotion up, which only the recent errors show. */
  explainAlarm({ promotion, last_errors }: Pick<Status, 'promotion' | 'last_errors'>): void {
    this.#oldErrors ??= last_errors.map(({ at }) => at);
    if (this.#hasExplainedAlarm || !promotion || promotion.dry_run || hasEnded(promotion)) return;
    const [text] = last_errors
      .filter(({ at }) => !this.#oldErrors?.includes(at))
      .flatMap(({ code }) => explainWaitFor(code, promotion.destination) ?? []);
    if (text === undefined) return;
    this.#hasExplainedAlarm = true;
    this.#print(`warning: ${printable(text)}`);
  }

  /** Clears the current line for the next output. */
  [Symbol.dispose](): void {
    this.#task?.[Symbol.dispose]();
    this.#clearLine();
  }

  #enter(promotion: PromotionStatus, nowMs: number): void {
    const label = this.#labelOf(promotion, nowMs);
    if (label === this.#label) return;
    this.#finishStep(nowMs, promotion);
    this.#label = label;
    this.#stepStartedMs = nowMs;
    this.#loggedMs = nowMs;
    this.#task?.[Symbol.dispose]();
    if (label === undefined) return;
    this.#task = startTask(label);
    if (this.#screen.isTTY === true || this.#output.report === undefined) return;
    this.#output.report.noteStep();
    this.#print(label);
  }

  /** Once clients can switch, only a long wait for their leases is worth a step. */
  #labelOf(promotion: PromotionStatus, nowMs: number): string | undefined {
    const isLong = nowMs - (this.#settlingSinceMs ?? nowMs) > SETTLING_MS;
    const isSettling = promotion.step === 'settling leases' && this.#hasInterimReport && isLong;
    const isShown = !hasEnded(promotion) && (promotion.complete === undefined || isSettling);
    if (!isShown) return undefined;
    const step = shownStep(promotion);
    // A dry run only waits for replication, and must not read like a promotion.
    return promotion.dry_run && step === 'draining' ? 'checking the backlog' : describeStep(step);
  }

  #reportEarly(report: ReportPrinter, promotion: PromotionStatus, nowMs: number): void {
    const isDue = nowMs - (this.#openedMs ?? nowMs) >= REPORT_DELAY_MS;
    const { dry_run, rehearsal, error, promoted_before, step } = promotion;
    const canWait = dry_run || rehearsal || error || (promoted_before && step === 'done');
    if (!isDue || canWait) return;
    if (this.#hasInterimReport) {
      report.printLateRestarts(promotion, () => this.#clearLine());
      return;
    }
    this.#hasInterimReport = true;
    report.printInterim(promotion);
  }

  /** Announces only a promotion that completes during this command. */
  #announce(promotion: PromotionStatus, nowMs: number): void {
    if (this.#openedMs === undefined || promotion.complete === undefined) return;
    if (this.#wasClosedToClients && !promotion.promoted_before)
      this.#print(...completionText(promotion));
    const isLong = promotion.step === 'settling leases' && nowMs - this.#openedMs > SETTLING_MS;
    if (!isLong || this.#hasInterimReport) return;
    this.#hasInterimReport = true;
    this.#print(...interimLines(promotion));
  }

  #log(logger: Logger, promotion: PromotionStatus, nowMs: number): void {
    const { confirmed, committed, progress, leases, dry_run } = promotion;
    const step = shownStep(promotion);
    const isNew = step !== this.#step;
    if (!isNew && !this.#isProgressDue(promotion, nowMs)) return;
    this.#step = step;
    this.#loggedMs = nowMs;
    if (isNew || progress !== undefined)
      logger.info(
        { step, confirmed, committed, ...progress },
        dry_run ? 'promotion dry run' : 'promoting',
      );
    else logger.info({ ...leases }, describeGrace(promotion) ?? describeStep(step));
  }

  #printProgress(promotion: PromotionStatus, nowMs: number): void {
    const progress = this.#isProgressDue(promotion, nowMs) && progressOf(promotion);
    if (!progress || this.#label === undefined) return;
    this.#loggedMs = nowMs;
    this.#print(`${this.#label}: ${progress.detail}`);
  }

  #isProgressDue({ step, progress }: PromotionStatus, nowMs: number): boolean {
    const silentMs = nowMs - this.#loggedMs;
    if (progress !== undefined) return silentMs > PROGRESS_MS;
    return step === 'settling leases' && silentMs > LEASE_PROGRESS_MS;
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
    for (const { text } of reasons) this.#print(printable(text));
    this.#explainedStep = step;
  }

  /** Prints the outcome and duration of the step that has just ended. A success is a detail. */
  #finishStep(nowMs: number, { step, error, source_answers }: PromotionStatus): void {
    if (this.#screen.isTTY !== true || this.#label === undefined) return;
    const took = formatSeconds((nowMs - this.#stepStartedMs) / 1_000);
    const isUnanswered = this.#label === describeStep('asking the source') && !source_answers;
    const mark = step === 'refused' || error ? '✗' : isUnanswered ? '!' : '✓';
    this.#clearLine();
    if (mark === '✓' && !isVerbose()) return;
    this.#output.report?.noteStep();
    const outcome = mark === '!' ? ': no answer' : '';
    drawLine(this.#screen, `${mark} ${this.#label}${outcome}, ${took}`);
    this.#screen.write('\n');
  }

  #draw(promotion: PromotionStatus): void {
    const step = this.#label;
    if (step === undefined) return;
    const progress = progressOf(promotion);
    const task = progress ? { step, ...progress } : currentTasks().at(-1);
    drawLine(this.#screen, task ? formatBar(task, this.#screen) : `  ${step}`);
  }

  #clearLine(): void {
    if (this.#screen.isTTY === true) drawLine(this.#screen, '');
  }

  /** Prints text on its own lines, after clearing any step that is drawn at the cursor. */
  #print(...lines: readonly Line[]): void {
    this.#clearLine();
    print(this.#screen, lines);
  }
}

function progressOf(
  promotion: PromotionStatus,
): (Partial<StepProgress> & { readonly detail: string }) | undefined {
  const { step, progress, leases } = promotion;
  const isSettling = step === 'settling leases';
  const counts = progress ?? (isSettling && leases ? leaseProgress(leases) : undefined);
  const grace = isSettling ? describeGrace(promotion) : undefined;
  const detail = grace ?? (counts && describeStepProgress(counts));
  return detail === undefined ? undefined : { ...counts, detail };
}

function leaseProgress({ watched, alive, revoked, gone, unknown }: LeaseCounts): StepProgress {
  return { done: alive + revoked + gone + unknown, total: watched };
}
