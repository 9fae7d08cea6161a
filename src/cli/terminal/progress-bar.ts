import type { Progress } from '../../server/status/fields/phase.ts';
import { describeProgress } from '../../server/status/fields/phase.ts';
import { drawLine, type Screen } from './screen.ts';

const DRAW_MS = 200;
const WIDTH = 30;

/**
 * Draws a progress bar on a terminal. On any other output it does nothing, because progress is
 * logged instead.
 */
export class ProgressBar implements Disposable {
  readonly #screen: Screen;
  readonly #progress: () => Progress | undefined;
  readonly #timer: NodeJS.Timeout | undefined;
  #isDrawn = false;

  constructor(screen: Screen, progress: () => Progress | undefined) {
    this.#screen = screen;
    this.#progress = progress;
    if (screen.isTTY === true) this.#timer = setInterval(() => this.#draw(), DRAW_MS);
  }

  /** Makes room for other output. The bar comes back below it. */
  erase(): void {
    if (this.#isDrawn) drawLine(this.#screen, '');
    this.#isDrawn = false;
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
    if (this.#isDrawn) this.#screen.write('\n');
  }

  #draw(): void {
    const progress = this.#progress();
    if (progress === undefined) return;
    this.#isDrawn = true;
    drawLine(this.#screen, formatBar(progress));
  }
}

/** "[######----] comparing 12 of 40, ...". */
function formatBar(progress: Progress): string {
  const { done, total } = progress;
  const filled = total > 0 ? Math.min(WIDTH, Math.round((WIDTH * done) / total)) : 0;
  return `[${'#'.repeat(filled)}${'-'.repeat(WIDTH - filled)}] ${describeProgress(progress)}`;
}
