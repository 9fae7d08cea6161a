import { stripVTControlCharacters } from 'node:util';
import type { TaskStatus } from '../../base/tasks.ts';
import { printable } from '../../base/util/printable.ts';
import { drawLine, type Screen } from './screen.ts';

const WIDTH = 10;
const MIN_STEP_LENGTH = 12;

/**
 * A bar on a terminal's last line. It intercepts all other output to that terminal, to get out of
 * its way, and stays away while that has left a line unfinished, as a question does.
 */
export class ProgressBar implements Disposable {
  readonly #screen: Screen;
  readonly #restores: (() => void)[];
  #line: 'free' | 'bar' | 'taken' = 'free';

  /** @param others further streams that may lead to the same terminal */
  constructor(screen: Screen, ...others: Screen[]) {
    this.#screen = {
      write: screen.write.bind(screen),
      get columns() {
        return screen.columns ?? 0;
      },
    };
    this.#restores = [screen, ...others].filter(each => each.isTTY).map(each => this.#watch(each));
  }

  draw(task: TaskStatus | undefined): void {
    if (task === undefined) this.#erase();
    else if (this.#line !== 'taken') {
      drawLine(this.#screen, formatBar(task, this.#screen));
      this.#line = 'bar';
    }
  }

  [Symbol.dispose](): void {
    this.#erase();
    for (const restore of this.#restores) restore();
  }

  #erase(): void {
    if (this.#line !== 'bar') return;
    drawLine(this.#screen, '');
    this.#line = 'free';
  }

  #watch(stream: Screen): () => void {
    const { write } = stream;
    stream.write = (...args) => {
      this.#erase();
      const last = stripVTControlCharacters(String(args[0])).at(-1);
      if (last !== undefined) this.#line = '\r\n'.includes(last) ? 'free' : 'taken';
      return write.apply(stream, args);
    };
    return () => {
      stream.write = write;
    };
  }
}

/** "[###-------] comparing: 12 of 40 keys, ...". A narrow terminal loses the end of the step first. */
export function formatBar(
  { step, detail, done = 0, total }: Omit<TaskStatus, 'seconds'>,
  screen: Screen,
): string {
  const filled = '#'.repeat(WIDTH).slice(0, (WIDTH * done) / (total ?? 1));
  const bar = total === undefined ? ' ' : `[${filled.padEnd(WIDTH, '-')}]`;
  const free = (screen.columns || Number.POSITIVE_INFINITY) - `${bar} : ${detail} `.length;
  const room = Math.max(MIN_STEP_LENGTH, free);
  return printable(
    `${bar} ${step.length > room ? `${step.slice(0, room - 1)}…` : step}: ${detail}`,
  );
}
