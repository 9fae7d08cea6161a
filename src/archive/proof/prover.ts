import { existsSync } from 'node:fs';
import { stat } from 'node:fs/promises';
import type { ErrorLog } from '../../base/errors/error-log.ts';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { backoffMs } from '../../base/util/backoff.ts';
import { removeFile } from '../../base/util/files.ts';
import { repeat } from '../../base/util/pause.ts';
import { basesOf, type Catalog } from '../../history/archive/catalog.ts';
import { toArchiveError } from '../../history/archive/format/errors.ts';
import type { Damage, SliceHeader } from '../../history/archive/format/header.ts';
import type { ArchivedBase } from '../../history/archive/format/names.ts';
import type { Replayed, Shipper } from '../../history/archive/ship/shipper.ts';
import { type ArchiveProblem, FAULT_SHOWN_MS, problemOf } from '../../history/archive/status.ts';
import type { Store } from '../../history/archive/stores/store.ts';
import {
  checkObjects,
  describeHidden,
  firstUnproven,
} from '../../history/archive/upkeep/check-objects.ts';
import { currentBase, unprovenSpan, withDamage } from '../../history/archive/upkeep/damage.ts';
import {
  type Boundary,
  deleteBefore,
  findOldestNeeded,
} from '../../history/archive/upkeep/retention.ts';
import type { Expiry } from '../../storage/data-dir/running-time.ts';
import type { Comparison } from './compare.ts';
import {
  type Backlog,
  isBaseWanted,
  isProofDue,
  proofPeriodMs,
  recordedAgeMs,
} from './schedule.ts';

const POLL_MS = 1_000;
const RETRIES = { firstMs: 10_000, maxMs: 3_600_000 };
/** An archive that lacks more than this beyond its interval is not following the primary. */
const MAX_DELAY_MS = 10_000;

export interface ProverOptions {
  readonly store: Store;
  readonly shipper: Pick<
    Shipper,
    'catalog' | 'status' | 'bytesSinceBase' | 'replayShipped' | 'publish' | 'record' | 'beginAgain'
  >;
  readonly compare: (
    replayed: Replayed,
    signal: AbortSignal,
  ) => Promise<Pick<Comparison, 'result' | 'reason'>>;
  /** While this exists, a proof is due. */
  readonly requestFile: string;
  readonly expiry: Expiry;
  /** 0 deletes nothing. */
  readonly retentionMs: number;
  readonly intervalMs: number;
  readonly logger: Logger;
  readonly errors: Pick<ErrorLog, 'report'>;
}

/** The archive at one moment. */
interface View {
  readonly catalog: Catalog;
  readonly head: SliceHeader;
}

/** Proves the archive when that is due, and then applies the retention. Repairs what a proof has found. */
export class Prover {
  readonly #options: ProverOptions;
  readonly #periodMs: number;
  #problem: ArchiveProblem | undefined;
  #hidden = 0;
  #databaseBytes = 0;
  #failures = 0;
  // These times are on the monotonic clock.
  #passed: { readonly timeline: number; readonly atMs: number } | undefined;
  #unfinished: { readonly timeline: number; readonly atMs: number } | undefined;
  #retryAtMs = 0;
  #faultShownUntilMs = 0;

  constructor(options: ProverOptions) {
    this.#options = options;
    this.#periodMs = proofPeriodMs(options.retentionMs);
  }

  /** Why the latest proof has not passed. */
  get problem(): ArchiveProblem | undefined {
    return this.#problem;
  }

  /** How many needed objects the latest proof found only as noncurrent versions. */
  get hidden(): number {
    return this.#hidden;
  }

  /** Resolves at the abort, and never rejects. */
  run(signal: AbortSignal): Promise<void> {
    const attempt = async (): Promise<void> => {
      const view = this.#view;
      if (view === undefined) return;
      await this.#doDueWork(view, signal).catch((cause: unknown) => {
        if (!signal.aborted) this.#noteUnfinished(view.head.timeline, cause);
      });
    };
    return repeat(attempt, POLL_MS, signal);
  }

  /** undefined unless this process is shipping a timeline that has a base. */
  get #view(): View | undefined {
    const { catalog } = this.#options.shipper;
    const head = catalog?.ends.at(-1);
    return catalog && head && basesOf(catalog, head).length > 0 ? { catalog, head } : undefined;
  }

  /** A primary that is not being recorded may have been restored, so a comparison with it proves nothing. */
  get #isFollowing(): boolean {
    const { shipper, intervalMs } = this.#options;
    const { loss_seconds = Number.POSITIVE_INFINITY } = shipper.status;
    // After an unfinished proof, the primary must have been heard from again.
    const sinceMs = performance.now() - (this.#unfinished?.atMs ?? Number.NEGATIVE_INFINITY);
    return loss_seconds * 1_000 < Math.min(intervalMs + MAX_DELAY_MS, sinceMs);
  }

  async #doDueWork(view: View, signal: AbortSignal): Promise<void> {
    const nowMs = performance.now();
    if (nowMs < this.#retryAtMs) return;
    const base = currentBase(view.catalog);
    if (base === undefined) {
      await this.#options.shipper.beginAgain(signal);
      // A shipper whose session ends before the new timeline has begun must be told again.
      return this.#backOff();
    }
    const isDue = isProofDue(this.#proofAgeMs(view), this.#backlog(view, base), this.#periodMs);
    const { requestFile } = this.#options;
    const isWanted = (isDue && nowMs >= this.#faultShownUntilMs) || existsSync(requestFile);
    if (!isWanted || !this.#isFollowing) return;
    const boundary = await this.#prove(base, signal);
    await removeFile(requestFile);
    this.#failures = 0;
    this.#unfinished = undefined;
    if (boundary !== undefined) await this.#deleteBefore(boundary, signal);
  }

  /** A failover or an outage may have interrupted the proof, so only a second attempt can fail. */
  #noteUnfinished(timeline: number, cause: unknown): void {
    const isRepeated = this.#unfinished?.timeline === timeline;
    this.#unfinished = { timeline, atMs: performance.now() };
    this.#backOff();
    // The shipper reports why it has stopped.
    if (isRepeated && this.#view?.head.timeline === timeline)
      this.#report(toArchiveError(cause, 'ARCHIVE_PROOF', "complete the archive's proof"));
    else this.#options.logger.info({ reason: errorText(cause) }, "will repeat the archive's proof");
  }

  #backOff(): void {
    this.#failures += 1;
    this.#retryAtMs = performance.now() + backoffMs(this.#failures, RETRIES);
  }

  #proofAgeMs({ catalog, head }: View): number {
    if (this.#problem !== undefined) return Number.POSITIVE_INFINITY;
    return this.#passed?.timeline === head.timeline
      ? performance.now() - this.#passed.atMs
      : recordedAgeMs(catalog, Date.now());
  }

  #backlog({ head }: View, base: ArchivedBase): Backlog {
    return {
      entries: head.last - base.index,
      bytes: this.#options.shipper.bytesSinceBase,
      spanMs: head.time_ms - base.timeMs,
      databaseBytes: this.#databaseBytes,
    };
  }

  /** Returns what retention must keep, if the proof has passed. Throws if it has no result. */
  async #prove(base: ArchivedBase, signal: AbortSignal): Promise<Boundary | undefined> {
    const { store, shipper, compare, logger } = this.#options;
    await using replayed = await shipper.replayShipped(signal);
    this.#databaseBytes = (await stat(replayed.path)).size;
    const { result, reason = '' } = await compare(replayed, signal);
    if (result === 'not-confirmed') throw new SyncerError('ARCHIVE_PROOF', reason);
    const view = this.#view;
    if (view?.head.timeline !== replayed.header.timeline) return undefined;
    const { catalog, head } = view;
    if (result === 'differs') {
      if (!this.#isFollowing) throw new Error('the connection to the primary was lost');
      const damaged = withDamage(head.damaged ?? [], unprovenSpan(catalog, head));
      return await this.#recordFault(new SyncerError('ARCHIVE_PROOF', reason), damaged, signal);
    }

    const checked = await checkObjects(
      store,
      catalog,
      { readFrom: firstUnproven(catalog) },
      signal,
    );
    this.#hidden = checked.hidden;
    if (checked.hidden > 0)
      this.#options.errors.report(new SyncerError('ARCHIVE_DAMAGED', describeHidden(checked)));
    const [fault] = checked.faults;
    if (fault !== undefined) {
      const error = new SyncerError('ARCHIVE_DAMAGED', fault.reason, { faults: checked.faults });
      return await this.#recordFault(error, checked.damaged, signal);
    }
    if (isBaseWanted(this.#backlog(view, base), this.#periodMs))
      await shipper.publish(replayed, signal);
    const boundary = await this.#findBoundary(view, checked.newestStoredMs, signal);
    const { oldest } = boundary;
    if (this.#view?.head.timeline !== head.timeline) return undefined;
    const damaged = head.damaged?.filter(({ last }) => last >= oldest);
    await shipper.record({ proven_ms: Date.now(), oldest, damaged }, signal);
    this.#passed = { timeline: head.timeline, atMs: performance.now() };
    this.#problem = undefined;
    logger.info({ revision: replayed.revision }, 'the archive has passed its proof');
    return boundary;
  }

  /** If the newest moment is affected, the next round begins a new timeline. */
  async #recordFault(
    error: SyncerError,
    damaged: readonly Damage[],
    signal: AbortSignal,
  ): Promise<undefined> {
    await this.#options.shipper.record({ damaged }, signal);
    this.#report(error);
    this.#faultShownUntilMs = performance.now() + Math.min(FAULT_SHOWN_MS, this.#periodMs);
  }

  async #findBoundary(
    { catalog, head }: View,
    storeNowMs: number,
    signal: AbortSignal,
  ): Promise<Boundary> {
    const { store, expiry, retentionMs } = this.#options;
    const storeMs = storeNowMs - retentionMs;
    const ownMs = retentionMs === 0 ? Number.NEGATIVE_INFINITY : expiry.cutoffMs(retentionMs);
    const oldest = await findOldestNeeded(store, catalog, { ownMs, storeMs }, signal);
    return { oldest: oldest ?? head.oldest, storeMs };
  }

  /** What is left is deleted after the next proof. */
  async #deleteBefore(boundary: Boundary, signal: AbortSignal): Promise<void> {
    const { store, retentionMs, logger } = this.#options;
    if (retentionMs === 0 || boundary.oldest === 1) return;
    try {
      const { deleted, isRefused } = await deleteBefore(store, boundary, signal);
      if (deleted > 0) logger.info({ objects: deleted }, "deleted the archive's expired objects");
      if (isRefused) logger.info("the store refuses to delete the archive's expired objects");
    } catch (error) {
      signal.throwIfAborted();
      logger.warn({ reason: errorText(error) }, "could not delete the archive's expired objects");
    }
  }

  #report(error: SyncerError): void {
    this.#problem = problemOf(error);
    this.#options.errors.report(error);
  }
}
