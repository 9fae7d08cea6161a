import type { ErrorCode } from '../../base/errors/error-codes.ts';
import { errorText, SyncerError, toOperationError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { formatCount } from '../../base/util/units.ts';
import { type AlarmName, SOURCE_WAS_FULL, warnOfAlarm } from '../../clusters/alarms.ts';
import { WOULD_CLOSE } from '../../clusters/primary/record.ts';
import { findNotServing, type NotServing, waitLimitMs } from '../../clusters/serving.ts';
import type { Promotion } from '../../server/promotion/queue.ts';
import { kubernetesRefusal, MAY_KEEP_LOST_WRITES } from '../../server/promotion/skip-compaction.ts';
import {
  COST_OF_JUMP,
  mayMislead,
  RATE_MARGIN,
  type SkipEffect,
  type SkipPlan,
} from '../../server/promotion/skip-plan.ts';
import { describeMissedWrites, warnOfLead } from '../../server/promotion/source-revision.ts';
import { refuseOtherId } from '../../server/promotion/standby-id.ts';
import type { RevisionReport } from '../../server/promotion/types.ts';
import {
  type PromotionIssue,
  type PromotionRequest,
  type PromotionStatus,
  withNotServing,
} from '../../server/promotion/types.ts';
import type { Phase } from '../../server/status/fields/phase.ts';
import { describeProblem } from '../core/readiness.ts';
import type { ReplicaPromotionStep } from '../core/steps.ts';
import { effectOfJump, type ResetPlan, warnOfReset } from '../seeding/watch-reset.ts';
import { Drain } from './drain.ts';
import { FAILOVER_BLOCKERS } from './failover-blocker.ts';
import type { Promotable } from './promotable.ts';
import type { PromotedCluster, PromotedLeases } from './promoted-leases.ts';
import { RESTART_AFTER_FAILOVER } from './rehearsed-watches.ts';

/** Timeout for removing the learner from the source. */
const REMOVAL_TIMEOUT_MS = 15_000;
/**
 * The shorter timeout for a source that has just failed to respond, because a script switches the
 * clients only when `promote` exits.
 */
const OFFLINE_REMOVAL_TIMEOUT_MS = 100;

export interface ReplicaPromotionOptions {
  readonly request: PromotionRequest;
  readonly standby: Promotable;
  /** When the request arrived, if it had to wait for the session. */
  readonly startedMs?: number | undefined;
  readonly logger: Logger;
  /** Records a rehearsal once its failover is complete, with the time that this took. */
  readonly onRehearsal?: ((seconds: number | undefined) => Promise<void>) | undefined;
  /** Throws if the promotion's records could not be written, which a dry run does not try. */
  readonly requireRoom?: () => Promise<void>;
  /** See `GraceKeeper.begin`. */
  readonly beginGrace?: (
    cluster: PromotedCluster,
    request: PromotionRequest,
  ) => Promise<PromotedLeases>;
}

const ALARM_OF: Readonly<Partial<Record<ErrorCode, AlarmName>>> = {
  STANDBY_SPACE: 'NOSPACE',
  STANDBY_ALARM: 'CORRUPT',
};

/**
 * One promotion in replica mode, where etcd-syncer is the standby's raft leader. It reads the
 * source's commit index, holds (queues) client writes until the standby has all entries, ends
 * replication, and transfers leadership to one of the standby's etcd members. Clients that already
 * use the standby see a pause of a few tenths of a second.
 *
 * If source writes may be lost, the standby also skips the revisions that those writes may have
 * used, and cancels its clients' watches, except as `KeptWatches` describes.
 */
export class ReplicaPromotion implements Promotion {
  readonly request: PromotionRequest;
  readonly #options: ReplicaPromotionOptions;
  readonly #drain: Drain;
  #startedMs: number;
  readonly #cancellation = new AbortController();
  #step: ReplicaPromotionStep = 'asking the source';
  /** undefined until the standby accepts writes. */
  #promotedAt: Date | undefined;
  #seconds: number | undefined;
  /**
   * The number of writes that the source accepted between the end of replication and the removal of
   * the learner; undefined if unknown.
   */
  #missedWrites: number | undefined;
  /** 0 unless the source has answered. */
  #sourceRevision = 0;
  #reported: RevisionReport | undefined;
  #skipPlan: SkipPlan | undefined;
  /** True if this failover has ended a rehearsal, whose clients may still be connected. */
  #endsRehearsal = false;
  /**
   * The last source revision that the standby has, and the standby's own revision; 0 if unknown.
   */
  #revision = 0;
  #standbyRevision = 0;
  readonly #extraWarnings: string[] = [];
  #alarms: readonly AlarmName[] = [];
  #leases: PromotedLeases | undefined;
  #notServing: readonly NotServing[] = [];
  #learnerOutcome: string | undefined;
  #blockers: readonly PromotionIssue[] = [];
  #error: SyncerError | undefined;

  constructor(options: ReplicaPromotionOptions) {
    this.#options = options;
    this.request = options.request;
    this.#startedMs = options.startedMs ?? performance.now();
    this.#drain = new Drain({
      request: options.request,
      standby: options.standby,
      enter: step => {
        this.#step = step;
      },
      warn: texts => this.#extraWarnings.push(...texts),
      recordBlocker: error => this.#recordBlocker(error),
      restartClock: () => {
        this.#startedMs = performance.now();
      },
      readSourceRevision: () => this.#readRevision(() => this.#commonRevision()),
    });
  }

  get isFinished(): boolean {
    return this.#step === 'done' || this.#step === 'refused';
  }

  get isRecorded(): boolean {
    return this.#step === 'ending replication' || this.#promotedAt !== undefined;
  }

  get keepsHistory(): boolean {
    const { hasEndedReplication, keepsHistory } = this.#options.standby;
    return hasEndedReplication ? keepsHistory : this.request.skipCompaction === true;
  }

  get resumedGrace(): Promotion['resumedGrace'] {
    return this.request.isPlaceholder && this.#leases?.grace;
  }

  get skipEffect(): SkipEffect | undefined {
    if (this.#skipPlan?.excess) return 'falls-short';
    return effectOfJump(this.#resetPlan, this.#options.standby.resetOutcome);
  }

  get #resetPlan(): ResetPlan {
    const jump = this.request.dryRun ? (this.#skipPlan?.jump ?? 0) : this.#options.standby.jump;
    return { jump, keepsHistory: this.keepsHistory };
  }

  /** The phase to show in the status; undefined to show the phase of replication. */
  get phase(): Phase | undefined {
    if (this.#step === 'refused' || this.request.dryRun) return undefined;
    if (this.request.rehearsal) return this.isFinished ? undefined : 'promoting';
    return this.#promotedAt === undefined ? 'promoting' : 'promoted';
  }

  get status(): PromotionStatus {
    const { standby } = this.#options;
    const { received, committed, confirmed, silentMs, clusterId } = standby;
    const isComplete = this.#missedWrites === 0 && !this.#drain.hasDirectWrites;
    // A failover that begins with an election sends the members the whole local log.
    const willSendAll = !this.isRecorded && !standby.isLeading && standby.hasCompleteLog;
    const isStalled = this.#promotedAt === undefined && standby.isStalled;
    const blockers: readonly PromotionIssue[] = isStalled
      ? [{ code: 'PROMOTE_INCONSISTENT', text: describeStall(standby) }]
      : this.#blockers;
    const status: PromotionStatus = {
      step: this.#step,
      dry_run: this.request.dryRun,
      ...(this.request.rehearsal && { rehearsal: true }),
      cluster_id: clusterId.toString(16),
      destination: standby.members.join(),
      client_urls: standby.clientUrls,
      ready: blockers.length === 0,
      hindrances: blockers,
      warnings: this.#warnings,
      source_answers: this.#drain.isSourceReachable,
      ...(silentMs === undefined ? {} : { source_silent_seconds: Math.round(silentMs) / 1_000 }),
      received,
      committed,
      confirmed,
      // After a lossless promotion, the remaining entries are not writes: the removal of the
      // learner, for example.
      unapplied:
        isComplete || willSendAll || this.request.rehearsal ? 0 : Math.max(0, received - confirmed),
      revision: this.#revision,
      highest_revision: Math.max(this.#revision + this.#lostWrites, this.#sourceRevision),
      destination_revision: this.#standbyRevision,
      ...(this.#skipPlan &&
        this.request.dryRun && { revisions_to_skip: this.#skipPlan.written + this.#skipPlan.jump }),
      ...(this.#promotedAt && {
        promoted_at: this.#promotedAt.toISOString(),
        complete: isComplete,
      }),
      ...(this.#learnerOutcome === undefined ? {} : { seat: this.#learnerOutcome }),
      ...(this.#seconds === undefined ? {} : { seconds: this.#seconds }),
      ...(this.#error && { error: { code: this.#error.code, message: this.#error.message } }),
    };
    return withNotServing(this.#leases?.addTo(status) ?? status, this.#notServing);
  }

  /** The writes that the standby is known to lack. */
  get #lostWrites(): number {
    const lead = this.#revision > 0 ? (this.#reported?.revision ?? 0) - this.#revision : 0;
    return this.#missedWrites ?? Math.max(0, lead);
  }

  get #lossWarning(): string | undefined {
    const [reported, lost] = [this.#reported, this.#lostWrites];
    if (this.request.dryRun) return reported ? warnOfLead(reported, this.#revision) : undefined;
    if (lost === 0) return undefined;
    const areSkipped = lost < (this.#options.standby.skippedRevisions ?? 0);
    const advice = ': restart the clients that have seen their revisions';
    return describeMissedWrites(lost) + (areSkipped ? '' : advice);
  }

  get #warnings(): readonly PromotionIssue[] {
    const { written = 0, excess = 0 } = this.#skipPlan ?? {};
    const { resetOutcome, undoNotes = [] } = this.#options.standby;
    const { jump, keepsHistory } = this.#resetPlan;
    const skipped = written + jump;
    const { rehearsal, dryRun } = this.request;
    const mayLose = !(rehearsal || (this.#drain.isSourceReachable && !this.#drain.hasDirectWrites));
    const texts = [
      this.#drain.hasDirectWrites &&
        'the primary was still receiving writes: those after the end of replication are lost',
      this.#lossWarning,
      excess > 0 &&
        `only ${formatCount(skipped)} revisions ${dryRun ? 'would be' : 'were'} skipped, but the primary may have issued ${formatCount(skipped + excess)} if it kept serving: restart all clients that cache revisions`,
      dryRun &&
        jump > 0 &&
        `${formatCount(skipped)} revisions would be skipped with a snapshot. ${COST_OF_JUMP}`,
      warnOfReset(this.#resetPlan, resetOutcome),
      keepsHistory && this.#step !== 'refused' && mayLose && MAY_KEEP_LOST_WRITES,
      keepsHistory && this.#endsRehearsal && RESTART_AFTER_FAILOVER,
      skipped > 0 &&
        !keepsHistory &&
        this.request.keepWatches === true &&
        (this.#endsRehearsal
          ? "--keep-watches does not apply to a failover that ends a rehearsal, because the watches may have seen the test's writes"
          : "--keep-watches leaves the standby's watches open, and their clients may have seen lost writes: restart the standby's clients, API servers first"),
      ...undoNotes,
      ...this.#extraWarnings,
      ...this.#alarms.map(alarm => warnOfAlarm(alarm)),
    ];
    return texts.filter(text => typeof text === 'string').map(text => ({ text }));
  }

  /** Cancels the promotion. Returns false if it is past the point of no return or has finished. */
  cancel(): boolean {
    if (this.isFinished || this.#step === 'ending replication') return false;
    const text = 'the promotion was cancelled before replication ended';
    this.#cancellation.abort(new SyncerError('PROMOTE_CALLED_OFF', text));
    return true;
  }

  /** Runs the promotion. Never rejects: the outcome is reported in `status`. */
  async run(until: AbortSignal): Promise<void> {
    const { standby, logger } = this.#options;
    const signal = AbortSignal.any([until, this.#cancellation.signal]);
    const compactionWarnings = standby.checkCompaction(signal);
    // A failover does not wait for the standby's client ports.
    if (!(this.request.dryRun || this.request.rehearsal)) void standby.prepareAnnouncement();
    using reports = this.#trackReports();
    try {
      let removalTimeoutMs = REMOVAL_TIMEOUT_MS;
      const { leaseGrace, leaseGracePrefixes } = this.request;
      const isResumed = standby.hasEndedReplication;
      if (!isResumed) {
        const mismatch = refuseOtherId(standby.standbyId, this.request.standbyId);
        if (mismatch !== undefined) throw this.#recordBlocker(mismatch);
        if (this.request.skipCompaction && (await standby.hasKubernetesData(signal)))
          throw this.#recordBlocker(kubernetesRefusal(this.request));
        if (this.request.dryRun) await this.#options.requireRoom?.();
        else await standby.prepareFailback({ leaseGrace, leaseGracePrefixes });
        await (this.request.rehearsal
          ? this.#drain.runForRehearsal(signal)
          : this.#drain.run(signal));
        await reports?.update();
        this.#warnAboutProblems();
        if (!this.#drain.isSourceReachable) removalTimeoutMs = OFFLINE_REMOVAL_TIMEOUT_MS;
        if (this.request.dryRun) {
          // Keep this abortable: a real promotion cancels the dry run, and must not wait for the
          // members to read all their keys.
          const read = (): Promise<number> => orAborted(standby.standbyRevision(signal), signal);
          if (!this.#drain.isSourceReachable) {
            await this.#readRevision(read);
            if (!this.request.rehearsal) await this.#predictSkip(signal);
          }
          await this.#checkAlarm(signal);
          this.#extraWarnings.push(...(await compactionWarnings));
          this.#step = 'done';
          return;
        }
        signal.throwIfAborted();
        this.#step = 'ending replication';
        standby.holdWrites();
        this.#skipPlan = await this.#endReplication(until);
        // Log the warnings now. After a crash, the process that resumes the promotion would not
        // know them.
        for (const { text } of this.#warnings) logger.warn(text);
      }
      this.#step = 'ending replication';
      await this.#transferLeadership(isResumed, until);
      await this.#awaitStragglers(until);
      await this.#countMissed();
      const closed = await standby.checkAnnouncement();
      this.#extraWarnings.push(...closed);
      await this.#warnIfOvertaken();
      this.#promotedAt = new Date();
      this.#seconds = (performance.now() - this.#startedMs) / 1_000;
      const next =
        standby.ending?.kind === 'rehearsal' ? 'a rehearsal has begun' : 'switch clients to it now';
      logger.info(
        { seconds: this.#seconds },
        `the standby has its own leader; ${closed[0] ?? next}`,
      );
      const checking = this.#checkAlarm(until);
      await this.#verifySkip();
      await reports?.update();
      if (standby.ending?.kind === 'rehearsal') await this.#openRehearsal(isResumed);
      else this.#learnerOutcome = await this.#removeLearner(removalTimeoutMs, until);
      await this.#countMissed();
      await checking;
      this.#extraWarnings.push(...(await compactionWarnings));
      this.#step = 'done';
    } catch (error) {
      standby.releaseWrites();
      this.#error = toOperationError(error);
      if (!standby.hasEndedReplication) this.#step = 'refused';
      logger.warn({ code: this.#error.code, reason: this.#error.message }, 'promotion failed');
    }
  }

  /** For the dry run of a failover. */
  async #predictSkip(signal: AbortSignal): Promise<void> {
    const { standby } = this.#options;
    const options = { ...this.request, reportedRevision: this.#reported?.revision };
    this.#skipPlan = await standby.planSkip(options, signal);
    // --skip-compaction has already been refused for Kubernetes.
    if (options.skipCompaction || !mayMislead(this.#skipPlan, options)) return;
    if (await standby.hasKubernetesData(signal)) this.#extraWarnings.push(WOULD_CLOSE);
  }

  /** The first request runs beside the wait for the source's commit index, and so delays nothing. */
  #trackReports(): (Disposable & { update(): Promise<void> }) | undefined {
    const { standby } = this.#options;
    const { acceptLoss, rehearsal } = this.request;
    if (!acceptLoss || rehearsal || standby.hasEndedReplication) return undefined;
    const source = standby.trackSourceRevision();
    const first = source.read();
    return {
      update: async () => {
        if (this.#drain.isSourceReachable) return;
        await first;
        this.#reported = await source.read();
      },
      [Symbol.dispose]: () => source[Symbol.dispose](),
    };
  }

  /** The leases' TTLs run from the election, so a grace cannot wait for the removal of the virtual members. */
  async #transferLeadership(isResumed: boolean, signal: AbortSignal): Promise<void> {
    const { standby, beginGrace } = this.#options;
    const begin = async (cluster: PromotedCluster): Promise<void> => {
      if (standby.ending?.kind !== 'rehearsal')
        this.#leases ??= await beginGrace?.(cluster, this.request);
    };
    const mayHaveGrace = isResumed || this.request.leaseGrace > 0;
    await standby.transferLeadership(signal, { beforeElection: mayHaveGrace ? begin : undefined });
    await begin({ clusterId: standby.standbyId });
  }

  async #awaitStragglers(signal: AbortSignal): Promise<void> {
    const { standby, logger } = this.#options;
    const limitMs = waitLimitMs(performance.now() - this.#startedMs, this.request.leaseGrace);
    this.#notServing = await findNotServing(standby.stragglerProbes(), { limitMs, logger, signal });
  }

  /** A rehearsal takes the steps of a failover. So must any promotion that its clients could miss. */
  #endReplication(signal: AbortSignal): Promise<SkipPlan | undefined> {
    const { standby } = this.#options;
    const {
      rehearsal = false,
      keepWatches = false,
      skipCompaction = false,
      acceptLoss,
    } = this.request;
    this.#endsRehearsal = acceptLoss && standby.followsRehearsal;
    const mayLose = !this.#drain.isSourceReachable || this.#drain.hasDirectWrites;
    return standby.endReplication(mayLose || rehearsal || this.#endsRehearsal, signal, {
      keepWatches: keepWatches && !this.#endsRehearsal,
      skipCompaction,
      rehearsal,
      reportedRevision: this.#reported?.revision,
    });
  }

  /** Uses the latest check, because a failover must not wait for a new one. */
  #warnAboutProblems(): void {
    const codes = new Set(this.#options.standby.problems.map(({ code }) => code));
    this.#alarms = [...codes].flatMap(code => ALARM_OF[code] ?? []);
    if (this.#options.standby.isSourceFull && !codes.has('STANDBY_SPACE'))
      this.#extraWarnings.push(SOURCE_WAS_FULL);
    // An alarm's warning has better advice, and a lost source cannot be compared.
    const covered = [...Object.keys(ALARM_OF), 'STANDBY_UNCOMPARED'];
    const problems = this.#options.standby.problems.filter(
      ({ code, endsWithPromotion }) => !(endsWithPromotion || covered.includes(code)),
    );
    const { testClient = [] } = this.#options.standby;
    this.#extraWarnings.push(...problems.map(describeProblem).concat(testClient));
  }

  /** @param isResumed true if an earlier process began it, so that its duration is unknown */
  async #openRehearsal(isResumed: boolean): Promise<void> {
    const { standby, onRehearsal } = this.#options;
    await standby.markComplete();
    await onRehearsal?.(isResumed ? undefined : this.#seconds);
  }

  /** A standby that has caught up is at the source's revision, unless it has refused some entries. */
  async #commonRevision(): Promise<number> {
    const { standby } = this.#options;
    this.#sourceRevision = await standby.sourceRevision();
    const differs = standby.problems.some(({ code }) => code === 'STANDBY_DIFFERS');
    return differs ? await standby.standbyRevision() : this.#sourceRevision;
  }

  /** Reads the revision for the report. A failure must not stop the promotion. */
  async #readRevision(read: () => Promise<number>): Promise<void> {
    try {
      this.#revision = await read();
      this.#standbyRevision = this.#revision;
    } catch (error) {
      this.#options.logger.warn({ reason: errorText(error) }, 'could not read the revision');
    }
  }

  /**
   * Verifies that the revisions were skipped. If the source had a CORRUPT alarm, the members reject
   * every write, including those that skip revisions.
   */
  async #verifySkip(): Promise<void> {
    const { standby, logger } = this.#options;
    const { revisionAtEnd } = standby;
    if (revisionAtEnd === undefined) return;
    this.#revision = revisionAtEnd;
    const expected = revisionAtEnd + (this.#skipPlan?.written ?? 1);
    let problem: string;
    try {
      this.#standbyRevision = await standby.standbyRevision();
      if (this.#standbyRevision >= expected) return;
      problem = `the standby is at revision ${this.#standbyRevision} instead of ${expected}, probably because of a CORRUPT alarm from the primary (\`etcdctl alarm list\`)`;
    } catch (error) {
      problem = `could not verify that revisions were skipped (${errorText(error)})`;
    }
    const text = `${problem}: the standby may reuse revisions of the primary, so restart all clients that cache revisions`;
    logger.warn(text);
    this.#extraWarnings.push(text);
  }

  /** A source that is only cut off may have passed the skip. Clients must not switch unwarned. */
  async #warnIfOvertaken(): Promise<void> {
    const { standby, logger } = this.#options;
    const { skippedRevisions: skipped = 0 } = standby;
    if (this.#drain.isSourceReachable || this.request.rehearsal) return;
    if (this.#skipPlan?.excess || skipped <= 0) return;
    const issued = Math.ceil((await standby.lostRevisions()) / RATE_MARGIN);
    if (issued <= skipped) return;
    const text = `${formatCount(skipped)} revisions were skipped, but the primary may have issued ${formatCount(issued)} by the end of the promotion: unless it was down or fenced, restart all clients that cache revisions`;
    logger.warn(text);
    this.#extraWarnings.push(text);
  }

  async #checkAlarm(signal: AbortSignal): Promise<void> {
    const { standby, logger } = this.#options;
    this.#alarms = (await standby.findAlarms(signal)) ?? this.#alarms;
    for (const alarm of this.#alarms) logger.warn(warnOfAlarm(alarm));
  }

  /**
   * Counts the source's writes that the standby did not receive. Never rejects, because the standby
   * is already promoted.
   */
  async #countMissed(): Promise<void> {
    const { standby, logger } = this.#options;
    if (
      !this.#drain.isSourceReachable ||
      standby.endedAt === undefined ||
      standby.ending?.kind === 'rehearsal'
    )
      return;
    this.#missedWrites = await standby.writesAfter(standby.endedAt).catch((error: unknown) => {
      logger.warn(
        { reason: errorText(error) },
        'could not count the writes that the old primary accepted after replication ended',
      );
      return undefined;
    });
  }

  /**
   * Removes the learner from the source, and returns the outcome for the report. Never rejects,
   * because clients already use the standby.
   */
  async #removeLearner(timeoutMs: number, until: AbortSignal): Promise<string> {
    const { standby, logger } = this.#options;
    try {
      if (await standby.removeLearner(timeoutMs, until)) return 'removed from the old primary';
    } catch (error) {
      logger.warn({ reason: errorText(error) }, 'could not record that the promotion is complete');
    }
    return 'removal not confirmed: the service repeats it when the old primary returns, or run `etcd-syncer leave`';
  }

  #recordBlocker(error: SyncerError): SyncerError {
    this.#blockers = [{ code: error.code, text: error.message }];
    return error;
  }
}

function describeStall({ lacksSnapshot }: Promotable): string {
  return FAILOVER_BLOCKERS[lacksSnapshot ? 'lacksSnapshot' : 'noLeader'];
}
