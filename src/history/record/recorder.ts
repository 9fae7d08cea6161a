import { readdir, rm } from 'node:fs/promises';
import type { ErrorLog } from '../../base/errors/error-log.ts';
import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { backoffMs } from '../../base/util/backoff.ts';
import { freeBytes, makeDirectory, removeFile, syncDirectory } from '../../base/util/files.ts';
import { startRepeating } from '../../base/util/pause.ts';
import { formatBytes, formatSeconds } from '../../base/util/units.ts';
import { unlessMissing } from '../../base/util/unless-missing.ts';
import type { Expiry } from '../../storage/data-dir/running-time.ts';
import { describeDamage } from '../replay/verify.ts';
import { latestTimeMs } from '../store/future-times.ts';
import {
  type BaseFile,
  folderBytes,
  listTimelines,
  pathOf,
  type TimelineFolder,
} from '../store/layout.ts';
import {
  diskShortfall,
  filesUpTo,
  firstIndexOf,
  hasSnapshot,
  isBaseDue,
  isLastPart,
  type Limits,
  nextRemoval,
  orphanedSwitchover,
  type Removal,
  reserveBytes,
  sizeLimit,
  sizeOf,
  type Usage,
} from '../store/retention.ts';
import {
  factsFile,
  type Mistake,
  type Observation,
  withObservation,
} from '../store/source-facts.ts';
import type { Switchover } from '../store/switchover.ts';
import { CLOCK_WAS_AHEAD, isInFuture } from '../store/time-marks.ts';
import { BaseMaker } from './base-maker.ts';
import { LogTap, type RecordedLog } from './log-tap.ts';
import { type HistoryStatus, windowsOf } from './status.ts';
import { Verifier } from './verifier.ts';

const MAINTENANCE_MS = 1_000;
/** How long a listing is reused while the current timeline gains no entry, and keeps its files. */
const LISTING_MS = 10_000;
/** A retry may cost the source a snapshot. */
const BACKOFF = { firstMs: 5_000, maxMs: 30 * 60_000 };
/** How often the source is asked for the time, while the history has times in the future. */
const CLOCK_CHECK_MS = 10_000;
const DISK_FULL = 'the disk of --data-dir is nearly full';
const NOT_RECORDING = `no history is being recorded, because ${DISK_FULL}`;

export interface RecorderOptions extends Limits {
  readonly root: string;
  readonly expiry: Expiry;
  /** Returns the latest time that a member's clock shows; undefined if none responds. */
  readonly sourceTimeMs: () => Promise<number | undefined>;
  readonly logger: Logger;
  readonly errors: Pick<ErrorLog, 'report'>;
}

type Listing = Pick<Usage, 'timelines' | 'snapshotBytes'>;

interface LatestBase {
  readonly base: BaseFile | undefined;
  readonly isNextDue: boolean;
  /** True while the next one is making progress. */
  readonly isWorking: boolean;
}

/**
 * Keeps the history of one process, across its roles and directions. Once a second it checks the
 * files, deletes what retention.ts says, and starts the bases and verifications that are due. It
 * reports its failures and retries, and never throws them at replication.
 */
export class HistoryRecorder {
  readonly #options: RecorderOptions;
  readonly #bases: BaseMaker;
  readonly #verifier: Verifier;
  /** During a switchover, the logs of both directions are open. */
  #taps: LogTap[] = [];
  #switchover: Switchover | undefined;
  #usage: Usage | undefined;
  /** The current timeline's state when the files were last listed. */
  #listed: { readonly state: string; readonly untilMs: number } | undefined;
  #failure: string | undefined;
  #failures = 0;
  #retryAtMs = 0;
  #clockCheckAtMs = 0;
  #lacksRoom = false;
  /** Why a part was given up early, and until when it would have been kept. */
  #shortened = { text: '', untilMs: 0 };
  #keptAfterMs = (): number => Number.POSITIVE_INFINITY;

  constructor(options: RecorderOptions) {
    this.#options = options;
    this.#bases = new BaseMaker(options, this.#fail);
    this.#verifier = new Verifier(damage =>
      options.errors.report(new SyncerError('HISTORY_FAILED', describeDamage(damage))),
    );
  }

  /** undefined until the files have been listed, or that has failed. */
  get status(): HistoryStatus | undefined {
    if (this.#usage === undefined && this.#failure === undefined) return undefined;
    const timelines = this.#usage?.timelines ?? [];
    return {
      retention_seconds: this.#options.retentionMs / 1_000,
      bytes: this.#usage?.bytes ?? 0,
      limit_bytes: sizeLimit(timelines, this.#options.maxBytes),
      windows: windowsOf(timelines, this.#verifier.damage),
      ...(!this.#verifier.hasSeenAll && { verifying: true }),
      problem: this.#problem,
      warning: this.#warning,
    };
  }

  /** Maintains the history until the result is disposed of. The data directory must be locked. */
  start(): AsyncDisposable {
    const maintain = (): Promise<void> =>
      this.#maintain().catch((error: unknown) => {
        // Without maintenance, the links would fill the disk.
        for (const tap of this.#taps) tap.stop();
        if (this.#mayRetry) this.#fail(error);
      });
    const running = startRepeating(maintain, MAINTENANCE_MS);
    return {
      [Symbol.asyncDispose]: async () => {
        await running[Symbol.asyncDispose]();
        await Promise.all([this.#bases.cancel(), this.#verifier.cancel()]);
      },
    };
  }

  /** Records a log until it is closed. */
  record(source: RecordedLog): void {
    const tap = new LogTap(this.#options.root, source, this.#fail, () => this.#switchover);
    this.#taps = [...this.#taps.filter(({ isClosed }) => !isClosed), tap];
    tap.start();
  }

  /** Returns the newest base that an open log continues, and whether a newer one is on its way. */
  async latestBaseOf(log: RecordedLog['log']): Promise<LatestBase | undefined> {
    const tap = this.#taps.find(({ source }) => source.log === log);
    await tap?.idle();
    const current = (await listTimelines(this.#options.root)).find(({ dir }) => dir === tap?.dir);
    if (current === undefined) return undefined;
    const isDue = this.#bases.isBusy || isBaseDue(current, Date.now(), this.#options);
    const { isWorking } = this.#bases;
    return { base: current.bases.at(-1), isNextDue: isDue && this.#mayRetry, isWorking };
  }

  /** Keeps commands from replaying entries whose results would be wrong. */
  noteMistake(log: RecordedLog['log'], mistake: Mistake): void {
    for (const tap of this.#taps) if (tap.source.log === log) tap.mistakes.push(mistake);
  }

  /** Makes a pending snapshot the next base, because replaying the entries before it gave a wrong result. */
  async addBase(log: RecordedLog['log'], index: number): Promise<void> {
    await this.#taps.find(({ source }) => source.log === log)?.addReceived(index);
  }

  /** Resolves once the history has a new snapshot of the primary. Failed downloads are retried. */
  downloadBase(signal: AbortSignal): Promise<void> {
    return this.#bases.download(signal);
  }

  /** Keeps the parts that end after this time from expiring. The size limit and a full disk still apply. */
  keepAfter(timeMs: () => number): void {
    this.#keptAfterMs = timeMs;
  }

  /** Returns the latest time that a member's clock shows; undefined if none responds. */
  sourceTimeMs(): Promise<number | undefined> {
    return this.#options.sourceTimeMs();
  }

  /** Call this before the new source's log begins, so that its timeline continues the old one's. */
  noteSwitchover(switchover: Switchover): void {
    this.#switchover = switchover;
  }

  /**
   * Call this after each message from the source, or from the active instance.
   *
   * @param msSinceCaughtUp undefined unless the log has all that the source had at some time
   */
  noteContact(msSinceCaughtUp: number | undefined): void {
    this.#tap?.onContact(msSinceCaughtUp);
  }

  get #tap(): LogTap | undefined {
    return this.#taps.findLast(({ isClosed }) => !isClosed) ?? this.#taps.at(-1);
  }

  get #problem(): string | undefined {
    const timelines = this.#usage?.timelines ?? [];
    if (this.#failure !== undefined) return this.#failure;
    const reason = this.#verifier.damage[0]?.reason ?? this.#bases.damageIn(timelines);
    if (reason !== undefined) return describeDamage({ reason });
    if (this.#verifier.failure !== undefined) return this.#verifier.failure;
    if (isInFuture(latestTimeMs(timelines))) return CLOCK_WAS_AHEAD;
    return Date.now() < this.#shortened.untilMs ? this.#shortened.text : undefined;
  }

  get #warning(): string | undefined {
    const bytes = this.#usage ? diskShortfall(this.#usage, this.#options) : 0;
    if (bytes === 0) return undefined;
    const period = formatSeconds(this.#options.retentionMs / 1_000);
    return `the disk of --data-dir is about ${formatBytes(bytes)} too small for a history of ${period}: add space, or lower --history-retention`;
  }

  get #mayRetry(): boolean {
    return performance.now() >= this.#retryAtMs;
  }

  async #maintain(): Promise<void> {
    const { root } = this.#options;
    const tap = this.#tap?.isClosed === false ? this.#tap : undefined;
    await tap?.idle();
    // The list of files may be outdated if the timeline changes or a base is finished meanwhile.
    const dir = tap?.dir;
    const unchanged = tap && (await this.#findUnchanged(tap));
    if (unchanged === undefined) {
      await makeDirectory(root);
      if (!this.#bases.isBusy) await rm(pathOf.work(root), { recursive: true, force: true });
    }
    const awaitsBase = this.#bases.isBusy || tap?.awaitsFirstEntry === true;
    const usage = await this.#prune(awaitsBase, unchanged);
    this.#verifier.startDueWork(usage.timelines);
    if (tap === undefined || tap.dir !== dir) return;
    const current = usage.timelines.find(each => each.dir === dir);
    const hasRoom = usage.freeBytes >= reserveBytes(0);
    if (current === undefined) {
      if (!this.#mayRetry) return;
      if (hasRoom) tap.start();
      else this.#failure = NOT_RECORDING;
      return;
    }
    if (unchanged === undefined) await storeFacts(current, tap);
    if (await this.#correctTimes(usage.timelines, tap)) return;
    if (awaitsBase || !this.#mayRetry) return;
    if (hasRoom || usage.timelines.some(hasSnapshot))
      this.#bases.startDueWork(usage, current, tap, this.#verifier.damage);
    else this.#failure = NOT_RECORDING;
    if (this.#bases.isBusy) this.#listed = undefined;
    else if (current.bases.length > 0) this.#failure = undefined;
  }

  /** Returns the last listing, if only the time has advanced since. A new one takes dozens of system calls. */
  async #findUnchanged(tap: LogTap): Promise<Listing | undefined> {
    const [usage, listed, { dir, lastMark }] = [this.#usage, this.#listed, tap];
    this.#listed = undefined;
    if (!(usage && dir && lastMark) || this.#bases.isBusy || this.#failure) return undefined;
    const names = await unlessMissing(readdir(dir));
    const state = JSON.stringify([dir, lastMark.index, names, await observe(tap)]);
    const isUnchanged = state === listed?.state && performance.now() < listed.untilMs;
    this.#listed = isUnchanged ? listed : { state, untilMs: performance.now() + LISTING_MS };
    if (!isUnchanged) return undefined;
    const timelines = usage.timelines.map(each =>
      each.dir === dir ? { ...each, endMs: Math.max(each.endMs, lastMark.timeMs) } : each,
    );
    return { timelines, snapshotBytes: usage.snapshotBytes };
  }

  async #list(): Promise<Listing> {
    return {
      timelines: await listTimelines(this.#options.root),
      snapshotBytes: this.#tap ? await folderBytes(this.#tap.source.snapshots.dir) : 0,
    };
  }

  /**
   * Times in the future mean that the clock was ahead, or that it is behind now. In the second case
   * they are right, so they are replaced only if the source's clocks have not reached them either.
   * Returns true if files have changed.
   */
  async #correctTimes(timelines: readonly TimelineFolder[], tap: LogTap): Promise<boolean> {
    const latestMs = latestTimeMs(timelines);
    if (!isInFuture(latestMs) || performance.now() < this.#clockCheckAtMs) return false;
    this.#clockCheckAtMs = performance.now() + CLOCK_CHECK_MS;
    const sourceMs = await this.#options.sourceTimeMs();
    if (sourceMs === undefined || !isInFuture(latestMs, sourceMs)) return false;
    await Promise.all([this.#bases.cancel(), this.#verifier.cancel()]);
    this.#listed = undefined;
    await tap.lowerTimes(Math.max(Date.now(), sourceMs));
    this.#options.logger.warn(
      { latest: new Date(latestMs).toISOString() },
      'the clock was ahead, so the writes of that period can only be selected by revision',
    );
    return true;
  }

  async #prune(awaitsBase: boolean, unchanged: Listing | undefined): Promise<Usage> {
    for (let listing = unchanged ?? (await this.#list()); ; listing = await this.#list()) {
      const usage = await this.#measure(listing);
      const unused = usage.timelines.flatMap(each =>
        filesUpTo(each, firstIndexOf(each, awaitsBase)),
      );
      const orphan = orphanedSwitchover(usage.timelines);
      if (orphan !== undefined) {
        await this.#bases.cancel();
        unused.push(orphan);
      }
      for (const { path } of unused) await rm(path, { force: true });
      if (unused.length > 0) continue;
      this.#usage = usage;
      const removal = nextRemoval(usage, this.#options);
      // A snapshot may be arriving since the last listing, which would look like a full disk.
      if (removal !== undefined && listing === unchanged) continue;
      if (usage.lacksRoom) this.#lacksRoom = false;
      if (removal === undefined) return usage;
      await this.#remove(removal, usage);
    }
  }

  async #measure({ timelines, snapshotBytes }: Listing): Promise<Usage> {
    const { root, expiry, retentionMs } = this.#options;
    const files = timelines.flatMap(({ bases, received, segments, times }) => [
      ...bases,
      ...received,
      ...times,
      ...segments.filter(({ isShared }) => !isShared),
    ]);
    return {
      timelines,
      bytes: sizeOf(files),
      freeBytes: await freeBytes(root),
      snapshotBytes,
      lacksRoom: this.#lacksRoom,
      nowMs: Date.now(),
      cutoffMs: Math.min(expiry.cutoffMs(retentionMs), this.#keptAfterMs()),
    };
  }

  async #remove({ timeline, reason }: Removal, usage: Usage): Promise<void> {
    const { maxBytes, retentionMs, errors } = this.#options;
    const [oldest, next] = timeline.bases;
    const isAll = next === undefined && usage.timelines.length === 1;
    if (isAll) {
      this.#tap?.stop();
      await Promise.all([this.#tap?.idle(), this.#bases.cancel()]);
    }
    // Deleting a file frees no space while it is open.
    await this.#verifier.cancel();
    // The process that made the next base may have ended before it synced the folder.
    if (next !== undefined) await syncDirectory(timeline.dir);
    // Bases go first, so that a crash leaves none without its entries.
    if (oldest !== undefined) await removeFile(oldest.path);
    if (next === undefined) await rm(timeline.dir, { recursive: true, force: true });
    if (reason !== 'limit' && reason !== 'disk') return;

    const cause =
      reason === 'limit' ? `it exceeded --log-max-size (${formatBytes(maxBytes)})` : DISK_FULL;
    const part = isLastPart(usage.timelines) ? 'the whole' : 'the oldest part of the';
    const text = `${part} history was deleted, because ${cause}`;
    this.#shortened = { text, untilMs: (next?.timeMs ?? timeline.endMs) + retentionMs };
    errors.report(new SyncerError('HISTORY_SHORTENED', text));
    if (isAll) this.#pause(text);
  }

  readonly #fail = (cause: unknown): void => {
    this.#lacksRoom = toSyncerError(cause).code === 'HISTORY_WORK_DIR';
    const text = `could not keep the history: ${errorText(cause)}`;
    this.#options.errors.report(new SyncerError('HISTORY_FAILED', text, {}, { cause }));
    this.#pause(text);
  };

  #pause(reason: string): void {
    const nowMs = performance.now();
    this.#failure = reason;
    this.#failures = nowMs > this.#retryAtMs + BACKOFF.maxMs ? 1 : this.#failures + 1;
    this.#retryAtMs = nowMs + backoffMs(this.#failures, BACKOFF);
  }
}

async function storeFacts({ dir, bases, lastIndex }: TimelineFolder, tap: LogTap): Promise<void> {
  const file = factsFile(dir);
  const facts = await file.read();
  if (facts === undefined) throw new Error(`${file.path} is missing`);
  const observation = { firstIndex: bases[0]?.index ?? 0, lastIndex, ...(await observe(tap)) };
  await file.writeIfChanged(withObservation(facts, observation));
  tap.mistakes.splice(0, observation.mistakes.length);
}

async function observe(
  tap: LogTap,
): Promise<Required<Omit<Observation, 'firstIndex' | 'lastIndex'>>> {
  return {
    // Entries that arrive late may be from before an upgrade.
    versions: tap.isCurrent ? await tap.source.versions() : [],
    readings: tap.source.settled?.entries.readings ?? [],
    mistakes: [...tap.mistakes],
  };
}
