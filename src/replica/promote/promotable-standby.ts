import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { utf8ToByteString } from '../../base/model/bytes.ts';
import type { Member } from '../../base/model/changes.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { pause, untilAborted, withTimeout } from '../../base/util/pause.ts';
import { retry, retryFileAccess } from '../../base/util/retry.ts';
import type { MemberProbe } from '../../clusters/serving.ts';
import type { RunContext } from '../../config/context.ts';
import type { PromotionIssue } from '../../promotion/issues.ts';
import {
  jumpToCover,
  mayMislead,
  planSkip,
  type SkipOptions,
  type SkipPlan,
} from '../../promotion/skip-plan.ts';
import { type SourceRevision, trackSourceRevision } from '../../promotion/source-revision.ts';
import { hasRecentAttempt } from '../../status/cleanup-status.ts';
import type { ClientStreams } from '../../download/database-sizes.ts';
import type { AlarmName } from '../../etcd/alarms.ts';
import { WRITE_FENCE_ID } from '../../etcd/client/write-fence.ts';
import { readHeader } from '../../etcd/client/header.ts';
import { removeLearner } from '../../learner/membership/remove-learner.ts';
import { requestId } from '../../learner/membership/request-id.ts';
import { countWrites } from '../../learner/node/late-writes.ts';
import { peerUrl } from '../../transport/peer-http.ts';
import { makePromotionDurable } from '../virtual-members/adopter.ts';
import { encodePromotionMark } from '../member-lists/promotion-mark.ts';
import { describeUnstarted, unstartedIn } from '../member-lists/standby-cluster.ts';
import { PROMOTED, type Rehearsing, rehearsingSince } from '../core/end-reason.ts';
import { extendLeases } from '../core/extend-leases.ts';
import type { Problem } from '../core/readiness.ts';
import {
  clearNoSpace,
  nextRound,
  putAsRoot,
  type SourceAlarms,
  skippingKey,
  skipRevisions,
} from '../core/skip-revisions.ts';
import { probesOf } from '../peer/catching-up.ts';
import { markStandbyPromoted } from '../records/end-markers.ts';
import {
  type PromotionFacts,
  storePromotionFacts,
  tryReadPromotionFacts,
} from '../records/promotion-facts.ts';
import { encodePromotionKey, promotionKeyOf } from '../records/promotion-key.ts';
import { NO_SWITCHOVER, switchoverFile } from '../records/switchover-record.ts';
import { READ_INDEX_TIMEOUT_MS } from '../seeding/snapshot-supply.ts';
import type { ResetOutcome } from '../seeding/watch-reset.ts';
import { CLIENT_WRITES, type DirectWrite, isClientWrite } from '../session/direct-writes.ts';
import type { SkipRound, TransferOptions } from '../session/leader-steps.ts';
import type { ReplicaSession } from '../session/session.ts';
import { Announcement } from './announcement.ts';
import { isLogComplete } from './failover-blocker.ts';
import { readLeasesToExtend } from './granted-leases.ts';
import { estimateLoss, pendingSkip, readOutage } from './pending-skip.ts';
import type {
  KeptOptions,
  Promotable,
  Reported,
  StandbyFacts,
  TransferHooks,
} from './promotable.ts';
import { membersNamedIn } from './differing-members.ts';
import { checkRehearsal, requireNoForwarding } from './rehearsal-checks.ts';
import { findStandbyAlarms } from './standby-alarms.ts';
import { saveFirstBase } from './standby-base.ts';
import { checkStandbyCompaction } from './standby-compaction.ts';
import { findApplied, readStandbyRevision } from './standby-revision.ts';

const FAILURE_CHECK_MS = 250;
/** Without the standby's size, a skip is as safe, but may take longer. */
const SIZE_TIMEOUT_MS = 2_000;
const MARK_POLL_MS = 10;

/**
 * Carries out the steps of a promotion on a running `ReplicaSession`. promotion.ts decides their
 * order, and `Promotable` documents each method. `link` is etcd-syncer's side as a learner of
 * the source, and `node` is its side as the leader of the standby.
 */
export class PromotableStandby implements Promotable {
  readonly #context: RunContext;
  readonly #session: ReplicaSession;
  readonly announcement: Announcement;
  #revisionAtEnd: number | undefined;
  /** The last revision read from the source, and a commit index that includes it. */
  #sourceReading: { revision: number; index: Promise<number | undefined> } | undefined;
  /** The same once that index is known, for the steps that must not wait for it. */
  #coveredReading: { revision: number; index: number } | undefined;
  /** The revision at which the skipping ends. */
  #skippedTo: number | undefined;
  #hasMarked = false;
  #stragglers: readonly Member[] = [];
  /** See `PromotionFacts`. Kept here too, in case it could not be stored. */
  #uncommittedEntries = 0;

  constructor(context: RunContext, session: ReplicaSession) {
    this.#context = context;
    this.#session = session;
    this.announcement = new Announcement(context, session);
  }

  facts(): StandbyFacts {
    const { cluster, learner, link, log, node, readiness, watchReset } = this.#session;
    const { leader } = node;
    const undo = this.#session.options.undo?.();
    const followsRehearsal = undo?.seenRevision !== undefined;
    const [from, to] = [this.#revisionAtEnd, watchReset.revision ?? this.#skippedTo];
    return {
      clusterId: learner.clusterId,
      standbyId: cluster.clusterId,
      members: cluster.real.flatMap(({ peerUrls }) => peerUrls),
      memberCount: cluster.real.length,
      clientUrls: cluster.real.flatMap(({ clientUrls }) => clientUrls),
      differing: membersNamedIn(readiness.problems, cluster.real),
      silentMs: link.silentMs,
      waitingMs: this.#session.isDisconnected ? Number.POSITIVE_INFINITY : link.waitingMs,
      received: link.node.received,
      committed: link.node.commit,
      confirmed: leader.confirmed,
      confirmedByAll: leader.confirmedByAll,
      snapshotBytes: this.#snapshotBytes,
      forwardsWrites: this.#context.config.forwardWrites,
      testClient: this.#testClient,
      revisionAtEnd: from,
      skippedRevisions: from === undefined || to === undefined ? undefined : to - from,
      isLeading: leader.isLeading,
      hasQuorum: leader.hasQuorum,
      isStalled: node.isPromotionStalled,
      lacksSnapshot: node.lacksSnapshot,
      awaitsReseeding: node.awaitsReseeding,
      hasCompleteLog: isLogComplete(leader.requiredSourceIndex, log.lastIndex),
      isMajorityCaughtUp: leader.isMajorityCaughtUp,
      areAllCaughtUp: leader.areAllCaughtUp,
      hasEndedReplication: leader.hasEndedReplication,
      endedAt: leader.endedAt,
      endReason: leader.endReason,
      followsRehearsal,
      undoNotes: followsRehearsal ? undo.notes : undefined,
      resetOutcome: this.#resetOutcome,
      jump: leader.skip.jump,
      problems: this.#problems,
      keepsHistory: leader.skip.keepsHistory,
      isSourceFull: readiness.figures.isSourceFull === true,
    };
  }

  /** True once this session has committed the promotion's mark (cluster/promotion-mark.ts). */
  get hasMarked(): boolean {
    return this.#hasMarked;
  }

  get #leader(): ReplicaSession['node']['leader'] {
    return this.#session.node.leader;
  }

  get #snapshotBytes(): number {
    const { cluster, sender, seeder } = this.#session;
    const sent = cluster.real.map(({ id }) => sender.transferTo(id)?.sentBytes ?? 0);
    return sent.reduce((sum, bytes) => sum + bytes, seeder.progress?.done ?? 0);
  }

  get #testClient(): string | undefined {
    const { status } = this.#session.hold;
    if (status === undefined || !hasRecentAttempt(status)) return undefined;
    return 'a client has recently tried to write at the standby: stop it if it is left from the rehearsal';
  }

  get #resetOutcome(): ResetOutcome {
    const { outcome } = this.#session.watchReset;
    const hasFailedEarlier = this.#leader.skip.hasMissedJump && outcome.failure === undefined;
    return hasFailedEarlier ? { failure: 'an earlier process has logged the reason' } : outcome;
  }

  get #problems(): readonly Problem[] {
    const { readiness, cluster } = this.#session;
    const unstarted = unstartedIn(cluster);
    if (unstarted === undefined) return readiness.problems;
    const text = describeUnstarted(unstarted);
    return [...readiness.problems, { code: 'STANDBY_NOT_APPLYING', text, isBlocker: false }];
  }

  async checkReady(signal: AbortSignal): Promise<readonly Problem[]> {
    return await this.#session.readiness.recheck('majority', signal);
  }

  async proveReady(signal: AbortSignal): Promise<readonly Problem[]> {
    return await this.#session.readiness.prove('majority', signal);
  }

  async hasKubernetesData(signal: AbortSignal): Promise<boolean> {
    return await this.announcement.hasKubernetesData(signal);
  }

  async checkCompaction(signal: AbortSignal): Promise<readonly string[]> {
    return await checkStandbyCompaction(this.#context, this.#session.clientPorts, signal);
  }

  async prepareAnnouncement(): Promise<void> {
    await this.announcement.prepare();
  }

  async withdrawAnnouncement(): Promise<void> {
    await this.announcement.withdraw();
  }

  async checkAnnouncement(): Promise<readonly PromotionIssue[]> {
    return this.#leader.endReason?.kind === 'rehearsal' ? [] : await this.announcement.check();
  }

  async prepareFailback(options: KeptOptions = {}): Promise<void> {
    const { leaseGrace = 0, leaseGracePrefixes, keepWatches } = options;
    const urlsByMember = this.#session.cluster.virtual.map(({ peerUrls }) => peerUrls);
    // An attempt that crashed may already have sent its uncommitted entries to the members.
    await storePromotionFacts(this.#context, ({ uncommittedEntries }) => ({
      virtualUrls: urlsByMember.flat(),
      urlsByMember,
      sourceTerm: this.#session.log.hardState.term,
      grace: { leaseGrace, leaseGracePrefixes },
      keepWatches,
      uncommittedEntries,
    }));
  }

  async keptOptions(): Promise<KeptOptions> {
    const { grace, keepWatches = false } = await tryReadPromotionFacts(this.#context);
    const { leaseGrace = 0, leaseGracePrefixes } = grace ?? {};
    return { leaseGrace, leaseGracePrefixes, keepWatches };
  }

  async prepareRehearsal(
    isDryRun: boolean,
    signal: AbortSignal,
  ): Promise<readonly (PromotionIssue | string)[]> {
    const warnings = await checkRehearsal(this.#context, this.#session);
    if (isDryRun) return warnings;
    this.#session.node.keepsBase = true;
    const running = AbortSignal.any([signal, this.#session.ended]);
    return await orAborted(saveFirstBase(this.#context, this.#session, running), running);
  }

  requireNoForwarding(): void {
    requireNoForwarding(this.#session);
  }

  async readIndex(timeoutMs: number, signal: AbortSignal): Promise<number | undefined> {
    return await this.#session.link.readIndex(timeoutMs, signal);
  }

  async isSourceRunning(timeoutMs: number, signal: AbortSignal): Promise<boolean> {
    const { link, options } = this.#session;
    const { http } = options.source;
    const deadline = withTimeout(signal, timeoutMs);
    const probes = link.members
      .filter(({ isLearner }) => !isLearner)
      .map(async member => await http.get(peerUrl(await http.urlOf(member), '/version')));
    const results = await Promise.allSettled(probes.map(probe => orAborted(probe, deadline)));
    return results.filter(({ status }) => status === 'fulfilled').length > probes.length / 2;
  }

  async writesAfter(index: number): Promise<number | undefined> {
    // Before replication ends, a revoke may just be a lease expiring. Afterwards the standby misses
    // it whatever its cause, so it counts.
    const kinds = this.#leader.hasEndedReplication
      ? new Set([...CLIENT_WRITES, 'lease-revoke' as const])
      : CLIENT_WRITES;
    const { log, forwarders } = this.#session;
    return await countWrites(log, index, forwarders, kinds, isClientWrite(this.#context.config));
  }

  async lastDirectWrite(): Promise<DirectWrite | undefined> {
    await this.#session.directWrites.scan();
    return this.#session.directWrites.last;
  }

  async clientStreams(): Promise<ClientStreams> {
    const { options, link } = this.#session;
    const streams = await options.source.sizes.clientStreams(link.members);
    const own = this.#context.recorderWatches?.open ?? 0;
    return { ...streams, watches: Math.max(0, streams.watches - own) };
  }

  async sourceRevision(): Promise<number> {
    const { client } = this.#session.options.source;
    if (client === undefined)
      throw new SyncerError('INTERNAL', 'no client is configured for the source');
    const readable = utf8ToByteString(this.#context.config.checkpointPrefix);
    const { revision } = await readHeader(client, readable);
    // It rejects only when the session ends.
    const index = this.readIndex(READ_INDEX_TIMEOUT_MS, this.#session.ended).catch(() => undefined);
    this.#sourceReading = { revision, index };
    void index.then(found => {
      if (found !== undefined) this.#coveredReading = { revision, index: found };
    });
    return revision;
  }

  trackSourceRevision(): SourceRevision {
    return trackSourceRevision(this.#context, this.#session.learner.clusterId);
  }

  async standbyRevision(signal = this.#session.ended): Promise<number> {
    return await readStandbyRevision(this.#context, this.#session, this.#hasMarked, signal);
  }

  async findAlarms(signal: AbortSignal): Promise<readonly AlarmName[] | undefined> {
    const ports = this.#session.clientPorts;
    return (await findStandbyAlarms(this.#context, ports, this.#leader.hasEndedReplication, signal))
      ?.alarms;
  }

  async waitForProgress(timeoutMs: number, signal: AbortSignal): Promise<void> {
    const { node, ended } = this.#session;
    // A session that has failed makes no progress, and its error says why.
    if (ended.reason instanceof SyncerError) throw ended.reason;
    await node.stepped.next(signal, Math.min(timeoutMs, FAILURE_CHECK_MS));
  }

  holdWrites(): void {
    this.#session.node.holdWrites();
  }

  releaseWrites(): void {
    this.#session.node.keepsBase = false;
    this.#session.node.releaseWrites();
  }

  async planSkip(options: SkipOptions & Reported, signal: AbortSignal): Promise<SkipPlan> {
    const { readiness } = this.#session;
    const lost = await estimateLoss(this.#context, this.#session, options);
    const plan = planSkip(lost, options, readiness.figures);
    if (plan.written >= lost || readiness.figures.quotaBytes !== undefined) return plan;
    await readiness.recheck('majority', withTimeout(signal, SIZE_TIMEOUT_MS)).catch(error => {
      signal.throwIfAborted();
      this.#context.logger.warn({ reason: errorText(error) }, "could not read the standby's size");
    });
    return planSkip(lost, options, readiness.figures);
  }

  async endReplication(
    isSourceLost: boolean,
    signal: AbortSignal,
    {
      keepWatches = false,
      skipCompaction = false,
      rehearsal = false,
      reportedRevision = 0,
      seenRevision = 0,
    } = {},
  ): Promise<SkipPlan | undefined> {
    // Only an undo leads without a source.
    const isOffline = !this.#leader.isLeading || this.#session.isDisconnected;
    if (isSourceLost && isOffline && !rehearsal) await this.#disconnect();
    const kept = skipCompaction ? 'all' : keepWatches ? 'open' : 'none';
    // No failback follows a rehearsal, so it needs no allowance for the old source's watchers.
    const options = rehearsal
      ? { keepWatches: kept !== 'none' }
      : { keepWatches, skipCompaction, reportedRevision, seenRevision };
    const plan = isSourceLost ? await this.planSkip(options, signal) : undefined;
    if (plan !== undefined) {
      // Entries always arrive, but the snapshot for a jump may fail.
      const mayFallShort = plan.excess + plan.jump > 0;
      await this.announcement.markFailover({
        mayMislead: mayMislead(plan, options),
        revisionToPass: mayFallShort ? Math.max(reportedRevision, seenRevision) : undefined,
      });
    }
    await this.#session.node.promotion.end(
      plan?.written ?? 0,
      AbortSignal.any([signal, this.#session.ended]),
      kept,
      rehearsal ? rehearsingSince(Date.now()) : PROMOTED,
      plan?.jump,
    );
    return plan;
  }

  async transferLeadership(
    signal: AbortSignal,
    options?: TransferOptions & TransferHooks,
    cause: 'promotion' | 'switchover' = 'promotion',
    epoch?: number,
  ): Promise<void> {
    const { node, ended, removed, learner } = this.#session;
    // If the session fails, the remaining steps are abandoned. The next process resumes them from
    // the leader's record on disk.
    const running = AbortSignal.any([signal, ended]);
    const until = AbortSignal.any([running, removed]);
    const { logger } = this.#context;
    const loading = this.announcement.load();
    const inherited =
      this.#leader.endReason?.kind === 'rehearsal'
        ? await readLeasesToExtend(this.#session.options.storage, logger)
        : undefined;
    const lastRequests = (): readonly Uint8Array[] => [
      ...clearNoSpace(this.#alarms),
      ...(inherited
        ? extendLeases(inherited, this.#alarms.requestId)
        : [this.announcement.encode(cause, epoch)]),
    ];
    try {
      await node.promotion.commitFirst(
        () => encodePromotionMark(this.#session.cluster, learner.clusterId),
        until,
        options?.stragglerMs,
      );
      this.#hasMarked = true;
      await this.#waitForMembers(until);
      await node.promotion.skipRevisions(
        () => this.#awaitRevision(until),
        revision => this.#buildSkipRound(revision),
        until,
      );
      const hasSnapshot = await node.promotion.resetWatches(until, () => this.#minJump());
      // A member that is loading the snapshot cannot campaign, which would look like a stall.
      if (hasSnapshot) await findApplied(this.#context, this.#session, until);
      await loading;
      const { revision, index = Number.POSITIVE_INFINITY } = this.#coveredReading ?? {};
      if (revision !== undefined && index <= (this.#leader.endedAt ?? 0))
        this.announcement.noteCommonRevision(revision);
      if (cause === 'promotion' && this.#leader.endReason?.kind === 'promotion')
        await this.announcement.inspectData(() => this.#awaitRevision(until), until);
      await options?.beforeElection?.(this.#session.cluster);
      await node.promotion.transferLeadership(lastRequests, until, options);
      await untilAborted(until);
      if (!removed.aborted) running.throwIfAborted();
    } catch (error) {
      // Being removed is not a failure: an earlier process removed the virtual members, but the
      // members queried at startup had not applied that yet.
      if (!removed.aborted || signal.aborted) throw error;
    }
    const { cluster, clientPorts } = this.#session;
    this.#stragglers = await makePromotionDurable(
      { cluster, http: clientPorts.http, logger },
      running,
    );
  }

  stragglerProbes(): readonly MemberProbe[] {
    const cluster = { ...this.#session.clientPorts, clusterId: this.#session.cluster.clusterId };
    return probesOf(this.#context, { ...cluster, members: this.#stragglers });
  }

  async removeLearner(timeoutMs: number, signal: AbortSignal): Promise<boolean> {
    const { learner, link } = this.#session;
    const reading = this.#sourceReading;
    const isReplicated =
      ((await reading?.index) ?? Number.POSITIVE_INFINITY) <= (this.#leader.endedAt ?? 0);
    if (reading !== undefined && isReplicated)
      await this.#storeCommonRevision(() => reading.revision);
    // A request to the client API continues after the timeout, and may still succeed.
    const isRemoved = this.#session.isDisconnected
      ? await orAborted(removeLearner(this.#context, learner), withTimeout(signal, timeoutMs)).then(
          () => true,
          () => false,
        )
      : await link.leave(timeoutMs, signal);
    await retryFileAccess(() => this.markComplete(), {
      logger: this.#context.logger,
      signal,
      what: 'record the promotion',
    });
    await this.#session.options.gate.shareFiles();
    return isRemoved;
  }

  async markComplete(): Promise<void> {
    const { watchReset } = this.#session;
    const openRevision = watchReset.revision ?? this.#skippedTo;
    if (openRevision !== undefined)
      await storePromotionFacts(this.#context, stored => ({ ...stored, openRevision }));
    await watchReset.clear();
    // Write the marker last: until it exists, a restart repeats every unfinished step.
    await markStandbyPromoted(this.#context.config.dataDir);
  }

  /** A membership change that was in flight decides which members have to be removed. */
  async #waitForMembers(signal: AbortSignal): Promise<void> {
    const { node, members } = this.#session;
    // One of two members may have just got or lost its name.
    const isPair = members.cluster.real.length === 2 || unstartedIn(members.cluster) !== undefined;
    if (!(members.isOutdated || isPair)) return;
    while (!(node.isTransferringLeadership || (await orAborted(members.confirmByMark(), signal))))
      await pause(MARK_POLL_MS, signal);
  }

  /**
   * Stops receiving from the source, and treats the whole local log as committed. An earlier
   * process may have sent all of it to the members and crashed before it recorded the source's
   * commit index.
   */
  async #disconnect(): Promise<void> {
    const { link, node, log } = this.#session;
    await this.#session.disconnect();
    this.#uncommittedEntries = Math.max(0, log.lastIndex - link.node.commit);
    if (this.#uncommittedEntries > 0)
      await storePromotionFacts(this.#context, stored => ({
        ...stored,
        uncommittedEntries: this.#countUncommitted(stored),
      }));
    node.committed(log.lastIndex);
  }

  async lostRevisions(): Promise<number> {
    return await estimateLoss(this.#context, this.#session);
  }

  /** A rehearsal has no source to outrun, and its jump would remain in the standby's raft index. */
  async #minJump(): Promise<number> {
    if (this.#leader.endReason?.kind === 'rehearsal') return 0;
    return jumpToCover(await readOutage(this.#context, this.#session));
  }

  #awaitRevision(signal: AbortSignal): Promise<number> {
    const { logger } = this.#context;
    return retry(() => this.standbyRevision(signal), { logger, signal, what: 'skip revisions' });
  }

  async #buildSkipRound(revision: number): Promise<SkipRound> {
    const { config, logger } = this.#context;
    const outage = await readOutage(this.#context, this.#session);
    const { endReason, skip } = this.#session.node.leader;
    const { owed, jump } = pendingSkip(this.#session, outage, revision, this.#revisionAtEnd);
    if (!skip.isSkipping) {
      this.#revisionAtEnd = revision;
      await this.#storeCommonRevision(stored => revision - this.#countUncommitted(stored));
      logger.info(
        { revision, count: owed + jump },
        'skipping revisions that the primary may have issued',
      );
    }
    const needsMark = endReason?.kind === 'rehearsal' && !skip.isSkipping;
    // The mark takes one revision.
    const from = revision + Number(needsMark);
    this.#skippedTo = from + owed;
    const count = nextRound(owed);
    const key = skippingKey(config.checkpointPrefix);
    const keepsHistory = skip.keepsHistory || count < owed;
    const entries = [
      ...(needsMark ? await this.#markRehearsal(endReason, revision) : []),
      ...skipRevisions({ count, revision: from, key, keepsHistory, ...this.#alarms }),
    ];
    return { entries, remaining: { owed: owed - count, jump } };
  }

  /** Returns the entries that let `promote --standby-only` recognize a rehearsal's data. */
  async #markRehearsal(rehearsal: Rehearsing, commonRevision: number): Promise<Uint8Array[]> {
    const { config } = this.#context;
    const { count, undo } = (await switchoverFile(config.dataDir).read()) ?? NO_SWITCHOVER;
    const { cluster } = this.#session;
    const value = encodePromotionKey({
      ...rehearsal,
      source: this.#session.learner.clusterId,
      standby: cluster.clusterId,
      commonRevision,
      openRevision: this.#skippedTo,
      virtualUrls: cluster.virtual.flatMap(({ peerUrls }) => peerUrls),
      earlierUndos: undo && { direction: count, attempts: undo.attempts, undone: undo.undone },
    });
    const put = putAsRoot(promotionKeyOf(config), value, this.#alarms.requestId());
    return [...clearNoSpace(this.#alarms), put];
  }

  #countUncommitted(stored: PromotionFacts): number {
    return Math.max(this.#uncommittedEntries, stored.uncommittedEntries ?? 0);
  }

  /** @param revisionOf returns a revision that the source committed and the standby received */
  async #storeCommonRevision(revisionOf: (stored: PromotionFacts) => number): Promise<void> {
    await storePromotionFacts(this.#context, stored => {
      const commonRevision = Math.max(revisionOf(stored), stored.commonRevision ?? 0);
      this.announcement.noteCommonRevision(commonRevision);
      return { ...stored, commonRevision };
    });
  }

  get #alarms(): SourceAlarms {
    const { link, cluster } = this.#session;
    // A primary that was restored from a backup of a stopped cluster passes that alarm on too.
    const sourceMembers = [...link.members.map(({ id }) => id), WRITE_FENCE_ID];
    return { sourceMembers, requestId: () => requestId(cluster.virtual[0].id) };
  }
}
