import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { isVirtual } from '../../base/model/virtual-members.ts';
import type { TlsSource } from '../../base/tls/tls.ts';
import { startTicking, untilAborted } from '../../base/util/pause.ts';
import { required } from '../../base/util/required.ts';
import { retry } from '../../base/util/retry.ts';
import { votersAmong } from '../../clusters/overwrite/listed-learner.ts';
import type { RunContext } from '../../config/context.ts';
import type { LearnerMembership } from '../../learner/membership/learner-member.ts';
import { isRequestOf, requestId } from '../../learner/membership/request-id.ts';
import type { SourceAccess } from '../../learner/membership/source-access.ts';
import { SourceLink } from '../../learner/node/source-link.ts';
import { CatchUp } from '../../server/status/progress/catch-up.ts';
import { LagClock } from '../../server/status/progress/lag.ts';
import { SourceVoters } from '../../storage/data-dir/source-voters.ts';
import type { Storage } from '../../storage/data-dir/storage.ts';
import type { SegmentedLog } from '../../storage/log/segmented-log.ts';
import { PeerHttp } from '../../transport/peer-http.ts';
import type { LeaderRecord } from '../core/types.ts';
import { withLearnerMark } from '../member-lists/learner-mark.ts';
import { promotedElsewhere } from '../member-lists/promotion-mark.ts';
import {
  requireDistinctIdSuffixes,
  requireMajority,
  type StandbyCluster,
  serversOf,
} from '../member-lists/standby-cluster.ts';
import { clusterVersionRequest } from '../member-lists/versions.ts';
import { FAST_POLL_MS, type StandbyMembers } from '../observe/standby-members.ts';
import type { ClientPortsOptions } from '../peer/client-ports.ts';
import type { StandbyConnection } from '../peer/standby-connection.ts';
import { notDialed, type StandbyLink } from '../peer/standby-link.ts';
import type { HashChecker } from '../readiness/hash-checker.ts';
import { Readiness } from '../readiness/readiness.ts';
import { readRecord, readRecordSummary, writeRecord } from '../records/leader-record.ts';
import { endReasonOf, type UndoRecord } from '../records/undo-record.ts';
import { Forwarder } from '../requests/forwarder.ts';
import { WriteHold } from '../requests/write-hold.ts';
import type { ReseedingGuard } from '../seeding/reseeding-guard.ts';
import type { Seeder } from '../seeding/seeder.ts';
import { measureRoundTrips, SiteLocator } from '../seeding/site-locator.ts';
import type { SnapshotSender } from '../seeding/snapshot-sender.ts';
import type { WatchReset } from '../seeding/watch-reset.ts';
import { findErasedPromotion } from '../virtual-members/removed-ids.ts';
import type { CommitGate } from './commit-gate.ts';
import { compareHashes } from './compare-hashes.ts';
import { DirectWrites, isClientWrite } from './direct-writes.ts';
import { guardReseeding, type LeadForLogin } from './guard-reseeding.ts';
import { IndexLeveler } from './index-leveler.ts';
import { MemberChanges } from './member-changes.ts';
import { ReplicaMonitor } from './monitor.ts';
import { createSeedingParts } from './seeding-parts.ts';
import { StandbyNode, type StandbyNodeOptions } from './standby-node.ts';
import { nodeMembers, trackMembers } from './track-members.ts';
import { VersionChecker } from './version-checker.ts';

/** Interval between version checks. Members of either cluster may be upgraded at any time. */
const VERSION_CHECK_MS = 5_000;
const WRITE_SCAN_MS = 1_000;
/**
 * The source counts as lost after this many of its election timeouts without a message. An election
 * takes one or two.
 */
const LOST_ELECTION_TIMEOUTS = 5;

export interface ReplicaSessionOptions {
  readonly source: SourceAccess;
  /** The TLS identity for the standby, which usually has a different CA than the source. */
  readonly standbyTls: TlsSource;
  readonly storage: Storage;
  readonly learner: LearnerMembership;
  /** The standby's membership at the start. */
  readonly cluster: StandbyCluster;
  /** It may be started already. The session stops it. */
  readonly connection: StandbyConnection;
  readonly gate: CommitGate;
  readonly leadForLogin: LeadForLogin;
  /** True to run without a connection to the source, from the local log alone. */
  readonly isOffline: boolean;
  /** Runs before the session connects to the source. It must call `leadWithoutSource`. */
  readonly beforeSource: ((session: ReplicaSession) => Promise<void>) | undefined;
  /** Additional rules for the leader's elections. */
  readonly election: Pick<StandbyNodeOptions, 'claim' | 'holdsTakeover' | 'confirmYield'>;
  /** Called after each write of the leader's record, before it takes effect. */
  readonly onRecord?: (() => Promise<void>) | undefined;
  /** Returns what is recorded about rehearsals and undos. */
  readonly undo?: () => UndoRecord | undefined;
  /** Aborted to stop the session. */
  readonly signal: AbortSignal;
}

/**
 * Replicates the source to the standby, as one of its virtual members. It wires together three parts:
 * `link`, the learner that receives the source's log; `standby`, the transport of the virtual
 * members; and `node`, the raft leader that passes entries from one to the other.
 */
export class ReplicaSession {
  readonly options: ReplicaSessionOptions;
  readonly link: SourceLink;
  readonly sourceVoters: SourceVoters;
  readonly standby: StandbyLink;
  readonly node: StandbyNode;
  readonly hashes: HashChecker;
  readonly seeder: Seeder;
  readonly sender: SnapshotSender;
  readonly watchReset: WatchReset;
  readonly directWrites: DirectWrites;
  readonly monitor: ReplicaMonitor;
  readonly members: StandbyMembers;
  readonly changes: MemberChanges;
  readonly readiness: Readiness;
  readonly hold: WriteHold;
  readonly forwarder: Forwarder;
  readonly leveler: IndexLeveler;
  readonly #context: RunContext;
  readonly #lag = new LagClock();
  readonly #catchUp: CatchUp;
  readonly #end = new AbortController();
  /** Aborted when the session is stopped, or ends by itself. */
  readonly #signal: AbortSignal;
  readonly #sourceLeft = new AbortController();
  readonly #disconnection = new AbortController();
  readonly #removed = new AbortController();
  /** The HTTP client for the standby's peer ports. */
  readonly #http: PeerHttp;
  readonly #versions: VersionChecker;
  readonly #sites = new SiteLocator(side =>
    side === 'source'
      ? measureRoundTrips(this.options.source.http, this.link.members)
      : measureRoundTrips(this.#http, this.cluster.real),
  );
  /** True until `leadWithoutSource` has ended. */
  #isAwaitingSource: boolean;
  /** When it ended. The source's silence counts from then. */
  #sourceDueMs = Number.NEGATIVE_INFINITY;
  #nextCluster: StandbyCluster | undefined;
  #recordWrite: Promise<void> | undefined;
  /** If this session ends a rehearsal: the learner at its start. */
  readonly #backlogLearner: bigint | undefined;
  readonly #firstCommit: number;
  /** The last entry of that rehearsal's backlog; 0 without one, and once the standby has it. */
  #backlogEnd: number;
  /** The standby's position when the source's voters were last recorded. */
  #votersIndex: number;
  /** The error that ended the session; undefined after a normal stop. */
  #failure: SyncerError | undefined;

  private constructor(
    context: RunContext,
    options: ReplicaSessionOptions,
    record: LeaderRecord | undefined,
    loggedLearner: bigint | undefined,
  ) {
    const { config, logger, errors } = context;
    const { source, storage, learner, cluster, gate, isOffline, beforeSource } = options;
    const { log, snapshots } = storage;
    const client = required(source.client, "the source's client");
    const signal = AbortSignal.any([options.signal, this.#end.signal]);
    this.options = options;
    this.#context = context;
    this.#signal = signal;
    this.#isAwaitingSource = beforeSource !== undefined;
    if (isOffline) this.#disconnection.abort();

    this.#catchUp = new CatchUp(logger, () => undefined);
    const undo = options.undo?.();
    const endsRehearsal = endReasonOf(undo).kind === 'rehearsal';
    this.#backlogLearner = (endsRehearsal && undo?.promotion?.learner) || undefined;
    this.link = this.#createSourceLink();
    this.#firstCommit = this.link.node.commit;
    this.#backlogEnd = endsRehearsal ? this.#firstCommit : 0;
    this.#votersIndex = this.#firstCommit;
    this.sourceVoters = new SourceVoters(context.config.dataDir, logger);
    this.hold = new WriteHold({
      virtualMembers: cluster.virtual,
      confirmed: () => options.undo?.()?.confirmedMarks,
      forwardsWrites: config.forwardWrites,
      rejected: config.dataDir.standbyRejected,
      share: () => gate.shareFiles(),
      report: error => errors.report(toSyncerError(error)),
    });
    this.forwarder = new Forwarder({
      hold: this.hold,
      link: this.link,
      http: source.http,
      forwardsWrites: config.forwardWrites,
      hasSource: () => !(this.hasEndedReplication || this.#sourceLeft.signal.aborted),
      report: error => errors.report(error),
    });
    this.directWrites = new DirectWrites(log, () => this.forwarders, isClientWrite(context.config));

    this.#http = new PeerHttp(options.standbyTls, () => context.config.standbyPeers);
    this.standby = options.connection.link;
    this.hashes = compareHashes(context, this, { http: this.#http, signal, fail: this.#fail });
    this.members = this.#createMembers();
    this.#versions = this.#createVersionChecker();

    const majority = required(this.link.majority, "the source's client");
    const { seeder, sender, watchReset, standbyPolicy } = createSeedingParts(context, {
      majority,
      sizes: source.sizes,
      snapshots,
      cluster,
      http: this.#http,
      sites: this.#sites,
      members: async index =>
        withLearnerMark(
          await this.changes.listForSnapshot(index),
          learner.clusterId,
          this.#supplier,
        ),
      clusterVersion: () => this.#versions.clusterVersion,
      serverVersion: () => this.standby.versions.serverVersion,
      clientPorts: () => this.clientPorts,
      seenRevision: () => options.undo?.()?.seenRevision,
      plan: () => this.node.leader.skip,
      signal,
    });
    this.seeder = seeder;
    this.sender = sender;
    this.watchReset = watchReset;

    const guard = guardReseeding(context, this, { loggedLearner, policy: standbyPolicy, signal });
    this.node = this.#createNode(record, seeder, guard);
    const { node, link, forwarder, hashes } = this;
    this.leveler = new IndexLeveler(context, {
      node,
      forwarder,
      log,
      learner: learner.memberId,
      signal,
    });
    this.readiness = new Readiness(context, {
      requestProblems: nowMs => [...forwarder.problems, ...this.leveler.problems(nowMs)],
      source: {
        clusterId: learner.clusterId,
        client,
        majority,
        http: source.http,
        peerTls: source.peerTls,
      },
      standby: { clusterId: cluster.clusterId, ...this.clientPorts },
      node,
      hashes,
      gate,
      signal,
    });
    this.changes = new MemberChanges(context, {
      node,
      members: this.members,
      http: this.#http,
      sourceId: learner.clusterId,
      sourceMembers: () => link.members,
      signal,
    });
    this.monitor = new ReplicaMonitor(context, { log, link, node, seeder, sender, signal });
  }

  /**
   * Loads the leader's stored raft state and creates a session. Throws STANDBY_MEMBERS if the
   * standby's membership is unusable.
   */
  static async open(context: RunContext, options: ReplicaSessionOptions): Promise<ReplicaSession> {
    const { config } = context;
    const { learner, cluster } = options;
    const scope = { source: learner.clusterId, standby: cluster.clusterId };
    const record = await readRecord(config.dataDir.standby, scope);
    // During a promotion, some virtual members may have been removed already.
    if (record?.ended === undefined) requireMajority(cluster);
    if (config.forwardWrites)
      requireDistinctIdSuffixes(
        cluster,
        learner.others.filter(member => !isVirtual(member)),
      );
    // Without a log, the record only names the learner of the last campaign.
    const logged = record?.places && (await readRecordSummary(config.dataDir.standby));
    return new ReplicaSession(context, options, record, logged?.learner || undefined);
  }

  /**
   * The standby's new membership, if a change ended this session. The caller starts a new session
   * with it.
   */
  get nextCluster(): StandbyCluster | undefined {
    return this.#nextCluster;
  }

  get learner(): LearnerMembership {
    return this.options.learner;
  }

  /** The current membership, which changes as members are added and removed. */
  get cluster(): StandbyCluster {
    return this.members.cluster;
  }

  get log(): SegmentedLog {
    return this.options.storage.log;
  }

  /**
   * True once the standby has what the source had committed when the session started, for as long
   * as entries keep arriving.
   */
  get isCaughtUp(): boolean {
    this.#catchUp.confirmed(this.node.leader.confirmed);
    return this.#catchUp.isDone;
  }

  get isSourceLost(): boolean {
    if (this.#isAwaitingSource) return false;
    const timeoutMs = this.#context.config.sourceElectionTimeout * 1_000;
    const waitingMs = Math.min(this.link.waitingMs, performance.now() - this.#sourceDueMs);
    return waitingMs > LOST_ELECTION_TIMEOUTS * timeoutMs;
  }

  get forwardsWrites(): boolean {
    return this.#context.config.forwardWrites;
  }

  get hasEndedReplication(): boolean {
    return this.node.leader.hasEndedReplication;
  }

  /** The members whose client writes are forwarded to the source. */
  get forwarders(): readonly bigint[] {
    return this.forwardsWrites ? this.members.serverIds : [];
  }

  get clientPorts(): ClientPortsOptions {
    return { members: this.cluster.real, http: this.#http, peerTls: this.options.standbyTls };
  }

  /** Aborted when the session ends, with an error unless it was stopped. */
  get ended(): AbortSignal {
    return this.#end.signal;
  }

  /** Aborted when the standby has removed the last virtual member after the end of replication. */
  get removed(): AbortSignal {
    return this.#removed.signal;
  }

  /** True if the learner has given up on the source, and so cannot propose anything there. */
  get isDisconnected(): boolean {
    return this.#disconnection.signal.aborted;
  }

  get lagSeconds(): number {
    this.#lag.confirmed(this.node.leader.confirmed);
    return this.#lag.lagMs(performance.now()) / 1_000;
  }

  /** A standby that is being promoted is ahead too, and must end the session as such. */
  highestRevision(): Promise<number> {
    return this.hashes.highestRevision().finally(() => this.members.refresh());
  }

  /**
   * Replicates until the signal is aborted or a member's URL changes. Rejects with any fatal error.
   */
  async run(onConnected: () => void): Promise<void> {
    const { logger } = this.#context;
    const { signal, isOffline, beforeSource } = this.options;
    let hashChecks: Promise<void> | undefined;
    const versionTimer = setInterval(() => this.#versions.check(), VERSION_CHECK_MS);
    const membershipTimer = startTicking(() => this.#pollMembership(), FAST_POLL_MS);
    const scanTimer = startTicking(() => void this.#scanForWrites(), WRITE_SCAN_MS);
    try {
      const what = "read the standby's etcd version";
      await retry(() => this.standby.start(), { logger, signal, what });
      this.#attach();
      await beforeSource?.(this);
      // The source may be lost, and connecting would then take forever.
      if (this.node.hasUndoBase) this.node.start();
      if (!isOffline) await this.#connectToSource();
      this.#versions.check();
      this.#advanceCommit();
      if (!signal.aborted && this.#failure === undefined) this.node.start();
      hashChecks = this.hashes.run();
      void this.readiness.run();
      void this.leveler.run();
      onConnected();
      await untilAborted(this.#signal);
    } finally {
      clearInterval(versionTimer);
      membershipTimer.stop();
      scanTimer.stop();
      this.#end.abort();
      this.node.stop();
      await hashChecks;
      // The next role reads or replaces the record. A failed write has had no effect.
      await Promise.allSettled([this.#recordWrite]);
      await this.sourceVoters.idle();
      await this.standby.stop();
      if (!isOffline && !this.#sourceLeft.signal.aborted) await this.link.stop();
      this.#http.close();
    }
    if (this.#failure !== undefined) throw this.#failure;
  }

  /** Leads the standby before it has a source. Rejects if the session ends before `until`. */
  async leadWithoutSource(until: AbortSignal): Promise<void> {
    this.#advanceCommit();
    this.node.start();
    await untilAborted(AbortSignal.any([until, this.#signal]));
    if (this.#failure !== undefined) throw this.#failure;
    this.options.signal.throwIfAborted();
    this.#isAwaitingSource = false;
    this.#sourceDueMs = performance.now();
  }

  /** Treats the source's log as committed up to `index`, although the source has not said so. */
  async assumeCommitted(index: number): Promise<void> {
    const { gate } = this.options;
    gate.offer(index);
    await gate.shareFiles();
    this.node.committed(index);
  }

  /** Stops receiving from the source, or waiting for it, so that the local log stays as it is. */
  async disconnect(): Promise<void> {
    this.#disconnection.abort();
    if (this.options.isOffline) return;
    await this.link.transport.stop();
    await this.link.node.stop();
  }

  /** Stops the learner for good, and frees its port. */
  async leaveSource(): Promise<void> {
    this.#sourceLeft.abort();
    await this.link.stop();
  }

  async #connectToSource(): Promise<void> {
    const disconnected = this.#disconnection.signal;
    try {
      await this.link.start(AbortSignal.any([this.options.signal, disconnected]));
      this.monitor.start();
    } catch (error) {
      if (error !== disconnected.reason) throw error;
    }
  }

  #attach(): void {
    const { connection, gate, cluster } = this.options;
    connection.attach({
      forwardLeaseRequest: (path, body) => this.forwarder.leaseRequest(path, body),
      promoteLearner: id => this.changes.promote(id),
      onMessage: message => this.node.received(message),
      onConnected: member => this.node.connected(member),
      onDisconnected: member => this.node.disconnected(member),
      onRemoved: () => this.#onRemoved(),
      onNotDialed: () => this.#context.errors.report(notDialed(cluster)),
    });
    gate.attach({
      onAcknowledged: () => this.#advanceCommit(),
      confirmed: () => this.node.leader.confirmed,
      caughtUp: () => {
        const { msSinceCaughtUp: agoMs, rate } = this.link.leaderCommit;
        return agoMs === undefined ? undefined : { agoMs, rate };
      },
    });
  }

  /** @param loaded the record that the session started with */
  async #writeRecord(next: LeaderRecord, loaded: LeaderRecord | undefined): Promise<void> {
    const { learner, cluster, gate, onRecord } = this.options;
    this.leveler.recorded(next);
    const scope = {
      source: learner.clusterId,
      standby: cluster.clusterId,
      learner: learner.memberId,
      leader: cluster.virtual[0].id,
      members: this.link.members.map(({ id }) => id),
    };
    this.#recordWrite = writeRecord(this.#context.config.dataDir.standby, scope, next);
    await this.#recordWrite;
    const hasJustEnded = next.ended !== undefined && loaded?.ended === undefined;
    if (this.node.leader.isLeading || hasJustEnded) gate.includeRecord();
    // Replication may end beyond the source's last known commit index.
    gate.offer(next.ended ?? 0);
    await Promise.all([gate.shareFiles(), onRecord?.()]);
  }

  /**
   * Passes the leader only entries that are both committed and on the local disk. If the members
   * had entries that a crash then removed from the local log, they would not vote for etcd-syncer.
   * It could then not lead a failover, which has to skip the revisions of lost writes. For the
   * same reason, the entries must have passed the gate.
   */
  #advanceCommit(): void {
    const index = Math.min(this.link.node.commit, this.log.durableIndex);
    const { gate } = this.options;
    gate.offer(index);
    this.leveler.committed(Math.min(index, gate.acknowledged));
  }

  /** A rehearsal's backlog counts as its first learner's, so that a reseeding notices its removal. */
  get #supplier(): bigint {
    const hasOnlyBacklog = this.node.leader.confirmed <= this.#firstCommit;
    return (hasOnlyBacklog ? this.#backlogLearner : undefined) ?? this.learner.memberId;
  }

  /** Without a base, the standby cannot get the backlog, and a snapshot would wait for it forever. */
  get #holdsBacklog(): boolean {
    const { node } = this;
    const lacksBase = !node.hasUndoBase && (node.leader.needsBaseSnapshot || node.lacksSnapshot);
    return node.leader.confirmed < this.#backlogEnd && !lacksBase;
  }

  #pollMembership(): void {
    // The confirmed index returns to 0 during a later reseeding.
    if (this.node.leader.confirmed >= this.#backlogEnd) this.#backlogEnd = 0;
    if (this.hasEndedReplication || this.#isAwaitingSource) return;
    void this.members.poll();
    const { memberId } = this.learner;
    if (!this.isDisconnected && this.#supplier === memberId)
      void this.changes.markLearner(memberId);
    if (this.standby.usesFallbackPath) void this.changes.advertiseAllPaths();
    this.#recordSourceVoters();
  }

  /** Only a new entry at the standby shows that the present voters continue its history. */
  #recordSourceVoters(): void {
    const { confirmed } = this.node.leader;
    if (confirmed <= this.#votersIndex || confirmed < this.options.storage.log.base.index) return;
    this.#votersIndex = confirmed;
    this.sourceVoters.record(votersAmong(this.link.members));
  }

  async #scanForWrites(): Promise<void> {
    try {
      await this.directWrites.scan();
    } catch (error) {
      // The log was trimmed or replaced during the scan. The next scan covers what remains.
      this.#context.logger.debug({ reason: errorText(error) }, 'could not scan for direct writes');
    }
  }

  #onRemoved(): void {
    if (this.hasEndedReplication) this.#removed.abort();
    // Another process has given the cluster back to its own members.
    else if (this.#isAwaitingSource) this.node.refuseClaim();
    else
      this.#fail(
        new SyncerError('STANDBY_REMOVED', "the standby has removed etcd-syncer's virtual members"),
      );
  }

  readonly #fail = (error: SyncerError): void => {
    // The standby has been promoted. Failures are expected now, above all the removal of the
    // learner.
    if (this.#removed.signal.aborted) return;
    this.#failure ??= error;
    this.#end.abort(error);
  };

  #createSourceLink(): SourceLink {
    const { learner, source, storage } = this.options;
    return new SourceLink(this.#context, {
      holdsBacklog: () => this.#holdsBacklog,
      membership: learner,
      source,
      storage,
      signal: AbortSignal.any([this.#signal, this.#sourceLeft.signal]),
      isIgnored: isVirtual,
      isSourceLocal: () => this.#sites.isLocal('source'),
      snapshotOut: undefined,
      onCommitted: commit => {
        this.#lag.committed(commit, performance.now());
        this.#advanceCommit();
      },
      onDurable: () => this.#advanceCommit(),
      onLeaderCommit: () => {
        const { index, isMissing } = this.link.leaderCommit;
        this.#lag.committed(index, performance.now());
        this.#catchUp.sourceCommitted(index, isMissing);
        this.directWrites.startAfter(index);
      },
      checkpoint: undefined,
      onSnapshot: () => undefined,
      onV2Keys: () => undefined,
      onAppend: entries => this.forwarder.appended(entries),
      onLogFull: () => this.monitor.appendDropped(),
      onFailed: error => {
        // A promotion that has ended replication needs no snapshot, and must not be interrupted.
        if (!(error.code === 'SNAPSHOT_STALLED' && this.hasEndedReplication)) this.#fail(error);
      },
    });
  }

  #createMembers(): StandbyMembers {
    return trackMembers(this.#context, this, {
      http: this.#http,
      cluster: this.options.cluster,
      source: this.learner.clusterId,
      hasSource: () => !(this.isDisconnected || this.#isAwaitingSource),
      onReplaced: next => {
        if (!this.#end.signal.aborted) this.#nextCluster = next;
        const text =
          "the standby's members have changed, and etcd-syncer is reconnecting: try again";
        this.#end.abort(new SyncerError('STANDBY_UNREACHABLE', text));
      },
      onPromoting: () => this.#fail(promotedElsewhere()),
    });
  }

  #createVersionChecker(): VersionChecker {
    const isConnected = (id: bigint): boolean => this.standby.links.get(id)?.isConnected === true;
    return new VersionChecker({
      source: () => this.link.versions,
      standby: this.standby.versions,
      // The URL of a member that has never connected may be mistyped, and lead to another etcd.
      members: () => serversOf(this.cluster).filter(each => each.name || isConnected(each.id)),
      raiseClusterVersion: version =>
        this.node.add(clusterVersionRequest(version, requestId(this.cluster.virtual[0].id))),
      report: error => this.#context.errors.report(error),
      onFailed: this.#fail,
    });
  }

  #createNode(
    record: LeaderRecord | undefined,
    seeder: Seeder,
    guard: ReseedingGuard,
  ): StandbyNode {
    const { config, logger, errors } = this.#context;
    const { cluster, storage, election } = this.options;
    const [{ id }] = cluster.virtual;
    return new StandbyNode({
      id,
      ...nodeMembers(() => this.cluster),
      changeMembers: data => void this.changes.propose(data),
      isChangingMembers: () => this.changes.isBusy,
      record,
      ...election,
      checkCandidate: member => this.members.refresh(member),
      write: next => this.#writeRecord(next, record),
      forward: config.forwardWrites ? data => this.forwarder.write(data) : undefined,
      hold: this.hold,
      requestId: () => requestId(id),
      onEntry: entry => this.readiness.samples.sampler.add(entry),
      onCompaction: (index, revision) => {
        this.hashes.compacted(index, revision);
        this.readiness.samples.sampler.forgetKeys();
      },
      log: storage.log,
      maxLogBytes: config.logMaxSize,
      source: this.link,
      transports: this.standby.links,
      seeder,
      guard,
      watchReset: this.watchReset,
      guardsOf: () => ({
        checksNested: this.#versions.standbyChecksNested,
        isAwaited: request => this.forwarders.some(member => isRequestOf(request, member)),
      }),
      isSourceLost: () => this.isSourceLost,
      highestRevision: () => this.highestRevision(),
      versionOf: member => this.standby.versions.versionOf(member),
      savedRevision: config.dataDir.standbySaved,
      isUndoing: () => this.options.undo?.()?.pending !== undefined,
      findErasedPromotion: () =>
        findErasedPromotion(this.options.undo?.()?.promotion, this.clientPorts, logger),
      logger,
      note: error => void errors.record(error),
      report: error => errors.report(error),
      onFailed: this.#fail,
      signal: this.#signal,
    });
  }
}
