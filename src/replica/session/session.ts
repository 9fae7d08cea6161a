import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { untilAborted } from '../../base/util/pause.ts';
import { retry } from '../../base/util/retry.ts';
import type { RunContext } from '../../config/context.ts';
import { standbyAdvertiseUrls } from '../../config/own-urls.ts';
import { CatchUp } from '../../server/status/catch-up.ts';
import { LagClock } from '../../server/status/lag.ts';
import type { LearnerMembership } from '../../sources/raft/learner-member.ts';
import { isRequestOf, requestId } from '../../sources/raft/request-id.ts';
import { SourceLink } from '../../sources/raft/source-link.ts';
import type { SegmentedLog } from '../../storage/log/segmented-log.ts';
import { PeerHttp, peerHeaders } from '../../transport/peer-http.ts';
import { isOwn } from '../cluster/own-members.ts';
import {
  isVirtual,
  requireDistinctIdSuffixes,
  requireMajority,
  type StandbyCluster,
} from '../cluster/standby-cluster.ts';
import { clusterVersionRequest } from '../cluster/versions.ts';
import type { LeaderRecord } from '../core/types.ts';
import { FAST_POLL_MS, StandbyMembers } from '../membership/standby-members.ts';
import { notDialed, type StandbyHandlers, StandbyLink } from '../peer/standby-link.ts';
import { PromotableStandby } from '../promote/promotable-standby.ts';
import { HashChecker } from '../readiness/hash-checker.ts';
import { Readiness } from '../readiness/readiness.ts';
import { markStandbyDiverged } from '../records/end-markers.ts';
import { readRecord, writeRecord } from '../records/leader-record.ts';
import { Forwarder } from '../requests/forwarder.ts';
import { Seeder } from '../seeding/seeder.ts';
import { SnapshotSender } from '../seeding/snapshot-sender.ts';
import { WatchReset } from '../seeding/watch-reset.ts';
import { DirectWrites } from './direct-writes.ts';
import { IndexLeveler } from './index-leveler.ts';
import { ReplicaMonitor } from './monitor.ts';
import type { ActiveInstance, Handover, ReplicaSessionOptions } from './session-options.ts';
import { StandbyNode } from './standby-node.ts';
import { VersionChecker } from './version-checker.ts';

/** Interval between version checks. Members of either cluster may be upgraded at any time. */
const VERSION_CHECK_MS = 5_000;
const WRITE_SCAN_MS = 1_000;
/**
 * The source counts as lost after this many of its election timeouts without a message. An election
 * takes one or two.
 */
const LOST_ELECTION_TIMEOUTS = 5;

/**
 * Replicates the source to one fixed membership of the standby. It wires together three parts:
 * `link`, the learner that receives the source's log; `standby`, the transport of the virtual
 * members, which etcd-syncer impersonates in the standby's cluster; and `node`, the raft leader
 * that passes entries from one to the other.
 */
export class ReplicaSession {
  readonly link: SourceLink;
  readonly standby: StandbyLink;
  readonly node: StandbyNode;
  readonly hashes: HashChecker;
  readonly sender: SnapshotSender;
  readonly directWrites: DirectWrites;
  readonly promotable: PromotableStandby;
  readonly monitor: ReplicaMonitor;
  readonly members: StandbyMembers;
  readonly readiness: Readiness;
  readonly forwarder: Forwarder;
  readonly leveler: IndexLeveler;
  readonly #context: RunContext;
  readonly #options: ReplicaSessionOptions;
  readonly #lag = new LagClock();
  readonly #catchUp: CatchUp;
  readonly #end = new AbortController();
  /** Aborted when a switchover stops the learner, while the session continues. */
  readonly #sourceLeft = new AbortController();
  /** The session's handlers for the events of `standby`. */
  readonly #handlers: StandbyHandlers;
  /** Aborted when the standby has removed the last virtual member. */
  readonly #removed = new AbortController();
  /** The HTTP client for the standby's peer ports. */
  readonly #http: PeerHttp;
  readonly #versions: VersionChecker;
  /** When the claim ended, before which the source cannot be lost; Infinity during the claim. */
  #claimEndedMs: number;
  #nextCluster: StandbyCluster | undefined;
  /** The error that ended the session; undefined after a normal stop. */
  #failure: SyncerError | undefined;

  private constructor(
    context: RunContext,
    options: ReplicaSessionOptions,
    record: LeaderRecord | undefined,
  ) {
    const { config, logger, errors } = context;
    const { source, storage, learner, cluster, ha, signal } = options;
    const { client } = source;
    if (client === undefined)
      throw new SyncerError('INTERNAL', 'no client is configured for the source');
    this.#context = context;
    this.#options = options;
    this.#claimEndedMs = options.handover ? Number.POSITIVE_INFINITY : Number.NEGATIVE_INFINITY;
    const until = AbortSignal.any([signal, this.#end.signal]);
    const fail = (error: SyncerError): void => this.#fail(error);
    this.#catchUp = new CatchUp(logger, () => undefined);
    this.link = new SourceLink(context, {
      membership: learner,
      source,
      storage,
      signal: AbortSignal.any([until, this.#sourceLeft.signal]),
      isIgnored: isVirtual,
      snapshotOut: undefined,
      isCaughtUp: () => true,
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
      onLogFull: () => this.monitor.appendDropped(),
      onFailed: fail,
    });
    this.forwarder = new Forwarder({
      link: this.link,
      http: source.http,
      forwardsWrites: config.forwardWrites,
      hasSource: () => !(this.hasEndedReplication || this.#sourceLeft.signal.aborted),
      report: error => errors.report(error),
    });
    this.directWrites = new DirectWrites(storage.log, this.#forwarders);
    const http = new PeerHttp(options.standbyTls);
    this.#http = http;
    this.#handlers = {
      forwardLeaseRequest: (path, requestBody) => this.forwarder.leaseRequest(path, requestBody),
      events: {
        onMessage: message => this.node.received(message),
        onConnected: member => this.node.connected(member),
        onDisconnected: member => this.node.disconnected(member),
        onRemoved: () => this.#onRemoved(),
        onNotDialed: () => errors.report(notDialed(cluster)),
        onStranger: error => void errors.record(error),
      },
    };
    this.standby =
      options.handover?.fencer.link ??
      ha?.takeover?.link ??
      new StandbyLink({
        cluster,
        describeInstance: ha?.describeInstance,
        isLeaderElsewhere: config.ha && !isOwn(cluster.virtual[0], standbyAdvertiseUrls(config)),
        listenUrls: config.standbyListenPeerUrls,
        http,
        tls: options.standbyTls,
        allowed: {
          commonNames: config.peerCertAllowedCn,
          hostnames: config.peerCertAllowedHostname,
        },
        logger,
        ...this.#handlers,
      });
    this.hashes = new HashChecker({
      source: {
        clusterId: learner.clusterId,
        http: source.http,
        members: () => this.link.dialedMembers,
        leader: () => this.link.learner.leader,
      },
      standby: { clusterId: cluster.clusterId, http, members: () => cluster.real },
      isFollowing: member => this.node.leader.isFollowing(member),
      intervalSeconds: config.checkInterval,
      logger,
      report: error => errors.report(error),
      onDiverged: error => {
        if (!this.hasEndedReplication) void markStandbyDiverged(config.dataDir, error).then(fail);
      },
      signal: until,
    });
    this.members = new StandbyMembers(context, {
      http,
      cluster,
      source: learner.clusterId,
      isFollowing: member => this.node.leader.isFollowing(member),
      isConnected: member => this.standby.links.get(member)?.isConnected === true,
      inject: data => (this.hasEndedReplication ? undefined : this.node.add(data)),
    });
    const [{ id, peerUrls }, ...others] = cluster.virtual;
    this.#versions = new VersionChecker({
      source: () => this.link.versions,
      standby: this.standby.versions,
      members: cluster.real,
      raiseClusterVersion: version => this.node.add(clusterVersionRequest(version, requestId(id))),
      report: error => errors.report(error),
      onFailed: fail,
    });
    const identity = { clusterId: cluster.clusterId, memberId: id, peerUrls };
    const scope = {
      source: learner.clusterId,
      standby: cluster.clusterId,
      learner: learner.memberId,
      leader: id,
    };
    const { dir } = storage.snapshots;
    const headers = (): Record<string, string> => peerHeaders(identity, this.#version);
    const senderOptions = { dir, http, from: id, headers, signal: until };
    const sender = new SnapshotSender(senderOptions, 'for-standby');
    const clusterVersion = (): string => this.#versions.clusterVersion;
    this.sender = sender;
    const seeder = new Seeder({
      client,
      sizes: source.sizes,
      snapshots: storage.snapshots,
      sender,
      members: () => this.members.forSnapshot(),
      clusterVersion,
      logger,
      signal: until,
    });
    const file = config.dataDir.standbySnapshot;
    const clientPorts = { members: cluster.real, http, peerTls: options.standbyTls };
    const watchReset = new WatchReset(context, {
      clientPorts,
      file,
      dir,
      sender: new SnapshotSender(senderOptions, 'watch-reset'),
      clusterVersion,
    });
    this.node = new StandbyNode({
      id,
      others: others.map(other => other.id),
      members: cluster.real,
      record,
      claim: options.handover?.claim,
      holdsTakeover: () => ha?.takeover?.isHeld === true,
      confirmYield: ha && (() => this.promotable.hasMarked || ha.confirmYield()),
      write: async next => {
        this.leveler.recorded(next);
        const members = this.link.members.map(member => member.id);
        await writeRecord(config.dataDir.standby, { ...scope, members }, next);
        const hasJustEnded = next.ended !== undefined && record?.ended === undefined;
        if (this.node.leader.isLeading || hasJustEnded) ha?.feed.includeRecord();
        // A failover may end replication beyond the source's last known commit index.
        ha?.feed.offer(next.ended ?? 0);
        await Promise.all([ha?.feed.shareFiles(), options.handover?.onRecord()]);
      },
      forward: config.forwardWrites ? data => this.forwarder.write(data) : undefined,
      requestId: () => requestId(id),
      onCompaction: (index, revision) => this.hashes.compacted(index, revision),
      log: storage.log,
      maxLogBytes: config.logMaxSize,
      source: this.link,
      transports: this.standby.links,
      seeder,
      watchReset,
      guardsOf: () => ({
        checksNested: this.#versions.standbyChecksNested,
        isAwaited: request => this.#forwarders.some(member => isRequestOf(request, member)),
      }),
      isSourceLost: () => this.isSourceLost,
      highestRevision: () => this.hashes.highestRevision(),
      versionOf: member => this.standby.versions.versionOf(member),
      savedRevision: config.dataDir.standbySaved,
      logger,
      note: error => void errors.record(error),
      report: error => errors.report(error),
      onFailed: fail,
      signal: until,
    });
    this.leveler = new IndexLeveler(context, {
      node: this.node,
      forwarder: this.forwarder,
      log: storage.log,
      learner: learner.memberId,
      signal: until,
    });
    this.readiness = new Readiness(context, {
      requestProblems: nowMs => [...this.forwarder.problems, ...this.leveler.problems(nowMs)],
      source: { clusterId: learner.clusterId, client, http: source.http, peerTls: source.peerTls },
      standby: { clusterId: cluster.clusterId, ...clientPorts },
      node: this.node,
      hashes: this.hashes,
      feed: ha?.feed,
      signal: until,
    });
    this.monitor = new ReplicaMonitor(context, {
      log: storage.log,
      link: this.link,
      node: this.node,
      seeder,
      sender,
      signal: until,
    });
    this.promotable = new PromotableStandby(context, {
      source,
      learner,
      cluster,
      log: storage.log,
      isOffline: options.isOffline,
      link: this.link,
      node: this.node,
      hashes: this.hashes,
      readiness: this.readiness,
      directWrites: this.directWrites,
      watchReset,
      clientPorts,
      forwarders: this.#forwarders,
      ended: this.#end.signal,
      removed: this.#removed.signal,
      feed: ha?.feed,
    });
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
    return new ReplicaSession(context, options, record);
  }

  /**
   * The standby's new membership, if a change ended this session. The caller starts a new session
   * with it.
   */
  get nextCluster(): StandbyCluster | undefined {
    return this.#nextCluster;
  }

  get learner(): LearnerMembership {
    return this.#options.learner;
  }

  get cluster(): StandbyCluster {
    return this.#options.cluster;
  }

  get log(): SegmentedLog {
    return this.#options.storage.log;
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
    const timeoutMs = this.#context.config.sourceElectionTimeout * 1_000;
    const waitingMs = Math.min(this.link.waitingMs, performance.now() - this.#claimEndedMs);
    return waitingMs > LOST_ELECTION_TIMEOUTS * timeoutMs;
  }

  get forwardsWrites(): boolean {
    return this.#context.config.forwardWrites;
  }

  get hasEndedReplication(): boolean {
    return this.node.leader.hasEndedReplication;
  }

  /** The members whose client writes are forwarded to the source. */
  get #forwarders(): readonly bigint[] {
    return this.forwardsWrites ? this.cluster.real.map(({ id }) => id) : [];
  }

  get lagSeconds(): number {
    this.#lag.confirmed(this.node.leader.confirmed);
    return this.#lag.lagMs(performance.now()) / 1_000;
  }

  /**
   * Replicates until the signal is aborted or the membership changes. Rejects with any fatal error.
   */
  async run(onConnected: () => void): Promise<void> {
    const { logger } = this.#context;
    const { signal, isOffline, handover, ha } = this.#options;
    let hashChecks: Promise<void> | undefined;
    const versionTimer = setInterval(() => this.#versions.check(), VERSION_CHECK_MS);
    const membershipTimer = setInterval(() => void this.#pollMembership(), FAST_POLL_MS);
    const scanTimer = setInterval(() => void this.#scanForWrites(), WRITE_SCAN_MS);
    try {
      const what = "read the standby's etcd version";
      await retry(() => this.standby.start(), { logger, signal, what });
      if (ha !== undefined) this.#attach(ha);
      if (handover !== undefined) await this.#claim(handover);
      if (!isOffline) await this.#connectToSource();
      this.#versions.check();
      this.#advanceCommit();
      if (!signal.aborted && this.#failure === undefined) this.node.start();
      hashChecks = this.hashes.run();
      void this.readiness.run();
      void this.leveler.run();
      onConnected();
      await this.#untilStopped;
    } finally {
      clearInterval(versionTimer);
      clearInterval(membershipTimer);
      clearInterval(scanTimer);
      this.#end.abort();
      this.node.stop();
      await hashChecks;
      await this.standby.stop();
      if (!isOffline && !this.#sourceLeft.signal.aborted) await this.link.stop();
      this.#http.close();
    }
    if (this.#failure !== undefined) throw this.#failure;
  }

  /** Treats a fenced source's log as committed up to `index`: all its members have those entries. */
  async commitFenced(index: number): Promise<void> {
    const feed = this.#options.ha?.feed;
    feed?.offer(index);
    await feed?.shareFiles();
    this.node.committed(index);
  }

  /** Stops the learner for good, and frees its port. */
  async leaveSource(): Promise<void> {
    this.#sourceLeft.abort();
    await this.link.stop();
  }

  /** Waits for the source, unless a failover gives up on it meanwhile. */
  async #connectToSource(): Promise<void> {
    const { disconnected } = this.promotable;
    try {
      await this.link.start(AbortSignal.any([this.#options.signal, disconnected]));
      this.monitor.start();
    } catch (error) {
      if (error !== disconnected.reason) throw error;
    }
  }

  #attach({ takeover, feed }: ActiveInstance): void {
    takeover?.attach(this.#handlers);
    feed.onAcknowledged = () => this.#advanceCommit();
    feed.confirmed = () => this.node.leader.confirmed;
    feed.caughtUp = () => {
      const { msSinceCaughtUp: agoMs, rate } = this.link.leaderCommit;
      return agoMs === undefined ? undefined : { agoMs, rate };
    };
  }

  /** Leads the fenced cluster without a source, until the new source is being promoted. */
  async #claim({ fencer, sourceReady }: Handover): Promise<void> {
    fencer.attach(this.#handlers, this.#options.ha?.describeInstance);
    this.#advanceCommit();
    this.node.start();
    await Promise.race([sourceReady ?? this.#untilStopped, this.#untilStopped]);
    if (this.#failure !== undefined) throw this.#failure;
    this.#options.signal.throwIfAborted();
    this.#claimEndedMs = performance.now();
    this.node.leader.endClaim();
    this.link.learner.expectProbe();
    fencer.releaseProposals();
  }

  get #version(): string {
    return this.standby.versions.serverVersion ?? '3.5.0';
  }

  get #untilStopped(): Promise<void> {
    return untilAborted(AbortSignal.any([this.#options.signal, this.#end.signal]));
  }

  /**
   * Passes the leader only entries that are both committed and on the local disk. If the members
   * had entries that a crash then removed from the local log, they would not vote for etcd-syncer.
   * It could then not lead a failover, which has to skip the revisions of lost writes. For the
   * same reason, the entries must be on the passive instances' disks too.
   */
  #advanceCommit(): void {
    const index = Math.min(this.link.node.commit, this.log.durableIndex);
    const feed = this.#options.ha?.feed;
    feed?.offer(index);
    this.leveler.committed(Math.min(index, feed?.acknowledged ?? index));
  }

  async #pollMembership(): Promise<void> {
    if (this.hasEndedReplication || this.#claimEndedMs === Number.POSITIVE_INFINITY) return;
    const changed = await this.members.poll(this.node.isChangingMembers);
    if (changed === undefined || this.hasEndedReplication || this.#end.signal.aborted) return;
    this.#nextCluster = changed;
    this.#end.abort();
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
    // Another process has rolled the switchover back.
    else if (this.#claimEndedMs === Number.POSITIVE_INFINITY) this.node.refuseClaim();
    else
      this.#fail(
        new SyncerError('STANDBY_REMOVED', "the standby has removed etcd-syncer's virtual members"),
      );
  }

  #fail(error: SyncerError): void {
    // The standby has been promoted. Failures are expected now, above all the removal of the
    // learner.
    if (this.#removed.signal.aborted) return;
    this.#failure ??= error;
    this.#end.abort(error);
  }
}
