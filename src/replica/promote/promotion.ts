import type { ErrorCode } from '../../base/errors/error-codes.ts';
import { errorText, toOperationError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { withTimeout } from '../../base/util/pause.ts';
import { retry } from '../../base/util/retry.ts';
import { formatCount } from '../../base/util/units.ts';
import type { GraceOptions } from '../../client-apps/inherited-leases/grace.ts';
import { findNotServing, waitLimitMs } from '../../clusters/serving.ts';
import { type AlarmName, SOURCE_WAS_FULL, warnOfAlarm } from '../../etcd/alarms.ts';
import type { PromotionIssue } from '../../promotion/issues.ts';
import {
  alarmIssue,
  issueOf,
  MAY_KEEP_LOST_WRITES,
  missedWritesIssue,
  wouldCloseIssues,
} from '../../promotion/issues.ts';
import { dependsOnLoss } from '../../promotion/lost-writes.ts';
import {
  COST_OF_JUMP,
  mayMislead,
  RATE_MARGIN,
  type SkipEffect,
  type SkipPlan,
} from '../../promotion/skip-plan.ts';
import { warnOfLead } from '../../promotion/source-revision.ts';
import { refuseOtherId } from '../../promotion/standby-id.ts';
import {
  type Loss,
  type PromotionRequest,
  type PromotionStatus,
  type RevisionReport,
  seenRevisionAt,
} from '../../promotion/types.ts';
import type { Promotion } from '../../server/operations/promotion-queue.ts';
import {
  isSameGrace,
  PromotionRun,
  type PromotionSteps,
} from '../../server/operations/promotion-run.ts';
import type { Phase } from '../../status/phase.ts';
import { describeProblem } from '../core/readiness.ts';
import { effectOfJump, type ResetPlan, warnOfReset } from '../seeding/watch-reset.ts';
import { Drain } from './drain.ts';
import { FAILOVER_BLOCKERS } from './failover-blocker.ts';
import { closedReasonsOf } from './primary-entry.ts';
import type { Promotable, Reported, StandbyFacts } from './promotable.ts';
import type { PromotedCluster, PromotedLeases } from './promoted-leases.ts';
import { RESTART_AFTER_FAILOVER } from './rehearsed-watches.ts';

/** Timeout for removing the learner from the source. */
const REMOVAL_TIMEOUT_MS = 15_000;
/**
 * The shorter timeout for a source that has just failed to respond, because a script switches the
 * clients only when `promote` exits.
 */
const OFFLINE_REMOVAL_TIMEOUT_MS = 100;
const REVISION_TIMEOUT_MS = 3_000;

export interface ReplicaPromotionOptions {
  readonly request: PromotionRequest;
  readonly standby: Promotable;
  /** When the request arrived, if it had to wait for the session. */
  readonly startedMs?: number | undefined;
  readonly logger: Logger;
  /** See `ModeContext`. */
  readonly observedLoss?: (() => Loss | undefined) | undefined;
  /** Records a rehearsal once its failover is complete, with the time that this took. */
  readonly onRehearsal?: ((seconds: number | undefined) => Promise<void>) | undefined;
  /** Throws if the promotion's records could not be written, which a dry run does not try. */
  readonly requireRoom?: () => Promise<void>;
  /** Throws if the promoted cluster has been erased or restored since. */
  readonly refuseIfErased?: () => Promise<void>;
  /** See `GraceKeeper.begin`. */
  readonly beginGrace?: (
    cluster: PromotedCluster,
    options: GraceOptions,
    startedMs?: number,
  ) => Promise<PromotedLeases>;
}

/** Follows the revision at the client ports of a source that does not answer the learner. */
interface Reports extends Disposable {
  update(): Promise<void>;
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
  readonly #run: PromotionRun;
  readonly #drain: Drain;
  #hasOwnLeader = false;
  /** undefined until clients can switch. */
  #promotedAt: Date | undefined;
  /**
   * The number of writes that the source accepted between the end of replication and the removal of
   * the learner; undefined if unknown.
   */
  #missedWrites: number | undefined;
  #reported: RevisionReport | undefined;
  #skipPlan: SkipPlan | undefined;
  /** True if this failover has ended a rehearsal, whose clients may still be connected. */
  #endsRehearsal = false;
  /** The last source revision that the standby has, and its own revision, if the drain has not read them. */
  #revisions: { readonly common: number; readonly standby: number } | undefined;
  #alarms: readonly AlarmName[] = [];
  /** The grace that `#leases` has been begun with. */
  #grace: GraceOptions | undefined;
  #leases: PromotedLeases | undefined;
  #learnerOutcome: string | undefined;

  constructor(options: ReplicaPromotionOptions) {
    const { request, standby, startedMs, logger } = options;
    this.#options = options;
    this.request = request;
    this.#run = new PromotionRun(request, { startedMs, logger });
    this.#drain = new Drain(standby, this.#run, logger);
  }

  get effective(): PromotionRequest {
    return this.#run.effective;
  }

  get isFinished(): boolean {
    return this.#run.isFinished;
  }

  /** The leader's record is written at once, so a request cannot come in between. */
  get isRecorded(): boolean {
    return !this.#run.isReversible;
  }

  get phase(): Phase | undefined {
    return this.#run.phase(this.#promotedAt !== undefined);
  }

  get skipEffect(): SkipEffect | undefined {
    if (this.#skipPlan?.excess) return 'falls-short';
    return effectOfJump(this.#resetPlan, this.#facts.resetOutcome);
  }

  get status(): PromotionStatus {
    const facts = this.#facts;
    const { received, committed, confirmed, silentMs } = facts;
    const isComplete = this.#missedWrites === 0 && !this.#drain.hasDirectWrites;
    // A failover that begins with an election sends the members the whole local log.
    const willSendAll = !this.isRecorded && !facts.isLeading && facts.hasCompleteLog;
    const isStalled = this.#promotedAt === undefined && facts.isStalled;
    const plan = this.request.dryRun ? this.#skipPlan : undefined;
    const status = this.#run.status({
      cluster_id: facts.clusterId.toString(16),
      destination: facts.members.join(),
      client_urls: facts.clientUrls,
      differing_members: facts.differing,
      hindrances: isStalled ? [{ code: 'PROMOTE_INCONSISTENT', text: describeStall(facts) }] : [],
      warnings: this.#warnings,
      source_answers: this.#drain.isSourceReachable,
      source_silent_seconds: silentMs === undefined ? undefined : Math.round(silentMs) / 1_000,
      received,
      committed,
      confirmed,
      // After a lossless promotion, the remaining entries are not writes: the removal of the
      // learner, for example.
      unapplied:
        isComplete || willSendAll || this.request.rehearsal ? 0 : Math.max(0, received - confirmed),
      revision: this.#revision,
      highest_revision: Math.max(this.#revision + this.#lostWrites, this.#drain.revisions.source),
      destination_revision: this.#revisions?.standby ?? this.#drain.revisions.standby,
      revisions_to_skip: plan && plan.written + plan.jump,
      promoted_at: this.#promotedAt?.toISOString(),
      complete: this.#promotedAt && isComplete,
      seat: this.#learnerOutcome,
    });
    return this.#leases?.addTo(status) ?? status;
  }

  get #facts(): StandbyFacts {
    return this.#options.standby.facts();
  }

  /** The last source revision that the standby has; 0 if unknown. */
  get #revision(): number {
    return this.#revisions?.common ?? this.#drain.revisions.standby;
  }

  get #sourceRevisions(): Reported {
    return {
      reportedRevision: this.#reported?.revision,
      seenRevision: seenRevisionAt(this.#facts.clusterId, this.request),
    };
  }

  get #resetPlan(): ResetPlan {
    const jump = this.request.dryRun ? (this.#skipPlan?.jump ?? 0) : this.#facts.jump;
    return { jump, keepsHistory: this.effective.skipCompaction === true };
  }

  /** The writes that the standby is known to lack. */
  get #lostWrites(): number {
    const lead = this.#revision > 0 ? (this.#reported?.revision ?? 0) - this.#revision : 0;
    return this.#missedWrites ?? Math.max(0, lead);
  }

  get #lossWarning(): PromotionIssue | string | undefined {
    const [reported, lost] = [this.#reported, this.#lostWrites];
    if (this.request.dryRun) return reported ? warnOfLead(reported, this.#revision) : undefined;
    if (lost === 0) return undefined;
    const areSkipped = lost < (this.#facts.skippedRevisions ?? 0);
    const advice = ': restart the clients that have seen their revisions';
    return missedWritesIssue(lost, areSkipped ? '' : advice);
  }

  get #warnings(): readonly PromotionIssue[] {
    const { written = 0, excess = 0 } = this.#skipPlan ?? {};
    const { resetOutcome, undoNotes = [] } = this.#facts;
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
      keepsHistory && this.#run.step !== 'refused' && mayLose && MAY_KEEP_LOST_WRITES,
      keepsHistory && this.#endsRehearsal && RESTART_AFTER_FAILOVER,
      skipped > 0 && !keepsHistory && this.#keptWatchesWarning,
      ...undoNotes,
      ...this.#alarms.map(alarm => alarmIssue(alarm)),
    ];
    return texts.flatMap(each => (each ? issueOf(each) : []));
  }

  get #keptWatchesWarning(): PromotionIssue | string | undefined {
    if (this.effective.keepWatches)
      return "--keep-watches leaves the standby's watches open, and their clients may have seen lost writes: restart the standby's clients, API servers first";
    if (!(this.request.keepWatches && this.#endsRehearsal)) return undefined;
    const flag = '--keep-watches';
    const text = `${flag} does not apply to a failover that ends a rehearsal, because the watches may have seen the test's writes`;
    return { kind: 'ignored-option', flag, text };
  }

  cancel(): boolean {
    return this.#run.cancel();
  }

  /** Only the grace can still change. */
  async repeat(request: PromotionRequest): Promise<void> {
    if (this.#hasOwnLeader) await this.#options.refuseIfErased?.();
    const openedMs = this.#promotedAt?.getTime();
    if (!this.#run.takeGrace(request, openedMs) || !this.#hasOwnLeader) return;
    this.#grace = request;
    const cluster = { clusterId: this.#facts.standbyId };
    this.#leases = await this.#options.beginGrace?.(cluster, request, openedMs);
  }

  /** Runs the promotion. Never rejects: the outcome is reported in `status`. */
  async run(until: AbortSignal): Promise<void> {
    const { standby, logger } = this.#options;
    const { dryRun, rehearsal } = this.request;
    const compactionWarnings = standby.checkCompaction(
      AbortSignal.any([until, this.#run.cancelled]),
    );
    // A failover does not wait for the standby's client ports.
    if (!(dryRun || rehearsal)) void standby.prepareAnnouncement();
    using reports = this.#trackReports();
    try {
      await this.#run.take(this.#steps(reports, until), until);
      this.#run.warn(...(await compactionWarnings));
      this.#run.enter('done');
    } catch (thrown) {
      const error = toOperationError(thrown);
      standby.releaseWrites();
      this.#run.fail(error, this.#facts.hasEndedReplication);
      logger.warn({ code: error.code, reason: error.message }, 'promotion failed');
    }
  }

  #steps(reports: Reports | undefined, until: AbortSignal): PromotionSteps {
    const isResumed = this.#facts.hasEndedReplication;
    const catchUp = (signal: AbortSignal) => this.#catchUp(reports, signal);
    const final = [() => this.#open(until), () => this.#finish(reports, isResumed, until)];
    if (isResumed) return { resumed: [() => this.#resume(), ...final] };
    if (this.request.dryRun) return { reversible: [catchUp, signal => this.#predict(signal)] };
    return { reversible: [catchUp], endReplication: () => this.#endReplication(until), final };
  }

  /** Takes the options with which an earlier process ended replication. */
  async #resume(): Promise<void> {
    const skipCompaction = this.#facts.keepsHistory;
    this.#run.resume({ skipCompaction });
    this.#run.enter('ending replication');
    const kept = await this.#options.standby.keptOptions();
    const repeated = this.effective.leaseGrace > 0 ? this.effective : this.request;
    this.#run.override(kept);
    this.#run.takeGrace(repeated, undefined);
  }

  /** Throws the blocker, if there is one. */
  async #catchUp(reports: Reports | undefined, signal: AbortSignal): Promise<void> {
    const { standby, requireRoom } = this.#options;
    const { request } = this;
    const mismatch = refuseOtherId(this.#facts.standbyId, request.standbyId);
    if (mismatch !== undefined) throw mismatch;
    if (request.skipCompaction && (await standby.hasKubernetesData(signal)))
      this.#run.noteKubernetes();
    this.#endsRehearsal = !request.dryRun && request.acceptLoss && this.#facts.followsRehearsal;
    if (this.#endsRehearsal) this.#run.override({ keepWatches: false });
    await (request.dryRun ? requireRoom?.() : standby.prepareFailback(this.effective));
    await (request.rehearsal ? this.#drain.runForRehearsal(signal) : this.#drain.run(signal));
    await reports?.update();
    if (dependsOnLoss(request)) this.#run.noteLoss(await this.#findLoss(signal));
    this.#warnAboutProblems();
  }

  async #findLoss(signal: AbortSignal): Promise<Loss | undefined> {
    if (this.#drain.hasDirectWrites) return 'known';
    if (this.#drain.isSourceReachable) return undefined;
    return (await this.#isSourceAhead(signal)) ? 'known' : this.#options.observedLoss?.();
  }

  /** Clients are waiting, so a standby that is slow to tell its revision counts as behind. */
  async #isSourceAhead(signal: AbortSignal): Promise<boolean> {
    const { standby, logger } = this.#options;
    if (this.#reported === undefined) return false;
    const until = withTimeout(signal, REVISION_TIMEOUT_MS);
    try {
      return this.#reported.revision > (await orAborted(standby.standbyRevision(until), until));
    } catch (error) {
      signal.throwIfAborted();
      logger.warn({ reason: errorText(error) }, 'could not read the revision');
      return true;
    }
  }

  /** The rest of a dry run. */
  async #predict(signal: AbortSignal): Promise<void> {
    const { standby, logger } = this.#options;
    if (!this.#drain.isSourceReachable) {
      try {
        // A real promotion cancels the dry run, and must not wait for the members to read all their keys.
        const revision = await orAborted(standby.standbyRevision(signal), signal);
        this.#revisions = { common: revision, standby: revision };
      } catch (error) {
        logger.warn({ reason: errorText(error) }, 'could not read the revision');
      }
      if (!this.request.rehearsal) await this.#predictSkip(signal);
    }
    await this.#checkAlarm(signal);
  }

  /** A rehearsal takes the steps of a failover. So must any promotion that its clients could miss. */
  async #endReplication(until: AbortSignal): Promise<void> {
    const { standby, logger } = this.#options;
    const { rehearsal = false, keepWatches = false, skipCompaction = false } = this.effective;
    const mayLose = !this.#drain.isSourceReachable || this.#drain.hasDirectWrites;
    this.#run.enter('ending replication');
    standby.holdWrites();
    this.#skipPlan = await standby.endReplication(
      mayLose || rehearsal || this.#endsRehearsal,
      until,
      { keepWatches, skipCompaction, rehearsal, ...this.#sourceRevisions },
    );
    // After a crash, the process that resumes the promotion would not know them.
    for (const { text } of this.status.warnings) logger.warn(text);
  }

  /** Returns when clients can switch. */
  async #open(signal: AbortSignal): Promise<void> {
    const { standby, logger } = this.#options;
    await this.#transferLeadership(signal);
    const limitMs = waitLimitMs(this.#run.elapsedMs, this.effective.leaseGrace);
    const probes = standby.stragglerProbes();
    this.#run.notServing = await findNotServing(probes, { limitMs, logger, signal });
    // The members may have been replaced since one of them took the leadership.
    if (2 * this.#run.notServing.length > this.#facts.memberCount)
      await this.#options.refuseIfErased?.();
    await this.#countMissed();
    const closed = await standby.checkAnnouncement();
    this.#run.warn(...closed);
    await this.#warnIfOvertaken();
    this.#promotedAt = new Date();
    this.#run.open();
    const next = this.#isRehearsal ? 'a rehearsal has begun' : 'switch clients to it now';
    const { seconds } = this.#run;
    logger.info({ seconds }, `the standby has its own leader; ${closed[0]?.text ?? next}`);
  }

  /** @param isResumed true if an earlier process began it, so that its duration is unknown */
  async #finish(
    reports: Reports | undefined,
    isResumed: boolean,
    signal: AbortSignal,
  ): Promise<void> {
    const { standby, onRehearsal, logger } = this.#options;
    const checking = this.#checkAlarm(signal);
    await this.#verifySkip();
    await reports?.update();
    if (this.#isRehearsal) {
      // The standby is open, and only the record that follows lets the rehearsal end.
      await retry(() => standby.markComplete(), {
        logger,
        signal,
        what: 'record the rehearsal',
        isPermanent: ({ code }) => code !== 'DATA_DIR',
      });
      await onRehearsal?.(isResumed ? undefined : this.#run.seconds);
    } else {
      const mayRespond = isResumed || this.#drain.isSourceReachable;
      const timeoutMs = mayRespond ? REMOVAL_TIMEOUT_MS : OFFLINE_REMOVAL_TIMEOUT_MS;
      this.#learnerOutcome = await this.#removeLearner(timeoutMs, signal);
    }
    await this.#countMissed();
    await checking;
  }

  get #isRehearsal(): boolean {
    return this.#facts.endReason?.kind === 'rehearsal';
  }

  /** For the dry run of a failover. */
  async #predictSkip(signal: AbortSignal): Promise<void> {
    const { standby } = this.#options;
    const options = { ...this.effective, ...this.#sourceRevisions };
    const plan = await standby.planSkip(options, signal);
    this.#skipPlan = plan;
    if (!mayMislead(plan, options)) return;
    const known = Math.max(options.reportedRevision ?? 0, options.seenRevision ?? 0);
    const reasons = closedReasonsOf({
      mayMislead: true,
      // --skip-compaction is off by now for Kubernetes.
      isKubernetes: !options.skipCompaction && (await standby.hasKubernetesData(signal)),
      isBelowSource: plan.excess > 0 && this.#revision + plan.written + plan.jump < known,
    });
    const remedy = options.keepWatches ? 'remove --keep-watches' : 'bring the primary back';
    this.#run.warn(...wouldCloseIssues(reasons, remedy));
  }

  /** The first request runs beside the wait for the source's commit index, and so delays nothing. */
  #trackReports(): Reports | undefined {
    const { standby } = this.#options;
    const { acceptLoss, rehearsal } = this.request;
    if (!acceptLoss || rehearsal || this.#facts.hasEndedReplication) return undefined;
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
  async #transferLeadership(signal: AbortSignal): Promise<void> {
    const { standby, beginGrace } = this.#options;
    const begin = async (cluster: PromotedCluster): Promise<void> => {
      if (this.#isRehearsal) return;
      // A repeated command may change the grace meanwhile.
      while (!(this.#grace && isSameGrace(this.#grace, this.effective))) {
        this.#grace = this.effective;
        this.#leases = await beginGrace?.(cluster, this.#grace);
      }
    };
    const beforeElection = async (cluster: PromotedCluster): Promise<void> => {
      if (this.effective.leaseGrace > 0) await begin(cluster);
    };
    await standby.transferLeadership(signal, { beforeElection });
    await begin({ clusterId: this.#facts.standbyId });
    this.#hasOwnLeader = true;
  }

  /** Uses the latest check, because a failover must not wait for a new one. */
  #warnAboutProblems(): void {
    const codes = new Set(this.#facts.problems.map(({ code }) => code));
    this.#alarms = [...codes].flatMap(code => ALARM_OF[code] ?? []);
    if (this.#facts.isSourceFull && !codes.has('STANDBY_SPACE')) this.#run.warn(SOURCE_WAS_FULL);
    // An alarm's warning has better advice, and a lost source cannot be compared.
    const covered = [...Object.keys(ALARM_OF), 'STANDBY_UNCOMPARED'];
    const problems = this.#facts.problems.filter(
      ({ code, endsWithPromotion }) => !(endsWithPromotion || covered.includes(code)),
    );
    const { testClient = [] } = this.#facts;
    this.#run.warn(...problems.map(describeProblem).concat(testClient));
  }

  /**
   * Verifies that the revisions were skipped. If the source had a CORRUPT alarm, the members reject
   * every write, including those that skip revisions.
   */
  async #verifySkip(): Promise<void> {
    const { standby, logger } = this.#options;
    const { revisionAtEnd } = this.#facts;
    if (revisionAtEnd === undefined) return;
    this.#revisions = { common: revisionAtEnd, standby: this.#drain.revisions.standby };
    const expected = revisionAtEnd + (this.#skipPlan?.written ?? 1);
    let problem: string;
    try {
      const revision = await standby.standbyRevision();
      this.#revisions = { common: revisionAtEnd, standby: revision };
      if (revision >= expected) return;
      problem = `the standby is at revision ${revision} instead of ${expected}, probably because of a CORRUPT alarm from the primary (\`etcdctl alarm list\`)`;
    } catch (error) {
      problem = `could not verify that revisions were skipped (${errorText(error)})`;
    }
    const text = `${problem}: the standby may reuse revisions of the primary, so restart all clients that cache revisions`;
    logger.warn(text);
    this.#run.warn(text);
  }

  /** A source that is only cut off may have passed the skip. Clients must not switch unwarned. */
  async #warnIfOvertaken(): Promise<void> {
    const { standby, logger } = this.#options;
    const { skippedRevisions: skipped = 0 } = this.#facts;
    if (this.#drain.isSourceReachable || this.request.rehearsal) return;
    if (this.#skipPlan?.excess || skipped <= 0) return;
    const issued = Math.ceil((await standby.lostRevisions()) / RATE_MARGIN);
    if (issued <= skipped) return;
    const text = `${formatCount(skipped)} revisions were skipped, but the primary may have issued ${formatCount(issued)} by the end of the promotion: unless it was down or fenced, restart all clients that cache revisions`;
    logger.warn(text);
    this.#run.warn(text);
  }

  async #checkAlarm(signal: AbortSignal): Promise<void> {
    const { standby, logger } = this.#options;
    this.#alarms = (await standby.findAlarms(signal)) ?? this.#alarms;
    for (const alarm of this.#alarms) logger.warn(warnOfAlarm(alarm));
    if (this.#alarms.length > 0) await standby.withdrawAnnouncement();
  }

  /**
   * Counts the source's writes that the standby did not receive. Never rejects, because the standby
   * is already promoted.
   */
  async #countMissed(): Promise<void> {
    const { standby, logger } = this.#options;
    const { endedAt } = this.#facts;
    if (!this.#drain.isSourceReachable || endedAt === undefined || this.#isRehearsal) return;
    this.#missedWrites = await standby.writesAfter(endedAt).catch((error: unknown) => {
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
}

function describeStall({ lacksSnapshot }: StandbyFacts): string {
  return FAILOVER_BLOCKERS[lacksSnapshot ? 'lacksSnapshot' : 'noLeader'];
}
