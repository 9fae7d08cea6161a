import { fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, rm } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import type { ErrorCode } from '../../base/errors/error-codes.ts';
import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { listTasks, type TaskStatus } from '../../base/tasks.ts';
import type { Damage } from '../replay/verify.ts';
import {
  awaitedSwitchover,
  pathOf,
  type ReceivedFile,
  type SwitchoverFile,
  type TimelineFolder,
} from '../store/layout.ts';
import {
  isBaseDue,
  isImportDue,
  type Limits,
  reserveBytes,
  type Usage,
} from '../store/retention.ts';
import type { LogTap } from './log-tap.ts';

const PROGRAM = fileURLToPath(new URL('./base-process.js', import.meta.url));
/** A database is on disk up to three times while a base is made, and twice more in the reserve. */
const COPIES_ON_DISK = 5;
/** Clients wait until a switchover has ended, so its base is computed afterwards, or after this long. */
const SWITCHOVER_MS = 10_000;
/** The child process reports every second, unless it is stopped or starved of CPU. */
const SILENCE_MS = 10_000;
/** After these errors, the entries cannot lead to a new base. */
const DAMAGE: readonly ErrorCode[] = ['HISTORY_DAMAGED', 'POISON_TXN', 'SOURCE_ENTRY_UNKNOWN'];

/** What base-process.ts does. A snapshot's `index` defaults to the one stored in it. */
export type BaseJob = { readonly root: string; readonly dir: string; readonly timeMs: number } & (
  | { readonly kind: 'import'; readonly file: string; readonly index?: number }
  | { readonly kind: 'roll'; readonly index: number }
  | { readonly kind: 'inherit' }
);

/** The tasks are sent regularly, so they are also a sign of life. */
export type BaseMessage = { readonly tasks: readonly TaskStatus[] } | BaseFailure;

interface BaseFailure {
  readonly code: ErrorCode;
  readonly message: string;
}

interface BaseMakerOptions extends Limits {
  readonly root: string;
  readonly logger: Logger;
}

type Work = (signal: AbortSignal) => Promise<void>;

/**
 * Makes bases, one at a time and in a child process. A timeline's first base is the snapshot that
 * replication started from, or after a switchover the end of the previous timeline. Later ones are
 * rolled forward from it. The source is asked for a snapshot only if none of that is possible, as
 * after damage to the newest part.
 */
export class BaseMaker {
  readonly #options: BaseMakerOptions;
  readonly #onFailed: (error: unknown) => void;
  #running: { readonly abort: AbortController; readonly done: Promise<void> } | undefined;
  /** When the child process last reported progress; undefined while there is none. */
  #reportedAtMs: number | undefined;
  /** A base that cannot be rolled forward. */
  #deadEnd: { readonly path: string | undefined; readonly reason: string } | undefined;

  constructor(options: BaseMakerOptions, onFailed: (error: unknown) => void) {
    this.#options = options;
    this.#onFailed = onFailed;
  }

  get isBusy(): boolean {
    return this.#running !== undefined;
  }

  /** Like `isBusy`, but false while the child process is silent or stalled. A stalled download fails by itself. */
  get isWorking(): boolean {
    const nowMs = performance.now();
    return this.isBusy && nowMs - (this.#reportedAtMs ?? nowMs) < SILENCE_MS;
  }

  /** Returns the reason for the damage that a roll has found, for as long as the damaged part is kept. */
  damageIn(timelines: readonly TimelineFolder[]): string | undefined {
    const { path, reason } = this.#deadEnd ?? {};
    const isKept = timelines.some(({ bases }) => bases.some(base => base.path === path));
    return isKept ? reason : undefined;
  }

  /**
   * @param current the timeline that `tap` is recording
   * @param damage what the verification has found
   */
  startDueWork(
    usage: Usage,
    current: TimelineFolder,
    tap: LogTap,
    damage: readonly Damage[],
  ): void {
    const work = this.#dueWork(usage, current, tap, damage);
    if (work === undefined) return;
    const abort = new AbortController();
    const done = this.#inWorkFolder(() => work(abort.signal))
      .catch((error: unknown) => {
        if (!abort.signal.aborted) this.#onFailed(error);
      })
      .finally(() => {
        this.#running = undefined;
        this.#reportedAtMs = undefined;
      });
    this.#running = { abort, done };
  }

  async cancel(): Promise<void> {
    this.#running?.abort.abort();
    await this.#running?.done;
  }

  #dueWork(
    usage: Usage,
    current: TimelineFolder,
    tap: LogTap,
    damage: readonly Damage[],
  ): Work | undefined {
    for (const { dir, received } of usage.timelines)
      for (const file of received)
        return isImportDue(file, usage.nowMs)
          ? signal => this.#import(dir, file, signal)
          : undefined;
    for (const timeline of usage.timelines) {
      const file = awaitedSwitchover(timeline);
      if (file === undefined) continue;
      const isDue = tap.isCurrent || Math.abs(usage.nowMs - file.timeMs) >= SWITCHOVER_MS;
      return isDue ? signal => this.#inherit(timeline.dir, file, signal) : undefined;
    }
    const base = current.bases.at(-1);
    const damagedFile = damage.find(each => each.base === base?.path)?.file;
    if (base !== undefined && base.path !== this.#deadEnd?.path && damagedFile === undefined) {
      const isDue = isBaseDue(current, usage.nowMs, this.#options);
      return isDue ? signal => this.#roll(current, tap, signal) : undefined;
    }
    // Without a later entry, a new base would depend on the same damaged file.
    if (base && damagedFile && damagedFile !== base.path && current.lastIndex <= base.index)
      return undefined;
    // A source that the log is not keeping up with may have another history by now.
    if (!tap.isCurrent) return undefined;
    return signal => this.#download(current, tap, usage.freeBytes, signal);
  }

  async #import(dir: string, file: ReceivedFile, signal: AbortSignal): Promise<void> {
    const { path, index, timeMs } = file;
    const { root } = this.#options;
    try {
      await this.#run({ kind: 'import', root, dir, file: path, index, timeMs }, signal);
    } catch (error) {
      if (isDamage(error)) await rm(path, { force: true });
      throw error;
    }
    await rm(path, { force: true });
  }

  /** Without the file, the timeline gets a downloaded base and begins after a gap. */
  async #inherit(
    dir: string,
    { path, timeMs }: SwitchoverFile,
    signal: AbortSignal,
  ): Promise<void> {
    try {
      await this.#run({ kind: 'inherit', root: this.#options.root, dir, timeMs }, signal);
    } catch (error) {
      if (isDamage(error)) await rm(path, { force: true });
      throw error;
    }
  }

  async #roll({ dir, bases }: TimelineFolder, tap: LogTap, signal: AbortSignal): Promise<void> {
    const mark = await tap.beginPart(signal);
    if (mark === undefined || tap.dir !== dir) return;
    const { index, timeMs } = mark;
    try {
      await this.#run({ kind: 'roll', root: this.#options.root, dir, index, timeMs }, signal);
    } catch (error) {
      if (isDamage(error)) this.#deadEnd = { path: bases.at(-1)?.path, reason: errorText(error) };
      throw error;
    }
  }

  async #download(
    { dir, endMs }: TimelineFolder,
    tap: LogTap,
    freeBytes: number,
    signal: AbortSignal,
  ): Promise<void> {
    const { root, logger } = this.#options;
    logger.info('downloading a snapshot of the primary as a base for the history');
    await tap.beginPart(signal);
    const room = (freeBytes - reserveBytes(0)) / COPIES_ON_DISK;
    const file = await tap.source.download(pathOf.work(root), room, signal);
    // A timeline's times must not decrease, even if the clock was set back.
    const timeMs = Math.max(Date.now(), endMs);
    if (tap.dir === dir) await this.#run({ kind: 'import', root, dir, file, timeMs }, signal);
  }

  async #run(job: BaseJob, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    const child = fork(PROGRAM, [JSON.stringify(job)], {
      execArgv: [],
      env: { ...process.env, NODE_OPTIONS: '' },
      stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
    });
    let failure: BaseFailure | undefined;
    this.#reportedAtMs = performance.now();
    let tasks: readonly TaskStatus[] = [];
    using _ = listTasks(() =>
      tasks.map(task => ({ ...task, step: `${task.step} for the history`, background: true })),
    );
    child.on('message', (message: BaseMessage) => {
      if ('tasks' in message) tasks = message.tasks;
      else failure = message;
      // The timer that sends these keeps running while a disk hangs.
      const isStalled = tasks.length > 0 && tasks.every(({ stalled }) => stalled);
      if (!isStalled) this.#reportedAtMs = performance.now();
    });
    signal.addEventListener('abort', () => child.kill('SIGKILL'));
    const [exitCode, exitSignal] = await once(child, 'close');
    if (failure !== undefined) throw new SyncerError(failure.code, failure.message);
    if (exitCode !== 0)
      throw new Error(
        `the process that makes bases ended with ${exitSignal ?? `code ${exitCode}`}`,
      );
    this.#options.logger.info({ dir: job.dir }, 'added a base to the history');
  }

  async #inWorkFolder(work: () => Promise<void>): Promise<void> {
    const dir = pathOf.work(this.#options.root);
    await mkdir(dir, { recursive: true, mode: 0o700 });
    await work().finally(() => rm(dir, { recursive: true, force: true }));
  }
}

function isDamage(error: unknown): boolean {
  return DAMAGE.includes(toSyncerError(error).code);
}
