import { type PromotionStatus, withFlags } from '../../promotion/types.ts';
import { type Line, print } from '../terminal/print.ts';
import type { Screen } from '../terminal/screen.ts';
import {
  AFTER_MIGRATION,
  closingLines,
  followUpLines,
  interimLines,
  rehearsalPlanLines,
} from './report.ts';

/**
 * Prints a promotion's report, which ends with what to do next, and repeats no line. If clients can
 * switch before the command is over, the report is printed at that moment, and only news follows it.
 */
export class ReportPrinter {
  /** Set once the source is known to be ZooKeeper. */
  isMigration = false;
  /** Set if the promotion leaves an older version of etcd behind. */
  upgradeAdvice: string | undefined;
  readonly #screen: Screen;
  readonly #printed = new Set<string>();
  readonly #flags: string[] = [];
  #hasInterim = false;
  #hasRestarts = false;
  #endsWithAdvice = false;

  constructor(screen: Screen) {
    this.#screen = screen;
  }

  /** @param screen where the operator is asked to confirm */
  printRehearsalPlan(plan: PromotionStatus, screen: Screen): void {
    this.#print(rehearsalPlanLines(plan), screen);
  }

  printInterim(status: PromotionStatus): void {
    this.#printWithAdvice(status, interimLines(withFlags(this.forText(status), this.#flags)));
    this.#hasInterim = true;
    this.#hasRestarts = status.restarts !== undefined;
  }

  /** The interim report does not wait for a slow survey of the clients, whose result follows it. */
  printLateRestarts(status: PromotionStatus, clearLine: () => void): void {
    if (this.#hasRestarts || status.restarts === undefined) return;
    this.#hasRestarts = true;
    const unsettled = { ...status, leases: undefined, unrenewed_leases: undefined };
    const news = this.#unprinted(followUpLines(unsettled));
    if (news.length === 0) return;
    clearLine();
    this.#printWithAdvice(status, news);
  }

  /** Hides ZooKeeper's revision, which is only a placeholder. */
  forText(status: PromotionStatus): PromotionStatus {
    return this.isMigration ? { ...status, revision: 0 } : status;
  }

  /** Adds one of the command's own options to the interim report. */
  noteFlag(flag: string): void {
    this.#flags.push(flag);
  }

  get hasFenced(): boolean {
    return this.#flags.length > 0;
  }

  /** Call this when a step is printed, because the advice is then no longer the last line. */
  noteStep(): void {
    this.#endsWithAdvice = false;
  }

  printFinal(status: PromotionStatus, report: readonly Line[]): void {
    const news = this.#unprinted(this.#hasInterim ? followUpLines(status) : report);
    if (news.length > 0 || !this.#endsWithAdvice) this.#printWithAdvice(status, news);
  }

  #unprinted(lines: readonly Line[]): readonly Line[] {
    return lines.filter(line => !this.#printed.has(String(line)));
  }

  #printWithAdvice(status: PromotionStatus, lines: readonly Line[]): void {
    const afterUpgrade =
      this.upgradeAdvice && `Keep clients away from the old primary. ${this.upgradeAdvice}`;
    const afterwards = this.isMigration ? AFTER_MIGRATION : afterUpgrade;
    const advice = closingLines(status, this.#hasInterim, afterwards);
    this.#print([...lines, ...(advice.length > 0 ? ['', ...advice] : [])]);
    this.#endsWithAdvice = true;
  }

  #print(lines: readonly Line[], screen: Screen = this.#screen): void {
    for (const line of lines) this.#printed.add(String(line));
    print(screen, lines);
  }
}
