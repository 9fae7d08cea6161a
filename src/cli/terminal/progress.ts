import type { Logger } from '../../base/logger.ts';
import { describeTask, runningTasks, type TaskStatus } from '../../base/tasks.ts';
import { printable } from '../../base/util/printable.ts';
import { ProgressBar } from './progress-bar.ts';
import type { Screen } from './screen.ts';

/* Shows the tasks of this process, and those of the service whose operation it follows. */

const DRAW_MS = 200;
const SAMPLE_MS = 1_000;
const FIRST_LINE_SECONDS = 5;
const LINE_INTERVAL_MS = 10_000;
/** A task is not listed at once, so only the enclosing step shows between two counted ones. */
const GAP_MS = 3_000;

let serviceTasks: readonly TaskStatus[] = [];
let progressLogger: Logger | undefined;

/** Draws a bar on a terminal, and otherwise prints a line every ten seconds. */
export function showProgress(stderr: Screen, stdout: Screen): Disposable {
  if (stderr.isTTY !== true) {
    // A command can also be long because it has many short tasks. A short wait is not worth a line.
    const startedMs = performance.now();
    return printRegularly(
      ({ seconds, done }) =>
        (done ? (performance.now() - startedMs) / 1_000 : seconds) >= FIRST_LINE_SECONDS,
      task =>
        progressLogger
          ? logTask(progressLogger, task)
          : stderr.write(`${printable(describeTask(task))}\n`),
    );
  }
  const bar = new ProgressBar(stderr, stdout);
  const timer = setInterval(() => bar.draw(currentTasks().at(-1)), DRAW_MS).unref();
  return {
    [Symbol.dispose]: () => {
      clearInterval(timer);
      bar[Symbol.dispose]();
    },
  };
}

/** Makes `showProgress` write its lines to the command's log, and not as plain text. */
export function sendProgressTo(logger: Logger): void {
  progressLogger = logger;
}

/** The service's counterpart of `showProgress`. */
export function logProgress(logger: Logger): Disposable {
  return printRegularly(
    ({ seconds }) => seconds >= FIRST_LINE_SECONDS,
    task => logTask(logger, task),
  );
}

/** Shows a service's tasks as well. Call `update` after each poll, also one that has failed. */
export class ServiceTasks implements Disposable {
  update(status: { readonly tasks?: readonly TaskStatus[] } | undefined): void {
    serviceTasks = status?.tasks ?? [];
  }

  [Symbol.dispose](): void {
    serviceTasks = [];
  }
}

/** The tasks that have a remaining time, or else the innermost one. */
export function currentTasks(): readonly TaskStatus[] {
  const tasks = foregroundTasks();
  const advancing = tasks.filter(({ seconds_left }) => seconds_left !== undefined);
  return advancing.length > 0 ? advancing : tasks.slice(-1);
}

function foregroundTasks(): readonly TaskStatus[] {
  return [...runningTasks(), ...serviceTasks].filter(({ background }) => !background);
}

function printRegularly(
  isDue: (task: TaskStatus) => boolean,
  print: (task: TaskStatus) => void,
): Disposable {
  let nextMs = 0;
  let countedMs = Number.NEGATIVE_INFINITY;
  const timer = setInterval(() => {
    const [tasks, nowMs] = [currentTasks(), performance.now()];
    if (tasks.some(({ done }) => done !== undefined)) countedMs = nowMs;
    else if (nowMs - countedMs < GAP_MS) return;
    if (nowMs < nextMs) return;
    // A series of short tasks must not hide the long step that they belong to.
    const due = tasks.some(isDue) ? tasks.filter(isDue) : foregroundTasks().filter(isDue).slice(-1);
    for (const task of due) {
      print(task);
      nextMs = nowMs + LINE_INTERVAL_MS - SAMPLE_MS / 2;
    }
  }, SAMPLE_MS).unref();
  return { [Symbol.dispose]: () => clearInterval(timer) };
}

function logTask(logger: Logger, task: TaskStatus): void {
  const { done, total, seconds_left } = task;
  logger.info({ done, total, seconds_left }, describeTask(task));
}
