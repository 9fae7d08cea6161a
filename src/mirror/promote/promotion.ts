import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { AuthState } from '../../base/model/changes.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { retry } from '../../base/util/retry.ts';
import type { RunContext } from '../../config/context.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import { askEachEndpoint } from '../../etcd/client/each-endpoint.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import {
  ASKED_BUMP_LIMIT_SECONDS,
  type PromotionRequest,
  type PromotionStatus,
  type Remark,
  type RevisionWork,
  type Step,
  type StepProgress,
  stepProgress,
} from '../../server/promotion/types.ts';
import type { Phase } from '../../server/status/phase.ts';
import type { State } from '../../storage/state/state.ts';
import { hasRevisions } from '../guards/revisions.ts';
import type { GivenUp } from '../source/stream.ts';
import { settleHeld } from '../writer/auth/settle-held.ts';
import { LeaseScope } from '../writer/lease-scope.ts';
import { renamedAuth } from '../writer/planner/renamed-auth.ts';
import type { Checkpoint } from '../writer/types.ts';
import { type PromotedCheckpoint, PromotedMark } from './promoted-mark.ts';
import { CutOverLeases, leasesCutShort, raisedLeases } from './promotion-leases.ts';
import type { CutOverPipeline } from './promotion-pipeline.ts';
import { CutOverRevisions } from './promotion-revisions.ts';
import { Outlook } from './readiness.ts';
import { highestRevision, isWorkDone, revisionTarget, unapplied } from './revisions.ts';
import { settlePromoted } from './settle-promoted.ts';
import { grantWitness } from './witness.ts';

/*
 * Promotion in mirror mode. Read this file, then readiness.ts.
 *
 * A promotion checks that it is safe, stops replication, and writes the promotion record into the
 * checkpoint, which is the point of no return. It then prepares revisions and leases, opens the
 * destination to clients, and finally revokes the leases that no client has renewed.
 */

/** How long a dry run waits for entries in flight. */
const DRY_DRAIN_MS = 10_000;
/**
 * Extra lifetime of the witness lease, beyond the time needed to settle leases. It covers an outage
 * of this process.
 */
const WITNESS_RESERVE_SECONDS = 3_600;

type CutOverContext = Pick<RunContext, 'config' | 'logger' | 'errors'>;

export interface CutOverOptions {
  readonly request: PromotionRequest;
  readonly clusterId: bigint;
  /** The reason why no learner could be added, although the source is up. */
  readonly seatless?: Remark | undefined;
  /** See PromotionFacts. */
  readonly diverged?: string | undefined;
  /** See PromotionReadinessOptions. */
  readonly isLate?: boolean;
  /** True if the promotion record already exists, and this promotion finishes an earlier one. */
  readonly isLeftOver?: boolean;
  /** Compares the source with the destination, and returns the number of differences. */
  readonly compare: (signal: AbortSignal) => Promise<number>;
}

/**
 * One promotion, from the readiness checks to the settling of the last lease. Its progress is
 * stored at the destination, so another process can `resume` it after a crash.
 */
export class CutOver {
  readonly request: PromotionRequest;
  readonly #context: CutOverContext;
  readonly #options: CutOverOptions;
  readonly #outlook: Outlook;
  readonly #startedMs = performance.now();
  readonly #calledOff = new AbortController();
  #step: Step = 'asking the source';
  /** Start time of the current step. */
  #stepMs = 0;
  #progress: StepProgress | undefined;
  #mark: Checkpoint | undefined;
  /** Set once the promotion record is being written. Once committed, it cannot be undone. */
  #isMarking = false;
  /**
   * When this process opened the destination to clients. Undefined if it has not, or if another
   * process did.
   */
  #openedMs: number | undefined;
  #seat: string | undefined;
  #seconds: number | undefined;
  #leases: PromotionStatus['leases'];
  #ownLeases: ReadonlyMap<bigint, number> = new Map();
  #error: SyncerError | undefined;

  constructor(context: CutOverContext, options: CutOverOptions) {
    this.#context = context;
    this.#options = options;
    this.request = options.request;
    this.#outlook = new Outlook(context, {
      request: options.request,
      isLate: options.isLate === true,
      clusterId: options.clusterId,
      retry: (what, attempt, signal) => this.#retry(what, attempt, signal),
    });
    this.#outlook.note({ seatless: options.seatless, diverged: options.diverged });
    this.#outlook.note({ hasRevisions: hasRevisions(context.config.source) });
  }

  /** The phase to report for the process. If undefined, the phase of replication applies. */
  get phase(): Phase | undefined {
    if (this.#step === 'refused' || this.request.dryRun) return undefined;
    return this.#mark?.promoted?.openMs === undefined ? 'promoting' : 'promoted';
  }

  /** True once the promotion record exists, and replication has ended for good. */
  get isMarked(): boolean {
    return this.#mark !== undefined;
  }

  /** True once clients may use the destination. */
  get isOpen(): boolean {
    return this.#mark?.promoted?.openMs !== undefined;
  }

  /** True if the promotion is done, or was refused. */
  get hasEnded(): boolean {
    return this.#step === 'done' || this.#step === 'refused';
  }

  get status(): PromotionStatus {
    const { config } = this.#context;
    const { clusterId } = this.#options;
    const standing = this.#outlook.standing;
    const promoted = this.#mark?.promoted;
    const judged = this.#outlook.judge();
    // Blockers no longer matter once the promotion record exists.
    const verdict = promoted === undefined ? judged : { ...judged, ready: true, hindrances: [] };
    const error = this.#error;
    return {
      step: this.#step,
      progress: this.#progress,
      dry_run: this.request.dryRun,
      cluster_id: clusterId.toString(16),
      destination: config.destEndpoints.join(),
      ...verdict,
      source_answers: standing.isSourceAnswering,
      source_silent_seconds:
        standing.silentMs === undefined ? undefined : Math.round(standing.silentMs) / 1_000,
      received: standing.received,
      committed: standing.committed,
      confirmed: standing.confirmed,
      unapplied: unapplied(standing),
      revision: standing.revision,
      highest_revision: highestRevision(standing),
      destination_revision: standing.destinationRevision,
      promoted_at: promoted && new Date(promoted.atMs).toISOString(),
      complete: this.isOpen ? promoted?.isComplete : undefined,
      promoted_before: this.isOpen ? this.#openedMs === undefined : undefined,
      seat: this.#seat,
      seconds: this.#seconds,
      leases: this.#leases,
      error: error && { code: error.code, message: error.message },
    };
  }

  /**
   * Aborted when the promotion is cancelled. The caller must include it in the signal that it
   * passes to `run`.
   */
  get calledOff(): AbortSignal {
    return this.#calledOff.signal;
  }

  /**
   * Cancels the promotion. Returns false if it has ended, or if the promotion record may already
   * exist.
   */
  callOff(): boolean {
    const isTooLate = this.#options.isLeftOver === true || this.#isMarking || this.isMarked;
    if (isTooLate || this.hasEnded) return false;
    const error = new SyncerError(
      'PROMOTE_CALLED_OFF',
      'cancelled before the promotion record was written',
    );
    this.#calledOff.abort(error);
    this.failed(error);
    return true;
  }

  /** Records the error that refused or interrupted the promotion. */
  failed(error: SyncerError): void {
    const text = `interrupted while writing the promotion record, which may or may not exist now (${error.message}): run the same command again`;
    const isUnknown = this.#isMarking && !this.isMarked;
    this.#error = isUnknown ? new SyncerError('INTERRUPTED', text) : error;
    if (!this.isMarked) this.#step = 'refused';
  }

  /**
   * Returns the checkpoint if it has a promotion record. Retries while the destination is
   * unreachable, except in a dry run, which throws DEST_UNREACHABLE.
   */
  async findMark(client: EtcdClient, signal: AbortSignal): Promise<PromotedCheckpoint | undefined> {
    const { config } = this.#context;
    const { clusterId } = this.#options;
    const mark = new PromotedMark(client, config.checkpointPrefix, clusterId);
    const find = () => askEachEndpoint(config.destEndpoints, () => mark.find());
    return this.request.dryRun ? await find() : await this.#retry('read the promotion record', find, signal);
  }

  /**
   * Runs all steps until the destination is open to clients. A dry run only assesses. Throws a
   * PROMOTE_* error if there is a blocker. Replication continues after an error, unless the
   * promotion record was written.
   */
  async run(replication: CutOverPipeline, signal: AbortSignal): Promise<void> {
    await this.#assess(replication, signal);
    if (this.request.dryRun) {
      this.#enter('done');
      return;
    }
    this.#outlook.requireReady();
    await this.#endReplication(replication, signal);
    await this.#letClientsIn(replication, signal);
  }

  /** Resumes a promotion whose record is at the destination. A dry run only reports its status. */
  async resume(
    replication: CutOverPipeline,
    found: Checkpoint,
    signal: AbortSignal,
  ): Promise<void> {
    this.#mark = found;
    this.#outlook.note({
      markedHighest: found.promoted?.highestRevision,
      diverged: found.diverged,
      received: replication.received,
      committed: replication.committed,
      endedAt: found.index,
      confirmed: found.index,
      revision: found.revision,
      // The original request decided this, and a later request cannot change it.
      isRaised: found.promoted?.bumpTo !== undefined,
      held: replication.destination.auth?.held ?? [],
    });
    await this.#outlook.readRevision(replication.destination.client, signal);
    if (this.request.dryRun) {
      this.#enter('done');
      return;
    }
    const { confirmed } = replication.storage.state;
    if (confirmed.index < found.index) {
      this.#context.logger.warn(
        { state: confirmed.index, checkpoint: found.index },
        'the local state is behind the destination: leases that it does not know are left to expire',
      );
    }
    if (this.isOpen) return;
    if (found.promoted?.bumpTo !== undefined) {
      await this.#outlook.readRights(replication.destination.client, signal);
    }
    await this.#letClientsIn(replication, signal);
  }

  /**
   * The last step, after the destination has opened: revokes the leases that no client renews
   * within their source TTL.
   */
  async settle(state: State, client: EtcdClient, signal: AbortSignal): Promise<void> {
    const { config } = this.#context;
    const { clusterId } = this.#options;
    const promoted = this.#mark?.promoted;
    if (promoted?.openMs === undefined) throw new SyncerError('INTERNAL', 'the destination is not open to clients yet');
    if (!promoted.areLeasesSettled) {
      this.#enter('settling leases');
      const scope = this.#leaseScope(this.#mark);
      this.#mark = await settlePromoted({
        client,
        promoted,
        mark: new PromotedMark(client, config.checkpointPrefix, clusterId),
        openedMs: this.#openedMs,
        leases: () => scope.neededLeases(state.confirmedReader),
        ownsKeys: scope.isShared ? keys => scope.ownsKeys(keys, state.confirmedReader) : undefined,
        own: this.#ownLeases,
        floorSeconds: config.leaseTtlFloor,
        retry: (what, attempt) => this.#retry(what, attempt, signal),
        onProgress: counts => {
          this.#leases = counts;
        },
        logger: this.#context.logger,
        signal,
      });
    }
    this.#enter('done');
  }

  /**
   * Determines whether the promotion can proceed. Queries the source, drains entries to the
   * destination, compares the two if requested, and measures how long raising the revision would
   * take.
   */
  async #assess(replication: CutOverPipeline, signal: AbortSignal): Promise<void> {
    const { request } = this;
    const limitMs = request.dryRun ? DRY_DRAIN_MS : Number.POSITIVE_INFINITY;
    this.#enter('asking the source');
    const barrier = await this.#outlook.ask(replication, signal);
    this.#enter('draining');
    await this.#outlook.drain(replication, barrier, limitMs, signal);
    await this.#outlook.readRevision(replication.destination.client, signal);
    await this.#outlook.readCheckpoint(replication, signal);
    await this.#outlook.readRights(replication.destination.client, signal);
    const scope = this.#leaseScope(replication.destination.writer.checkpoint);
    this.#outlook.note({
      leasesRaised: raisedLeases(replication, scope).length,
      leasesCutShort: leasesCutShort(replication, request, scope),
    });
    if (request.check) {
      this.#enter('checking');
      this.#outlook.note({ differences: await this.#options.compare(signal) });
    }
    if (!request.dryRun && !this.#outlook.judge().ready) return;
    this.#enter('measuring');
    const revisions = this.#revisions(replication, signal);
    const { leasesRaised } = this.#outlook.standing;
    // Skip the estimate if the revision will not be raised anyway, because clients are waiting.
    const mayRaise = request.bumpLimit > 0 && hasRevisions(this.#context.config.source);
    if (request.bumpMargin !== undefined || mayRaise) {
      this.#outlook.note({ work: await this.#lookAtRevisions(revisions) });
    }
    if (!request.dryRun || leasesRaised === 0) return;
    this.#outlook.note({ rates: await revisions.measure(leasesRaised) });
  }

  /**
   * Estimates the work on revisions. A missing read permission is an error only if the revision
   * must be raised.
   */
  async #lookAtRevisions(revisions: CutOverRevisions): Promise<RevisionWork | undefined> {
    const { bumpMargin, bumpLimit } = this.request;
    const target = revisionTarget(this.#outlook.standing, this.request);
    try {
      return await revisions.look(target, bumpLimit);
    } catch (error) {
      const { code, message } = toSyncerError(error);
      if (bumpMargin !== undefined || code !== 'DEST_PERMISSION') throw error;
      this.#context.logger.warn({ code, reason: message }, "leaving the destination's revision unchanged");
      return undefined;
    }
  }

  /**
   * Freezes the pipeline and writes the promotion record, after which no process replicates to this
   * destination again. The pipeline stays frozen even if this throws.
   */
  async #endReplication(replication: CutOverPipeline, signal: AbortSignal): Promise<void> {
    const { request } = this;
    this.#enter('ending replication');
    const { writer } = replication.destination;
    await orAborted(replication.freeze(), signal);
    this.#outlook.look(replication);
    // Something may have failed at the last moment, such as a lost lease. Restarting replication
    // repairs that.
    this.#outlook.requireReady();
    const { confirmed, confirmedReader } = replication.storage.state;
    const there = writer.checkpoint;
    const isStateThere = there === undefined || confirmed.index >= there.index;
    if (isStateThere) await this.#settleHeld(replication, confirmedReader.auth, signal);
    await this.#outlook.lookAgain(replication, signal);
    this.#outlook.requireReady();
    const position = isStateThere ? confirmed : { index: there.index, term: there.term };
    const revision = isStateThere ? confirmedReader.revision : there.revision;
    this.#outlook.note({ endedAt: position.index, confirmed: position.index, revision });
    const { standing } = this.#outlook;
    const highest = highestRevision(standing);
    const isRaised = isWorkDone(standing, request);
    const promoted = {
      atMs: Date.now(),
      // Unknown until the learner is removed, since the source may still receive writes.
      isComplete: false,
      highestRevision: highest,
      bumpTo: isRaised ? revisionTarget(standing, request) : undefined,
      openMs: undefined,
      leaseGrace: request.leaseGrace,
      leaseLimit: Math.ceil(request.leaseLimit),
      areLeasesSettled: false,
    };
    signal.throwIfAborted();
    this.#isMarking = true;
    await writer.promote(position, revision, promoted);
    replication.promoted();
    this.#mark = writer.checkpoint;
    this.#outlook.note({ isRaised, markedHighest: highest });
    this.#context.logger.warn(
      {
        ...position,
        revision,
        highest_revision: highest,
      },
      'the destination is promoted: replication has ended for good',
    );
  }

  /**
   * Retries the held auth changes, to bring users and roles to the source's final state. A change
   * that fails is reported, and does not block the promotion.
   */
  async #settleHeld(
    replication: CutOverPipeline,
    wanted: AuthState,
    signal: AbortSignal,
  ): Promise<void> {
    const { client, auth, filter, writer } = replication.destination;
    if (auth === undefined) return;
    try {
      const retry = <T>(what: string, attempt: () => Promise<T>): Promise<T> =>
        this.#retry(what, attempt, signal);
      const options = { client, auth, wanted: renamedAuth(wanted, filter), retry };
      await settleHeld(options, writer.unansweredAuth);
    } catch (error) {
      signal.throwIfAborted();
      const { code, message } = toSyncerError(error);
      this.#context.logger.warn({ code, reason: message }, 'could not retry the held auth changes');
    }
    this.#outlook.look(replication);
  }

  /**
   * Runs the steps from the promotion record until the destination is open to clients. Idempotent.
   */
  async #letClientsIn(replication: CutOverPipeline, signal: AbortSignal): Promise<void> {
    const { config, logger } = this.#context;
    const { clusterId } = this.#options;
    const { client } = replication.destination;
    const { confirmed: index, revision } = this.#outlook.standing;
    const giving = replication.giveUp({ index, revision }, signal);
    // If the source's history has diverged, its writes after the last replicated entry cannot be
    // counted.
    const isOther = this.#outlook.standing.diverged !== undefined;
    const seat = giving.then(given => (isOther ? { ...given, missed: undefined } : given));
    const mark = new PromotedMark(client, config.checkpointPrefix, clusterId);
    const leases = new CutOverLeases({
      replication,
      config,
      checkpointKey: mark.key,
      checkpoint: this.#mark,
      graceSeconds: this.#mark?.promoted?.leaseGrace ?? 0,
      logger,
      retry: (what, attempt) => this.#retry(what, attempt, signal),
      signal,
    });
    const preparing = this.#prepare(replication, leases, seat, signal);
    const [{ text, missed }] = await Promise.all([seat, preparing]);
    this.#seat = text;
    this.#outlook.note({ missed });
    await this.#outlook.readRevision(client, signal);
    this.#ownLeases = leases.own;
    const raised = raisedLeases(replication, this.#leaseScope(this.#mark));
    this.#outlook.note({ leasesRaised: raised.length });
    const ttl = config.leaseTtlFloor + WITNESS_RESERVE_SECONDS;
    const isComplete = missed === 0;
    // Each attempt records a new opening time. With the time of a failed attempt, leases would be
    // judged from a moment at which clients could not connect yet.
    const letIn = async (): Promise<PromotedCheckpoint> => {
      await leases.renewIfSilentForLong();
      const witness = await grantWitness(client, ttl);
      const openedMs = performance.now();
      const marked = await mark.change({ openMs: Date.now(), witness, isComplete });
      this.#openedMs = openedMs;
      return marked;
    };
    this.#mark = await this.#retry('open the destination to clients', letIn, signal);
    this.#seconds = Math.round(performance.now() - this.#startedMs) / 1_000;
    logger.warn({ seconds: this.#seconds, complete: isComplete }, 'the destination is ready: switch clients to it now');
    await leases.clear();
  }

  /** Does the work on revisions and leases that must finish before clients arrive. */
  async #prepare(
    replication: CutOverPipeline,
    leases: CutOverLeases,
    seat: Promise<GivenUp>,
    signal: AbortSignal,
  ): Promise<void> {
    const bumpTo = this.#mark?.promoted?.bumpTo;
    await leases.renewUnseen();
    if (bumpTo !== undefined) {
      this.#enter('raising the revision');
      const revisions = this.#revisions(replication, signal);
      await revisions.raise(bumpTo);
      const { missed = 0 } = await seat;
      // Clients also hold the revisions of the writes that were missed.
      const isRaised = await revisions.isWithin(missed, ASKED_BUMP_LIMIT_SECONDS);
      this.#outlook.note({ isRaised });
      if (missed > 0) this.#context.logger.warn({ missed, isRaised }, 'the source received writes after replication ended');
      if (missed > 0 && isRaised) await revisions.raise(bumpTo + missed);
      this.#enter('writing keys once more');
      await revisions.refreshKeys(bumpTo + missed);
    }
    // Wait for this first. An unresponsive source can take long, and restored leases would expire
    // in the meantime.
    await seat;
    this.#enter('giving leases their own lifetimes');
    const leaseLimit = this.#mark?.promoted?.leaseLimit ?? this.request.leaseLimit;
    await leases.giveOwnLifetimes(leaseLimit, this.#onProgress);
    this.#enter('ending our keepalives');
    await leases.fallSilent();
  }

  #leaseScope(checkpoint: Checkpoint | undefined): LeaseScope {
    return new LeaseScope(keyFilterOf(this.#context.config), checkpoint);
  }

  #revisions(replication: CutOverPipeline, signal: AbortSignal): CutOverRevisions {
    const { config } = this.#context;
    const { clusterId } = this.#options;
    const { client } = replication.destination;
    return new CutOverRevisions({
      replication,
      config,
      checkpointKey: new PromotedMark(client, config.checkpointPrefix, clusterId).key,
      mayCompact: this.#outlook.standing.mayCompact !== false,
      onProgress: this.#onProgress,
      retry: (what, attempt) => this.#retry(what, attempt, signal),
      signal,
    });
  }

  readonly #onProgress = (done: number, total: number): void => {
    this.#progress = stepProgress(done, total, (performance.now() - this.#stepMs) / 1_000);
  };

  #enter(step: Step): void {
    if (step === this.#step && step !== 'asking the source') return;
    this.#step = step;
    this.#stepMs = performance.now();
    this.#progress = undefined;
    this.#context.logger.info({ step, dry_run: this.request.dryRun }, 'promotion');
  }

  #retry<T>(what: string, attempt: () => Promise<T>, signal: AbortSignal): Promise<T> {
    const { logger, errors } = this.#context;
    return retry(attempt, {
      logger,
      signal,
      what,
      maxDelayMs: 2_000,
      onRetry: error => errors.note(error),
    });
  }
}
