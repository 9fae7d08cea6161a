import { errorText } from '../../base/errors/errors.ts';
import { repeat } from '../../base/util/pause.ts';
import { required } from '../../base/util/required.ts';
import { findObjection, type Objection } from '../../clusters/overwrite/gate.ts';
import { advertiseUrls } from '../../config/own-urls.ts';
import type { RehearsalStatus } from '../../status/rehearsal-status.ts';
import type { ModeContext } from '../../server/mode.ts';
import { needsOwner, type ProcessEvent, type State } from '../core/role.ts';
import type { UndoState } from '../core/undo.ts';
import {
  isMarkedPromoted,
  markStandbyPromoted,
  readUnrecordedRehearsal,
} from '../records/end-markers.ts';
import { readPromotionFacts } from '../records/promotion-facts.ts';
import {
  changed,
  countersAfter,
  endReasonOf,
  type PendingUndo,
  type PromotionToUndo,
  type UndoRecord,
} from '../records/undo-record.ts';
import { readPromotion } from '../rehearsal/ended-promotion.ts';
import { readUndoEvidence, undoTargetOf } from '../rehearsal/evidence.ts';
import { isOwner, ownInstance } from '../rehearsal/owner.ts';
import type { RecordWatcher } from './record-watcher.ts';

const CHECK_MS = 250;
/** Long enough for a restart, since a takeover changes the source's members. */
const OWNER_LOST_MS = 5_000;
const REVIEW_MS = 10_000;

interface KeeperHost {
  readonly records: Pick<RecordWatcher, 'store' | 'sync' | 'changeUndo' | 'settled'>;
  readonly state: State;
  dispatch(event: ProcessEvent): Promise<void>;
}

/**
 * Keeps the record of a rehearsal or an undo. It reports what becomes of the owner and the standby
 * to ../core/role.ts, whose commands call the `record` methods.
 */
export class RehearsalKeeper {
  readonly #context: ModeContext;
  readonly #host: KeeperHost;
  readonly #fail: (error: unknown) => void;
  /** Since when a rehearsal or an undo has had no owner that responds. */
  #orphanedMs: number | undefined;
  #outdated: { readonly promotion: PromotionToUndo; readonly reason: string } | undefined;
  #objection: Objection['kind'] | undefined;

  constructor(context: ModeContext, host: KeeperHost, fail: (error: unknown) => void) {
    this.#context = context;
    this.#host = host;
    this.#fail = fail;
  }

  get state(): UndoState | undefined {
    const record = this.#record;
    if (record?.promotion === undefined) return undefined;
    const { owner, pending } = record;
    const isOwn = isOwner(this.#context.config, owner);
    const message = isOwn ? undefined : this.#host.records.sync?.messageFrom(owner.url);
    const ownership = {
      isOwnUndo: isOwn && pending !== undefined && pending.isInterrupted !== true,
      isOffline: pending?.isOffline,
      otherOwner: message && { ...owner, isReady: message.isReady },
    };
    if (endReasonOf(record).kind === 'rehearsal')
      return { ...ownership, kind: 'rehearsal', step: pending?.step };
    return pending && { ...ownership, kind: 'promotion', step: pending.step };
  }

  get status(): RehearsalStatus | undefined {
    const { startedMs, seconds, endedMs } = this.#record?.rehearsal ?? {};
    if (startedMs === undefined) return undefined;
    return {
      started_at: new Date(startedMs).toISOString(),
      failover_seconds: seconds,
      ended_at: endedMs === undefined ? undefined : new Date(endedMs).toISOString(),
    };
  }

  /** How the standby contradicts the recorded rehearsal or undo, if it does. */
  get outdated(): string | undefined {
    return this.#outdated?.promotion === this.#record?.promotion
      ? this.#outdated?.reason
      : undefined;
  }

  /** The gate's objection to an undo at the last review. Unlike `outdated`, it includes a missing proof. */
  get objection(): Objection['kind'] | undefined {
    return this.#objection;
  }

  /** Runs until the signal is aborted. */
  start(signal: AbortSignal): void {
    repeat(() => this.#checkOwner(performance.now()), CHECK_MS, signal).catch(this.#fail);
    repeat(() => this.review(), REVIEW_MS, signal).catch(this.#fail);
  }

  /** Does nothing if the rehearsal is recorded already. */
  async recordRehearsal(seconds: number | undefined): Promise<void> {
    const { store } = this.#host.records;
    const { dataDir } = store.current.config;
    const { startedMs } = (await readUnrecordedRehearsal(dataDir, this.#record)) ?? {};
    if (startedMs === undefined) return;
    const promotion = required(await readPromotion(dataDir), "the leader's record");
    const { earlierUndos } = await readPromotionFacts(dataDir);
    await this.#own(record => ({
      ...countersAfter(earlierUndos, store.record.count, record),
      rehearsal: { startedMs, seconds },
      promotion,
      seenRevision: undefined,
    }));
  }

  async recordTakeover(): Promise<void> {
    const before = required(this.#record, 'the record');
    this.#context.logger.warn(
      { url: before.owner.url },
      'taking over from an instance that does not respond',
    );
    const pending = before.pending && { ...before.pending, isInterrupted: true };
    await this.#own(record => (record === before ? { pending } : undefined));
  }

  /** Ends the rehearsal or undo, and leaves the standby promoted. */
  async recordPromotion(): Promise<void> {
    const before = required(this.#record, 'the record');
    const { attempts, rehearsal } = before;
    this.#context.logger.warn(
      'the rehearsal or undo has ended, because the standby has become the primary',
    );
    const change = {
      attempts: attempts + 1,
      promotion: undefined,
      pending: undefined,
      rehearsal: rehearsal && { ...rehearsal, endedMs: rehearsal.endedMs ?? Date.now() },
    };
    await this.#host.records.changeUndo(record =>
      record === before ? changed(record, change) : undefined,
    );
  }

  async beginUndo(promotion: PromotionToUndo, pending: PendingUndo): Promise<void> {
    await this.#own(() => ({ promotion, pending }));
    await this.#host.records.settled();
  }

  /**
   * Compares the record with the standby, which ends a rehearsal by becoming the primary. Any
   * other contradiction is only reported: a guessed record could outrank the other instances' true one.
   */
  async review(): Promise<void> {
    const { store } = this.#host.records;
    const { logger } = this.#context;
    const before = this.#record;
    const promotion = before?.promotion;
    if (before === undefined || promotion === undefined) return;
    const evidence = await readUndoEvidence(store.current, undoTargetOf(promotion, before)).catch(
      error => void logger.debug({ reason: errorText(error) }, 'could not read the standby'),
    );
    if (evidence === undefined) return;
    const { state } = this;
    const objection = findObjection(evidence);
    const isContradicted = objection !== undefined && objection.kind !== 'unproven';
    if (isContradicted && this.#record !== before) return await this.review();
    this.#objection = objection?.kind;
    // An owner that responds is about to send its record.
    this.#outdated =
      isContradicted && !state?.otherOwner ? { promotion, reason: objection.reason } : undefined;
    if (objection?.kind === 'primary')
      await this.#host.dispatch({ kind: 'standby-became-primary' });
  }

  get #record(): UndoRecord | undefined {
    return this.#host.records.store.record.undo;
  }

  async #checkOwner(nowMs: number): Promise<void> {
    const { records, state } = this.#host;
    const owner = this.#record?.owner;
    const isOrphan = needsOwner(state, owner !== undefined && isOwner(this.#context.config, owner));
    this.#orphanedMs = isOrphan ? (this.#orphanedMs ?? nowMs) : undefined;
    if (this.#orphanedMs === undefined) return;
    if (records.sync?.isOwnTurn(this.#orphanedMs, OWNER_LOST_MS) === false) return;
    await this.#host.dispatch({ kind: 'owner-lost' });
  }

  /** The marker tells an undo that this directory has yet to be prepared for it. */
  async #own(change: (record?: UndoRecord) => Partial<UndoRecord> | undefined): Promise<void> {
    const { store, changeUndo } = this.#host.records;
    const { dataDir } = store.current.config;
    const owner = ownInstance(this.#context.config);
    await changeUndo(async record => {
      const fields = change(record);
      if (fields && !(await isMarkedPromoted(dataDir))) await markStandbyPromoted(dataDir);
      const former = (record?.promotion && record.learnerUrls) ?? [];
      const learnerUrls = [...new Set([...former, ...advertiseUrls(store.current.config)])];
      return fields && changed(record, { ...fields, owner, learnerUrls });
    });
  }
}
