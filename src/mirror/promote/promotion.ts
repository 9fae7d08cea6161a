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
 * The cut-over, from the question whether it can be done to the last lease. Read this file, then
 * readiness.ts. What it has done is noted at the destination, so that another process can go on.
 */

/** A dry run waits no longer for what is on its way. */
const DRY_DRAIN_MS = 10_000;
/** Lifetime of the witness lease beyond the time in which leases are settled; it covers an outage of this process. */
const WITNESS_RESERVE_SECONDS = 3_600;

type CutOverContext = Pick<RunContext, 'config' | 'logger' | 'errors'>;

export interface CutOverOptions {
  readonly request: PromotionRequest;
  readonly clusterId: bigint;
  /** The reason why no seat could be taken although the source is alive. */
  readonly seatless?: Remark | undefined;
  /** See Standing. */
  readonly diverged?: string | undefined;
  /** See OutlookOptions. */
  readonly isLate?: boolean;
  /** True when the destination is marked already: this cut-over finishes the work of an earlier one. */
  readonly isLeftOver?: boolean;
  /** Compares source and destination; returns how many differences there are. Errors: those of Check. */
  readonly compare: (signal: AbortSignal) => Promise<number>;
}

/**
 * One cut-over, from the question whether it can be done to the last lease. Its progress is stored at the destination, so
 * that another process can go on after a crash (`resume`).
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
  /** The mark is on its way: once it is there, there is no way back. */
  #isMarking = false;
  /** When this process let clients in; undefined = another one did. */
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

  /** The phase that the process shows during the cut-over; undefined = the phase of replication. */
  get phase(): Phase | undefined {
    if (this.#step === 'refused' || this.request.dryRun) return undefined;
    return this.#mark?.promoted?.openMs === undefined ? 'promoting' : 'promoted';
  }

  /** Replication has ended for good. */
  get isMarked(): boolean {
    return this.#mark !== undefined;
  }

  /** Clients may come. */
  get isOpen(): boolean {
    return this.#mark?.promoted?.openMs !== undefined;
  }

  /** True when the cut-over is done or was refused. */
  get hasEnded(): boolean {
    return this.#step === 'done' || this.#step === 'refused';
  }

  get status(): PromotionStatus {
    const { config } = this.#context;
    const { clusterId } = this.#options;
    const standing = this.#outlook.standing;
    const promoted = this.#mark?.promoted;
    const judged = this.#outlook.judge();
    // Once the destination is marked, hindrances no longer matter.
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

  /** Aborted when the cut-over is called off: the caller of `run` has to stop it then. */
  get calledOff(): AbortSignal {
    return this.#calledOff.signal;
  }

  /** Calls the cut-over off. Returns false when it has ended, or when the mark is being written and may exist already. */
  callOff(): boolean {
    const isTooLate = this.#options.isLeftOver === true || this.#isMarking || this.isMarked;
    if (isTooLate || this.hasEnded) return false;
    const error = new SyncerError(
      'PROMOTE_CALLED_OFF',
      'called off before the destination was marked',
    );
    this.#calledOff.abort(error);
    this.failed(error);
    return true;
  }

  /** Records the error that refused or interrupted the cut-over. */
  failed(error: SyncerError): void {
    const text = `stopped while the destination was marked, which may be done (${error.message}): run the same command again`;
    const isUnknown = this.#isMarking && !this.isMarked;
    this.#error = isUnknown ? new SyncerError('INTERRUPTED', text) : error;
    if (!this.isMarked) this.#step = 'refused';
  }

  /**
   * Returns the destination's promotion mark; undefined = none. A dry run does not wait for an unreachable destination.
   * Errors: permanent ones of the client, the signal's reason; in a dry run also DEST_UNREACHABLE.
   */
  async findMark(client: EtcdClient, signal: AbortSignal): Promise<PromotedCheckpoint | undefined> {
    const { config } = this.#context;
    const { clusterId } = this.#options;
    const mark = new PromotedMark(client, config.checkpointPrefix, clusterId);
    const find = () => askEachEndpoint(config.destEndpoints, () => mark.find());
    return this.request.dryRun ? await find() : await this.#retry('read its mark', find, signal);
  }

  /**
   * Runs all steps up to the point where clients may come; a dry run only looks.
   * Errors: PROMOTE_..., those of the check and the writer, the signal's reason. Replication goes on after one
   * unless `isMarked`.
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

  /** Goes on with a promotion whose mark is at the destination; a dry run only looks. Errors: those of `run`. */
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
      // The request from before the mark decides this; later requests don't.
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
        'the state here is older than the destination: leases that it does not know run out by themselves',
      );
    }
    if (this.isOpen) return;
    if (found.promoted?.bumpTo !== undefined) {
      await this.#outlook.readRights(replication.destination.client, signal);
    }
    await this.#letClientsIn(replication, signal);
  }

  /** Gives leases their true lifetimes. Errors: permanent ones of the client; the signal's reason. */
  async settle(state: State, client: EtcdClient, signal: AbortSignal): Promise<void> {
    const { config } = this.#context;
    const { clusterId } = this.#options;
    const promoted = this.#mark?.promoted;
    if (promoted?.openMs === undefined) throw new SyncerError('INTERNAL', 'clients are not in yet');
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
   * Finds out whether the cut-over can be done: asks the source, waits for the destination, compares if asked to, and
   * measures how long it takes to raise the revision.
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
    // Clients don't wait for what is not done anyway.
    const mayRaise = request.bumpLimit > 0 && hasRevisions(this.#context.config.source);
    if (request.bumpMargin !== undefined || mayRaise) {
      this.#outlook.note({ work: await this.#lookAtRevisions(revisions) });
    }
    if (!request.dryRun || leasesRaised === 0) return;
    this.#outlook.note({ rates: await revisions.measure(leasesRaised) });
  }

  /** Estimates the work on revisions. Missing read permission is an error only when the revision has to be raised. */
  async #lookAtRevisions(revisions: CutOverRevisions): Promise<RevisionWork | undefined> {
    const { bumpMargin, bumpLimit } = this.request;
    const target = revisionTarget(this.#outlook.standing, this.request);
    try {
      return await revisions.look(target, bumpLimit);
    } catch (error) {
      const { code, message } = toSyncerError(error);
      if (bumpMargin !== undefined || code !== 'DEST_PERMISSION') throw error;
      this.#context.logger.warn({ code, reason: message }, 'the revision is left as it is');
      return undefined;
    }
  }

  /**
   * The point of no return: from the mark on nobody replicates. Errors: those of `run`; no more entries are taken after
   * an error either.
   */
  async #endReplication(replication: CutOverPipeline, signal: AbortSignal): Promise<void> {
    const { request } = this;
    this.#enter('ending replication');
    const { writer } = replication.destination;
    await orAborted(replication.freeze(), signal);
    this.#outlook.look(replication);
    // A lease may have been lost at the last moment, or the like: a start anew mends it.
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
      // Not known before the seat is given up: until then the source may be written to.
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
   * Brings users and roles to the source's final state. A change that fails is reported, and does not block the cut-over.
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
      this.#context.logger.warn({ code, reason: message }, 'held changes were not tried again');
    }
    this.#outlook.look(replication);
  }

  /** Runs the steps between the mark and letting clients in. May be repeated. */
  async #letClientsIn(replication: CutOverPipeline, signal: AbortSignal): Promise<void> {
    const { config, logger } = this.#context;
    const { clusterId } = this.#options;
    const { client } = replication.destination;
    const { confirmed: index, revision } = this.#outlook.standing;
    const giving = replication.giveUp({ index, revision }, signal);
    // If the source has another history, its writes after our last entry can't be counted.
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
    // Each attempt takes the time anew: with that of a failed attempt, leases would be judged from a moment when no
    // client could come yet.
    const letIn = async (): Promise<PromotedCheckpoint> => {
      await leases.renewIfSilentForLong();
      const witness = await grantWitness(client, ttl);
      const openedMs = performance.now();
      const marked = await mark.change({ openMs: Date.now(), witness, isComplete });
      this.#openedMs = openedMs;
      return marked;
    };
    this.#mark = await this.#retry('let clients in', letIn, signal);
    this.#seconds = Math.round(performance.now() - this.#startedMs) / 1_000;
    logger.warn({ seconds: this.#seconds, complete: isComplete }, 'clients may come');
    await leases.clear();
  }

  /** Does the work on revisions and leases that must be finished before clients come. */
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
      // Clients hold the revisions of those writes, too.
      const isRaised = await revisions.isWithin(missed, ASKED_BUMP_LIMIT_SECONDS);
      this.#outlook.note({ isRaised });
      if (missed > 0) this.#context.logger.warn({ missed, isRaised }, 'the source was written to');
      if (missed > 0 && isRaised) await revisions.raise(bumpTo + missed);
      this.#enter('writing keys once more');
      await revisions.refreshKeys(bumpTo + missed);
    }
    // A source that does not answer is waited for, and leases would run out meanwhile.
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
