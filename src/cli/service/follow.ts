import { setTimeout as sleep } from 'node:timers/promises';
import type { ErrorCode } from '../../base/errors/error-codes.ts';
import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { hasTimedOut } from '../../base/http/client.ts';
import { startTask, type Task } from '../../base/tasks.ts';
import { printable } from '../../base/util/printable.ts';
import type { RunningSyncer } from '../../server/admin-client.ts';
import type { Status } from '../../server/status/status.ts';
import { fetchStatus } from '../inspect/status.ts';
import { printGeneral } from '../terminal/print.ts';
import { ServiceTasks } from '../terminal/progress.ts';
import type { Screen } from '../terminal/screen.ts';
import { isVerbose } from '../terminal/verbose.ts';
import type { ActiveInstance } from './active-instance.ts';

const INTERVAL_GROWTH = 1.02;
/** A process on a loaded host may miss polls for this long, whatever `maxOutageMs` says. */
const BUSY_MS = 30_000;

export interface Polling {
  readonly intervalMs: number;
  /** If set, the interval grows to this, so that polling does not slow down a long operation. */
  readonly maxIntervalMs?: number;
  /** How long etcd-syncer may stay unreachable, counted from its last response. */
  readonly maxOutageMs: number;
  /** Returns the error message for a longer outage, given why the last request failed. */
  readonly outageText: (reason: string) => string;
  /**
   * Under --ha, says whether another instance can report on the operation in place of one that has
   * stopped responding. Its status may still describe an earlier operation of its own.
   */
  readonly isSuccessor?: (status: Status) => boolean;
  readonly signal?: AbortSignal;
}

export type Polled = Pick<RunningSyncer, 'call'> & Partial<Pick<ActiveInstance, 'findSuccessor'>>;

/**
 * Follows an operation of the running etcd-syncer: polls /status until `onPoll` returns a result.
 * While the process is unreachable, `onPoll` gets undefined. Throws STATUS_UNREACHABLE once that
 * has lasted for `maxOutageMs`.
 */
export async function follow<Result>(
  running: Polled,
  { intervalMs, maxIntervalMs = intervalMs, maxOutageMs, outageText, isSuccessor, signal }: Polling,
  onPoll: (status: Status | undefined) => Result | undefined | Promise<Result | undefined>,
): Promise<Result> {
  using tasks = new ServiceTasks();
  let respondedMs = performance.now();
  for (let waitMs = intervalMs; ; await sleep(waitMs)) {
    waitMs = Math.min(maxIntervalMs, waitMs * INTERVAL_GROWTH);
    signal?.throwIfAborted();
    const status = await poll(running, isSuccessor).catch((error: unknown) => {
      if (toSyncerError(error).code !== 'STATUS_UNREACHABLE') throw error;
      const limitMs = Math.max(maxOutageMs, hasTimedOut(error) ? BUSY_MS : 0);
      if (performance.now() - respondedMs < limitMs) return undefined;
      // The cause is omitted, because `promote` takes a refused connection as its cue to do the
      // work itself, and the operator may have killed the process to stop the promotion.
      throw new SyncerError('STATUS_UNREACHABLE', outageText(errorText(error)));
    });
    if (status !== undefined) respondedMs = performance.now();
    tasks.update(status);
    const result = await onPoll(status);
    if (result !== undefined) return result;
  }
}

async function poll(running: Polled, isSuccessor: Polling['isSuccessor']): Promise<Status> {
  try {
    return await fetchStatus(running);
  } catch (error) {
    if (toSyncerError(error).code !== 'STATUS_UNREACHABLE') throw error;
    const status = isSuccessor && (await running.findSuccessor?.(isSuccessor));
    if (status === undefined) throw error;
    return status;
  }
}

/** True while the service brings its standby up to date. Its verdict reports a stall. */
export function isCopying({ phase, verdict }: Status): boolean {
  return (phase === 'bootstrapping' || phase === 'catching-up') && verdict?.state !== 'bad';
}

/** A step passes many short checks. What it waits for is worth a line only if it takes this long. */
const STALL_MS = 5_000;

/** Prints an operation's steps. The latest is also a task, so that a long one shows its duration. */
export class StepPrinter implements Disposable {
  readonly #output: Screen;
  #shown: string | undefined;
  #task: Task | undefined;
  #latest = { step: '', text: '', sinceMs: 0 };

  constructor(output: Screen) {
    this.#output = output;
  }

  /** Prints a line that stays. Does nothing if it repeats the previous one. */
  show(text: string): void {
    if (text !== this.#shown) printGeneral(this.#output, [printable(text)]);
    this.#begin(text);
  }

  /** A terminal shows an ordinary step only as a task while it runs, unless --verbose is given. */
  showStep(step: string): void {
    if (this.#output.isTTY === true && !isVerbose()) this.#begin(step);
    else this.show(step);
  }

  /** Shows `step` when it begins, and `text`, which adds what it waits for, only if that lasts. */
  showWaiting(step: string, text: string): void {
    const [latest, nowMs] = [this.#latest, performance.now()];
    if (step !== latest.step) this.showStep(step);
    if (text !== latest.text) this.#latest = { step, text, sinceMs: nowMs };
    else if (nowMs - latest.sinceMs >= STALL_MS) this.show(text);
  }

  [Symbol.dispose](): void {
    this.#task?.[Symbol.dispose]();
  }

  #begin(step: string): void {
    if (step === this.#shown) return;
    this.#shown = step;
    this.#task?.[Symbol.dispose]();
    this.#task = startTask(step);
  }
}

/** What /status says about an attempt at any operation. */
interface AttemptView {
  readonly step: string;
  readonly waiting_for?: string | undefined;
  readonly interrupted?: boolean | undefined;
  readonly error?: { readonly code: string; readonly message: string } | undefined;
}

export interface Following<Attempt> extends Polling {
  /**
   * Finds the attempt in the status, which is undefined while the process is unreachable. Returns
   * undefined to keep waiting, and throws if the attempt is gone.
   *
   * @param show prints why there is no attempt to show
   */
  readonly attemptOf: (
    status: Status | undefined,
    show: (text: string) => void,
  ) => Attempt | undefined | Promise<Attempt | undefined>;
  /** Describes a step that is in progress, with what it waits for. */
  readonly describe: (attempt: Attempt) => string;
  /** Ends the following before the attempt has an outcome. */
  readonly isPast?: (attempt: Attempt) => boolean;
  readonly output?: Screen;
}

/**
 * Prints each step of an operation, and returns its attempt once that is completed or rolled back.
 * Throws the error that has left it unfinished, if one has.
 */
export async function followAttempt<Attempt extends AttemptView>(
  running: Polled,
  { attemptOf, describe, isPast, output = process.stderr, ...polling }: Following<Attempt>,
): Promise<Attempt> {
  using steps = new StepPrinter(output);
  return await follow(running, polling, async status => {
    const attempt = await attemptOf(status, text => steps.show(text));
    if (attempt === undefined) return undefined;
    const { step, interrupted, error } = attempt;
    if (interrupted && error) throw new SyncerError(error.code as ErrorCode, error.message);
    if (step === 'completed' || step === 'rolled-back' || isPast?.(attempt)) return attempt;
    steps.showWaiting(describe({ ...attempt, waiting_for: undefined }), describe(attempt));
    return undefined;
  });
}
