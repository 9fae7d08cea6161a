import { mkdir, rm } from 'node:fs/promises';
import type { ErrorCode } from '../../base/errors/error-codes.ts';
import { errorText, toSyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { Condition } from '../../base/util/condition.ts';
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
import { type HistoryJob, runInChild } from './base-jobs.ts';
import { arrivalMsOf, type LogTap } from './log-tap.ts';

/** A database is on disk up to three times while a base is made, and twice more in the reserve. */
const COPIES_ON_DISK = 5;
/** Clients wait until a switchover has ended, so its base is computed afterwards, or after this long. */
const SWITCHOVER_MS = 10_000;
/** The child process reports every second, unless it is stopped or starved of CPU. */
const SILENCE_MS = 10_000;
/** After these errors, the entries cannot lead to a new base. */
const DAMAGE: readonly ErrorCode[] = ['HISTORY_DAMAGED', 'POISON_TXN', 'SOURCE_ENTRY_UNKNOWN'];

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
  /** Downloads are numbered as they begin. One with the number `wanted`, or a later one, must succeed. */
  readonly #downloads = { begun: 0, done: 0, wanted: 0 };
  readonly #downloaded = new Condition();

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

  /** Resolves once a snapshot that was taken after this call has been downloaded. */
  async download(signal: AbortSignal): Promise<void> {
    const downloads = this.#downloads;
    const wanted = downloads.begun + 1;
    downloads.wanted = wanted;
    await this.#downloaded.until(() => downloads.done >= wanted, { signal });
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
    const canRoll = base !== undefined && base.path !== this.#deadEnd?.path && !damagedFile;
    if (canRoll && !(tap.isCurrent && this.#downloads.done < this.#downloads.wanted)) {
      const isDue = isBaseDue(current, usage.nowMs, this.#options);
      return isDue ? signal => this.#roll(current, tap, signal) : undefined;
    }
    // Without a later entry, a new base would depend on the same damaged file.
    if (base && damagedFile && damagedFile !== base.path && current.lastIndex <= base.index)
      return undefined;
    // A source that the log is not keeping up with may have another history by now.
    if (!tap.isCurrent) return undefined;
    return async signal => {
      const number = ++this.#downloads.begun;
      await this.#download(current, tap, usage.freeBytes, signal);
      this.#downloads.done = number;
      this.#downloaded.notify();
    };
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
    // If the log has begun again, its new timeline must exist before the download counts as done.
    await tap.idle();
    if (file === undefined || tap.dir !== dir) return;
    // A timeline's times must not decrease, even if the clock was set back.
    const timeMs = Math.max(await arrivalMsOf(file), endMs);
    await this.#run({ kind: 'import', root, dir, file, timeMs }, signal);
  }

  async #run(job: HistoryJob, signal: AbortSignal): Promise<void> {
    const onProgress = (): void => {
      this.#reportedAtMs = performance.now();
    };
    onProgress();
    await runInChild(job, signal, onProgress);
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
