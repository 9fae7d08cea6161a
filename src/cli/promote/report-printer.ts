import type { PromotionStatus } from '../../server/promotion/types.ts';
import { runnable } from '../terminal/runnable.ts';
import type { Screen } from '../terminal/screen.ts';
import { closingLines, interimLines, switchLine } from './report.ts';

/**
 * Prints a promotion's report, which ends with what to do next. If clients can switch before the
 * command is over, the report comes in two parts, and the second leaves out what the first has said.
 */
export class ReportPrinter {
  readonly #screen: Screen;
  #interim: readonly string[] = [];

  constructor(screen: Screen) {
    this.#screen = screen;
  }

  printInterim(status: PromotionStatus): void {
    this.#interim = interimLines(status);
    this.#print([...this.#interim, '', switchLine(status), '']);
  }

  printFinal(status: PromotionStatus, report: string): void {
    const lines = report.trimEnd().split('\n');
    const unseen = lines.filter(line => !this.#interim.includes(line));
    const heading = unseen[0] === lines[0] ? [] : ['Details:'];
    const closing = closingLines(status, this.#interim.length > 0);
    this.#print([...heading, ...unseen, ...(closing.length > 0 ? ['', ...closing] : [])]);
  }

  #print(lines: readonly string[]): void {
    this.#screen.write(runnable(`${lines.join('\n')}\n`));
  }
}
