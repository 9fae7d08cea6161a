import { errorText, SyncerError, toOperationError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { pause, withTimeout } from '../../base/util/pause.ts';
import { formatCount } from '../../base/util/units.ts';
import { suggestGrace } from '../../clusters/inherited-leases/grace.ts';
import type { Promotion } from '../../server/promotion/queue.ts';
import { kubernetesRefusal, MAY_KEEP_LOST_WRITES } from '../../server/promotion/skip-compaction.ts';
import { SOURCE_TIMEOUT_MS, sourceWaitMs } from '../../server/promotion/source-wait.ts';
import { refuseOtherId } from '../../server/promotion/standby-id.ts';
import type {
  PromotionIssue,
  PromotionRequest,
  PromotionStatus,
} from '../../server/promotion/types.ts';
import type { Phase } from '../../server/status/fields/phase.ts';
import { describeProblem, describeProblems, type Problem } from '../core/readiness.ts';
import type { LostRevisions } from '../core/skip-revisions.ts';
import type { ReplicaPromotionStep } from '../core/steps.ts';
import {
  FAILOVER_BLOCKERS,
  type FailoverBlocker,
  findFailoverBlocker,
  isUnseeded,
} from './failover-blocker.ts';
import type { Promotable } from './promotable.ts';
import type { PromotedCluster, PromotedLeases } from './promoted-leases.ts';
import { describeRehearsedWatches, RESTART_AFTER_FAILOVER } from './rehearsed-watches.ts';
import { assessSourceUse, describeWrite } from './source-use.ts';

const ALARM_TIMEOUT_MS = 2_000;
/** How long the source must go without direct writes before a switchover. */
const QUIET_MS = 1_000;
/** How long the members may take to catch up before the promotion is refused. */
const CATCH_UP_TIMEOUT_MS = 30_000;
/** How long to wait for lagging members once a majority has caught up. */
const STRAGGLER_MS = 10_000;
/**
 * The same wait while writes from the standby's clients are paused. It is short because those
 * clients are waiting.
 */
const HELD_STRAGGLER_MS = 200;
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
  #startedMs: number;
  readonly #cancellation = new AbortController();
  #step: ReplicaPromotionStep = 'asking the source';
  #isSourceReachable = false;
  /** undefined until the standby accepts writes. */
  #promotedAt: Date | undefined;
  #seconds: number | undefined;
  /** True if clients still write directly to the source, and the loss was accepted. */
  #hasDirectWrites = false;
  /**
   * The number of writes that the source accepted between the end of replication and the removal of
   * the learner; undefined if unknown.
   */
  #missedWrites: number | undefined;
  #lostRevisions: LostRevisions | undefined;
  /** True if this failover has ended a rehearsal, whose clients may still be connected. */
  #endsRehearsal = false;
  /**
   * The last source revision that the standby has, and the standby's own revision; 0 if unknown.
   */
  #revision = 0;
  #standbyRevision = 0;
  readonly #extraWarnings: string[] = [];
  #leases: PromotedLeases | undefined;
  #learnerOutcome: string | undefined;
  #blockers: readonly PromotionIssue[] = [];
  #error: SyncerError | undefined;

  constructor(options: ReplicaPromotionOptions) {
    this.#options = options;
    this.request = options.request;
    this.#startedMs = options.startedMs ?? performance.now();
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

  /** The phase to show in the status; undefined to show the phase of replication. */
  get phase(): Phase | undefined {
    if (this.#step === 'refused' || this.request.dryRun) return undefined;
    if (this.request.rehearsal) return this.isFinished ? undefined : 'promoting';
    return this.#promotedAt === undefined ? 'promoting' : 'promoted';
  }

  get status(): PromotionStatus {
    const { standby } = this.#options;
    const { received, committed, confirmed, silentMs, clusterId } = standby;
    const isComplete = this.#missedWrites === 0 && !this.#hasDirectWrites;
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
      source_answers: this.#isSourceReachable,
      ...(silentMs === undefined ? {} : { source_silent_seconds: Math.round(silentMs) / 1_000 }),
      received,
      committed,
      confirmed,
      // After a lossless promotion, the remaining entries are not writes: the removal of the
      // learner, for example.
      unapplied:
        isComplete || willSendAll || this.request.rehearsal ? 0 : Math.max(0, received - confirmed),
      revision: this.#revision,
      highest_revision: this.#revision + (this.#missedWrites ?? 0),
      destination_revision: this.#standbyRevision,
      ...(this.#promotedAt && {
        promoted_at: this.#promotedAt.toISOString(),
        complete: isComplete,
      }),
      ...(this.#learnerOutcome === undefined ? {} : { seat: this.#learnerOutcome }),
      ...(this.#seconds === undefined ? {} : { seconds: this.#seconds }),
      ...(this.#error && { error: { code: this.#error.code, message: this.#error.message } }),
    };
    return this.#leases?.addTo(status) ?? status;
  }

  get #warnings(): readonly PromotionIssue[] {
    const { skipped = 0, excess = 0 } = this.#lostRevisions ?? {};
    const { watchResetFailure, undoNotes = [] } = this.#options.standby;
    const [{ keepsHistory }, { rehearsal }] = [this, this.request];
    const mayLose = !(rehearsal || (this.#isSourceReachable && !this.#hasDirectWrites));
    const texts = [
      this.#hasDirectWrites && 'the source is still receiving writes, which will not be replicated',
      (this.#missedWrites ?? 0) > 0 &&
        `the source accepted ${this.#missedWrites} more writes before the learner was removed; they are missing from the standby, so restart the clients that have seen their revisions`,
      excess > 0 &&
        `only ${formatCount(skipped)} revisions were skipped, but the source may have issued ${formatCount(skipped + excess)} if it kept serving: restart all clients that cache revisions`,
      watchResetFailure !== undefined &&
        `could not cancel the watches that were open at the standby (${watchResetFailure}), and they may have seen lost writes: restart the standby's clients, API servers first`,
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
    ];
    return texts.filter(text => text !== false).map(text => ({ text }));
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
        await (this.request.rehearsal ? this.#drainForRehearsal(signal) : this.#drain(signal));
        this.#warnAboutProblems();
        if (!this.#isSourceReachable) removalTimeoutMs = OFFLINE_REMOVAL_TIMEOUT_MS;
        if (this.request.dryRun) {
          // Keep this abortable: a real promotion cancels the dry run, and must not wait for the
          // members to read all their keys.
          const read = (): Promise<number> => orAborted(standby.standbyRevision(), signal);
          if (!this.#isSourceReachable) await this.#readRevision(read);
          await this.#checkAlarm(signal);
          this.#extraWarnings.push(...(await compactionWarnings));
          this.#step = 'done';
          return;
        }
        signal.throwIfAborted();
        this.#step = 'ending replication';
        standby.holdWrites();
        this.#lostRevisions = await this.#endReplication(until);
        // Log the warnings now. After a crash, the process that resumes the promotion would not
        // know them.
        for (const { text } of this.#warnings) logger.warn(text);
      }
      this.#step = 'ending replication';
      await this.#transferLeadership(isResumed, until);
      await this.#countMissed();
      this.#extraWarnings.push(...(await standby.checkAnnouncement()));
      this.#promotedAt = new Date();
      this.#seconds = (performance.now() - this.#startedMs) / 1_000;
      const next =
        standby.ending?.kind === 'rehearsal' ? 'a rehearsal has begun' : 'switch clients to it now';
      logger.info({ seconds: this.#seconds }, `the standby has its own leader; ${next}`);
      const checking = this.#checkAlarm(until);
      await this.#verifySkip();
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

  /** A rehearsal takes the steps of a failover. So must any promotion that its clients could miss. */
  #endReplication(signal: AbortSignal): Promise<LostRevisions | undefined> {
    const { standby } = this.#options;
    const {
      rehearsal = false,
      keepWatches = false,
      skipCompaction = false,
      acceptLoss,
    } = this.request;
    this.#endsRehearsal = acceptLoss && standby.followsRehearsal;
    const mayLose = !this.#isSourceReachable || this.#hasDirectWrites;
    return standby.endReplication(mayLose || rehearsal || this.#endsRehearsal, signal, {
      keepWatches: keepWatches && !this.#endsRehearsal,
      skipCompaction,
      rehearsal,
    });
  }

  /** The source's clients keep writing. Their entries wait in the log. */
  async #drainForRehearsal(signal: AbortSignal): Promise<void> {
    const { standby } = this.#options;
    const { dryRun } = this.request;
    const askSource = async (): Promise<number> => {
      const index = await standby.readIndex(SOURCE_TIMEOUT_MS, signal);
      this.#isSourceReachable = index !== undefined;
      if (index !== undefined) return index;
      throw new SyncerError('PROMOTE_SOURCE_SILENT', 'a rehearsal needs a source that responds');
    };
    try {
      await askSource();
      this.#step = 'checking';
      // A comparison of hashes would pause the writes of a source member.
      this.#requireReady(await standby.checkReady(signal));
      this.#extraWarnings.push(...(await standby.prepareRehearsal(dryRun, signal)));
      this.#extraWarnings.push(...describeRehearsedWatches(this.request));
      // A real failover needs no base, so its download does not count.
      this.#startedMs = performance.now();
      this.#step = 'draining';
      const index = await askSource();
      const isDone = (isWaitOver: boolean): boolean =>
        isWaitOver || standby.confirmedByAll >= index;
      await this.#waitForIndex(index, STRAGGLER_MS, signal, isDone);
      standby.requireNoForwarding();
      this.#requireQuorum();
    } catch (error) {
      throw signal.aborted ? error : this.#recordBlocker(toOperationError(error));
    }
  }

  /** @param isResumed true if an earlier process began it, so that its duration is unknown */
  async #openRehearsal(isResumed: boolean): Promise<void> {
    const { standby, onRehearsal } = this.#options;
    await standby.markComplete();
    await onRehearsal?.(isResumed ? undefined : this.#seconds);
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
    const expected = revisionAtEnd + (this.#lostRevisions?.skipped ?? 1);
    let problem: string;
    try {
      this.#standbyRevision = await standby.standbyRevision();
      if (this.#standbyRevision >= expected) return;
      problem = `the standby is at revision ${this.#standbyRevision} instead of ${expected}, probably because of a CORRUPT alarm from the source (\`etcdctl alarm list\`)`;
    } catch (error) {
      problem = `could not verify that revisions were skipped (${errorText(error)})`;
    }
    const text = `${problem}: the standby may reuse revisions of the source, so restart all clients that cache revisions`;
    logger.warn(text);
    this.#extraWarnings.push(text);
  }

  /**
   * Warns about a CORRUPT alarm. It is not cleared, because the standby may have been seeded from
   * the corrupt member.
   */
  async #checkAlarm(signal: AbortSignal): Promise<void> {
    const { standby, logger } = this.#options;
    try {
      const deadline = withTimeout(signal, ALARM_TIMEOUT_MS);
      if (!(await orAborted(standby.hasCorruptAlarm(), deadline))) return;
    } catch (error) {
      logger.warn({ reason: errorText(error) }, "could not read the standby's alarms");
      return;
    }
    const text =
      'the standby has inherited a CORRUPT alarm and rejects reads and writes: check its data, then run `etcdctl alarm disarm` against it';
    logger.warn(text);
    this.#extraWarnings.push(text);
  }

  /**
   * Counts the source's writes that the standby did not receive. Never rejects, because the standby
   * is already promoted.
   */
  async #countMissed(): Promise<void> {
    const { standby, logger } = this.#options;
    if (
      !this.#isSourceReachable ||
      standby.endedAt === undefined ||
      standby.ending?.kind === 'rehearsal'
    )
      return;
    this.#missedWrites = await standby.writesAfter(standby.endedAt).catch((error: unknown) => {
      logger.warn(
        { reason: errorText(error) },
        'could not count the writes that the source accepted after replication ended',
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
      if (await standby.removeLearner(timeoutMs, until)) return 'removed from the source';
    } catch (error) {
      logger.warn({ reason: errorText(error) }, 'could not record that the promotion is complete');
    }
    return 'removal not confirmed: the service repeats it when the source returns, or run `etcd-syncer leave`';
  }

  /**
   * Waits until the standby has everything that the source has committed, and checks that no client
   * still writes directly to the source. Throws PROMOTE_SOURCE_SILENT, PROMOTE_SOURCE_WRITTEN or
   * PROMOTE_INCONSISTENT.
   */
  async #drain(signal: AbortSignal): Promise<void> {
    const { standby } = this.#options;
    const { acceptLoss, dryRun } = this.request;
    const first = await this.#askSource(signal);
    this.#isSourceReachable = first !== undefined;
    if (first === undefined && !acceptLoss) {
      const text = 'the source did not respond with its commit index';
      throw this.#recordBlocker(new SyncerError('PROMOTE_SOURCE_SILENT', text));
    }
    this.#step = 'draining';
    if (first === undefined) {
      await this.#drainOffline(signal);
      return;
    }
    await pause(QUIET_MS, signal);
    // Forwarded writes continue, so the members may never have the very latest entry.
    const isDone = (isStragglerWaitOver: boolean): boolean =>
      isStragglerWaitOver || standby.confirmedByAll >= first;
    await this.#waitForIndex(first, STRAGGLER_MS, signal, isDone);
    const quietUpTo = standby.committed;
    await this.#requireNoWritesAfter(first);
    await this.#requireSourceUnused();
    if (!acceptLoss) this.#requireReady(await standby.proveReady(signal));
    // From here on, writes from the standby's clients are held.
    if (!dryRun) standby.holdWrites();
    const second = await standby.readIndex(SOURCE_TIMEOUT_MS, signal);
    if (second !== undefined) await this.#waitForIndex(second, HELD_STRAGGLER_MS, signal);
    const reading = this.#readRevision(() => standby.sourceRevision());
    const last = await standby.readIndex(SOURCE_TIMEOUT_MS, signal);
    if (second === undefined || last === undefined) {
      // The source may have acknowledged more writes since its first response.
      this.#isSourceReachable = false;
      const text = 'the source stopped responding while its commit index was being read';
      if (!acceptLoss) throw this.#recordBlocker(new SyncerError('PROMOTE_SOURCE_SILENT', text));
      await this.#drainOffline(signal);
      return;
    }
    await this.#waitForIndex(last, HELD_STRAGGLER_MS, signal);
    await this.#requireNoWritesAfter(quietUpTo);
    // Clients are waiting, so limit this wait: the source's client port may be unreachable even
    // though its peer port works.
    await Promise.race([reading, pause(HELD_STRAGGLER_MS, signal)]);
    // At an idle source, a dead standby still counts as caught up.
    this.#requireQuorum();
  }

  #requireSnapshot(): void {
    if (this.#options.standby.lacksSnapshot) throw this.#block('lacksSnapshot');
  }

  #requireQuorum(): void {
    if (this.#options.standby.hasQuorum) return;
    const text = this.#isSourceReachable
      ? "the source is running, but most of the standby's members are not connected: start them, and keep the clients at the source"
      : FAILOVER_BLOCKERS.noQuorum;
    throw this.#recordBlocker(new SyncerError('PROMOTE_INCONSISTENT', text));
  }

  /**
   * Returns the source's commit index, or undefined if it is down. A failover counts earlier silence
   * towards the timeout, unless the source shows that it may be about to respond.
   */
  async #askSource(signal: AbortSignal): Promise<number | undefined> {
    const { standby } = this.#options;
    if (!this.request.acceptLoss) return await standby.readIndex(SOURCE_TIMEOUT_MS, signal);
    const waitMs = sourceWaitMs(standby.waitingMs);
    // Members that have just returned send nothing until they have reconnected and elected a leader.
    const isRunning = standby.isSourceRunning(waitMs, signal);
    const index = await standby.readIndex(waitMs, signal);
    if (index !== undefined) return index;
    const mayRespond = standby.waitingMs < waitMs || (await isRunning);
    return mayRespond ? await standby.readIndex(sourceWaitMs(waitMs), signal) : undefined;
  }

  /** Throws PROMOTE_INCONSISTENT unless the standby has the source's data, and can serve it. */
  #requireReady(problems: readonly Problem[]): void {
    const { blockers } = describeProblems(problems);
    if (blockers.length > 0)
      throw this.#recordBlocker(new SyncerError('PROMOTE_INCONSISTENT', blockers.join('; ')));
  }

  /** Uses the latest check, because a failover must not wait for a new one. */
  #warnAboutProblems(): void {
    // `#checkAlarm` has better advice, and a lost source cannot be compared.
    const covered: readonly string[] = ['STANDBY_ALARM', 'STANDBY_UNCOMPARED'];
    const problems = this.#options.standby.problems.filter(({ code }) => !covered.includes(code));
    const { testClient = [] } = this.#options.standby;
    this.#extraWarnings.push(...problems.map(describeProblem).concat(testClient));
  }

  /** Throws PROMOTE_SOURCE_WRITTEN if the source has received direct writes after `index`, unless
   * the loss is accepted.
   */
  async #requireNoWritesAfter(index: number): Promise<void> {
    // If the entries can no longer be counted, there were many.
    const writes = (await this.#options.standby.writesAfter(index)) ?? 'many';
    if (writes === 0) return;
    this.#hasDirectWrites = this.request.acceptLoss;
    if (this.#hasDirectWrites) return;
    const last = describeWrite(await this.#options.standby.lastDirectWrite());
    const text = `the source is still receiving writes (${writes}, last: ${last}): stop its clients first, or move them to the standby`;
    throw this.#recordBlocker(new SyncerError('PROMOTE_SOURCE_WRITTEN', text));
  }

  /**
   * Looks for clients that still use the source, although they wrote nothing during QUIET_MS:
   * recent writes, and open keepalive or watch streams. Throws PROMOTE_SOURCE_WRITTEN if they block
   * the promotion; with --accept-loss, only warns.
   */
  async #requireSourceUnused(): Promise<void> {
    const { standby } = this.#options;
    const [write, streams] = await Promise.all([
      standby.lastDirectWrite(),
      standby.clientStreams(),
    ]);
    const { reasons, warnings } = assessSourceUse({
      // Writes during QUIET_MS have a warning of their own.
      write: this.#hasDirectWrites ? undefined : write,
      streams,
      forwardsWrites: standby.forwardsWrites,
      acceptLoss: this.request.acceptLoss,
      nowMs: performance.now(),
    });
    this.#extraWarnings.push(...warnings);
    if (reasons.length === 0) return;
    if (!this.request.acceptLoss) {
      throw this.#recordBlocker(new SyncerError('PROMOTE_SOURCE_WRITTEN', reasons.join('; ')));
    }
    this.#extraWarnings.push(...reasons);
    // These clients will keep creating revisions at the source, which the standby has to skip.
    this.#hasDirectWrites = true;
  }

  /**
   * Waits for the members to catch up with the local log while the source is unreachable. If
   * etcd-syncer is not the leader yet, they catch up after `endReplication` instead.
   */
  async #drainOffline(signal: AbortSignal): Promise<void> {
    const { standby } = this.#options;
    // A real failover waits for members, which the operator may be starting.
    const blocker = this.request.dryRun ? findFailoverBlocker(standby) : undefined;
    if (blocker !== undefined) throw this.#block(blocker);
    if (isUnseeded(standby)) throw this.#block('unseeded');
    this.#extraWarnings.push(...suggestGrace(this.request, standby.silentMs));
    const isDone = (isStragglerWaitOver: boolean): boolean =>
      !standby.isLeading || this.#isCaughtUp(isStragglerWaitOver);
    if (standby.isLeading)
      await this.#waitForIndex(standby.committed, STRAGGLER_MS, signal, isDone);
    if (!(standby.isLeading || standby.hasCompleteLog)) throw this.#block('incompleteLog');
  }

  /**
   * Waits until all members have source entry `index`. Once a majority has it, the others get at
   * most `stragglerMs` from the start of the wait: they may hang, or need a snapshot that is not
   * available.
   */
  async #waitForIndex(
    index: number,
    stragglerMs: number,
    signal: AbortSignal,
    isDone = this.#isCaughtUp,
  ): Promise<void> {
    const { standby } = this.#options;
    const startedMs = performance.now();
    for (;;) {
      const waitedMs = performance.now() - startedMs;
      if (standby.confirmed >= index && isDone(waitedMs >= stragglerMs)) return;
      if (waitedMs >= CATCH_UP_TIMEOUT_MS) {
        this.#requireQuorum();
        if (!this.#isSourceReachable) this.#requireSnapshot();
        const text = `the standby members did not catch up with source index ${index} in time`;
        throw this.#recordBlocker(new SyncerError('PROMOTE_INCONSISTENT', text));
      }
      await standby.waitForProgress(CATCH_UP_TIMEOUT_MS - waitedMs, signal);
    }
  }

  readonly #isCaughtUp = (isStragglerWaitOver: boolean): boolean => {
    const { areAllCaughtUp, isMajorityCaughtUp } = this.#options.standby;
    return areAllCaughtUp || (isMajorityCaughtUp && isStragglerWaitOver);
  };

  #block(blocker: FailoverBlocker): SyncerError {
    return this.#recordBlocker(new SyncerError('PROMOTE_INCONSISTENT', FAILOVER_BLOCKERS[blocker]));
  }

  #recordBlocker(error: SyncerError): SyncerError {
    this.#blockers = [{ code: error.code, text: error.message }];
    return error;
  }
}

function describeStall({ lacksSnapshot }: Promotable): string {
  return FAILOVER_BLOCKERS[lacksSnapshot ? 'lacksSnapshot' : 'noLeader'];
}
