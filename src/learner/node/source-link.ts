import { defaultReading } from '../../apply/readings.ts';
import type { SourceProfile } from '../../apply/types.ts';
import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { probePaths } from '../../base/net/black-hole.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import { Majority, readableKeyOf } from '../../clusters/majority/majority.ts';
import type { RunContext } from '../../config/context.ts';
import { peerFilesOf } from '../../config/load.ts';
import { advertiseUrls } from '../../config/own-urls.ts';
import { isDamage, SenderDamaged } from '../../download/intact-snapshot.ts';
import { memberLabel } from '../../download/senders.ts';
import { transferPolicyOf } from '../../download/transfer-policy.ts';
import { type Entry, type Message, MessageType } from '../../etcd/wire/types.ts';
import { Learner } from '../../raft/learner.ts';
import { etcdProbe } from '../../server/status/probes/etcd-probes.ts';
import { PolledProgress } from '../../server/status/progress/polled-progress.ts';
import { detectLostHistory } from '../../storage/data-dir/divergence.ts';
import { identityOf } from '../../storage/data-dir/identity.ts';
import type { VersionEra } from '../../storage/data-dir/known-versions.ts';
import type { Storage } from '../../storage/data-dir/storage.ts';
import type { TimestampFile } from '../../storage/data-dir/timestamp-file.ts';
import { Transport } from '../../transport/transport.ts';
import { waitForLearnerLoss } from '../membership/learner-loss.ts';
import { findLearner, type LearnerMembership, peersOf } from '../membership/learner-member.ts';
import type { SourceAccess } from '../membership/source-access.ts';
import { inOrderOf } from '../membership/source-members.ts';
import { GzipShortcut } from './gzip-shortcut.ts';
import { hashPasswords } from './hash-passwords.ts';
import { LearnerWatch } from './learner-watch.ts';
import { PeerTracker } from './peer-tracker.ts';
import { RaftEvents } from './raft-events.ts';
import { RaftNode } from './raft-node.ts';
import { ReadIndex } from './read-index.ts';
import { SnapshotGuard, snapshotRefused } from './snapshot-guard.ts';
import { SnapshotIntake } from './snapshot-intake.ts';
import { SnapshotStallDetector, snapshotStalled } from './snapshot-stall.ts';
import { SourceVersions } from './source-versions.ts';

const READ_INDEX_TIMEOUT_MS = 60_000;
/** Time for the source to elect a leader with the promoted learner's vote, and then remove it. */
const REMOVAL_MS = 15_000;

export interface SourceLinkOptions {
  readonly membership: LearnerMembership;
  readonly source: SourceAccess;
  readonly storage: Storage;
  /** Path at which to save a snapshot from the leader as a backup file. */
  readonly snapshotOut: string | undefined;
  /** Cancels requests to the source. */
  readonly signal: AbortSignal;
  readonly onCommitted: (commit: number) => void;
  /**
   * Called when more entries have been fsynced. Setting it also removes the pause between fsyncs.
   */
  readonly onDurable?: () => void;
  /** Called with the entries of each append as it arrives. They may never be committed. */
  readonly onAppend?: (entries: readonly Entry[]) => void;
  /** Called when the leader reports its commit index; see `leaderCommit`. */
  readonly onLeaderCommit: () => void;
  /**
   * The destination's record of the last entry written to it; undefined until this process has read
   * it and recorded itself there as the writer. Replica mode has no such record.
   */
  readonly checkpoint: (() => Checkpoint | undefined) | undefined;
  /** True if the destination may lack entries up to `commit` because a rehearsal has held them back. */
  readonly holdsBacklog: (commit: number) => boolean;
  /** Selects members that are not servers, and so are neither dialed nor counted. */
  readonly isIgnored?: (member: Member) => boolean;
  /** True while the source is known to be at this site, so that its snapshots need no rate limit. */
  readonly isSourceLocal?: () => boolean;
  /** Called when a snapshot is ready to be loaded. */
  readonly onSnapshot: () => void;
  /** Called when a snapshot contains v2 keys. */
  readonly onV2Keys: () => void;
  /** Called when an append is dropped because the log is full. */
  readonly onLogFull: () => void;
  /** Called when the learner is promoted to voter. It then removes itself. */
  readonly onPromoted?: (() => void) | undefined;
  /** Called on a fatal error. This learner will receive no more entries. */
  readonly onFailed: (error: SyncerError) => void;
}

/**
 * The learner's connection to the source, in both mirror and replica mode. It wires together the
 * raft state machine, the local log and the peer transport, and tracks the source's members and
 * their versions. Committed entries end up in the log, where everything downstream reads them.
 *
 * "Promoted" in this file means that the learner was made a voter by mistake, and is unrelated to
 * promoting the destination. `options.membership` is the learner's own identity, whereas
 * `storage.state.membership` describes the whole source cluster.
 */
export class SourceLink {
  readonly learner: Learner;
  readonly node: RaftNode;
  readonly transport: Transport;
  readonly leaderCommit: PolledProgress;
  readonly shortcut: GzipShortcut;
  /** undefined without --source-endpoints. */
  readonly majority: Majority | undefined;
  readonly #context: RunContext;
  readonly #options: SourceLinkOptions;
  readonly #peers: PeerTracker;
  readonly #versions: SourceVersions;
  readonly #membershipWatch: LearnerWatch;
  readonly #readIndex: ReadIndex;
  readonly #events: RaftEvents;
  readonly #snapshotIntake: SnapshotIntake;
  /** Aborts a snapshot transfer that would fill the source's quota, and backs off repeated ones. */
  readonly #snapshotGuard: SnapshotGuard;
  readonly #snapshotStall = new SnapshotStallDetector();
  #isStallReported = false;
  readonly #lastCaughtUp: TimestampFile;
  /** True if the learner needs a snapshot, but the leader cannot connect to send it. */
  #isSnapshotBlocked = false;
  /** The latest member list, which has the client URLs that conf changes lack. */
  #listed: readonly Member[] = [];
  #savingPeers: Promise<void> = Promise.resolve();
  readonly #startedMs = performance.now();
  #lastMessageMs: number | undefined;
  /** The commit index in the last append. That of a heartbeat stops at what the learner has. */
  #announcedCommit = 0;
  /** When part of an append last arrived. */
  #arrivedMs = Number.NEGATIVE_INFINITY;
  /** The commit index at which a snapshot was last refused in order to keep the backlog. */
  #refusedSnapshotAt: number | undefined;

  constructor(context: RunContext, options: SourceLinkOptions) {
    const { config, logger, errors } = context;
    const { membership, storage, signal, onFailed } = options;
    const { log } = storage;
    this.#context = context;
    this.#options = options;
    // Entries confirmed by the destination are committed, even if the log's commit index never
    // reached the disk.
    const commit = Math.max(log.hardState.commit, storage.state.confirmed.index);
    this.learner = new Learner({
      id: membership.memberId,
      terms: log.terms,
      hardState: { ...log.hardState, commit },
      electionTimeoutMs: config.sourceElectionTimeout * 1_000,
    });
    this.#peers = new PeerTracker(
      membership,
      ({ index }) => defaultReading(this.profileAt(index).readings).semantics,
      () => storage.state.membership.removed,
      options.isIgnored,
    );
    this.#versions = new SourceVersions(context, {
      voters: () => this.voters,
      // When the members' versions change, this index separates the entries of the previous
      // versions from those of the new ones. Entries that arrive while the ReadIndex request is in
      // flight may already have been applied with the previous versions, so it must cover them too.
      sourceIndex: async () => {
        const index = await this.awaitReadIndex();
        return index === undefined ? undefined : Math.max(index, this.node.commit);
      },
      onUnsupported: onFailed,
      onWarning: error => {
        logger.warn({ code: error.code }, errors.record(error).message);
      },
    });
    this.transport = this.#buildTransport();
    this.node = new RaftNode({
      learner: this.learner,
      log,
      send: messages => {
        this.#snapshotStall.sent(messages);
        this.transport.send(messages);
      },
      maxLogBytes: config.logMaxSize,
      isVoter: () => this.#membershipWatch.isPromoted,
      now: () => performance.now(),
      hashPasswords,
      checkpoint: options.checkpoint,
      events: {
        onCommit: commit => {
          this.leaderCommit.noteArrival(commit);
          options.onCommitted(commit);
        },
        onDurable: options.onDurable,
        onConfChange: entry => this.#membershipWatch.handleConfChange(entry),
        onEvent: event => this.#events.handle(event),
        onLogFull: options.onLogFull,
        onFailed: error => onFailed(toSyncerError(error)),
      },
    });
    this.#membershipWatch = new LearnerWatch({
      memberId: membership.memberId,
      learner: this.learner,
      peers: this.#peers,
      propose: message => this.node.propose(message),
      report: error => {
        errors.report(error);
        options.onPromoted?.();
      },
      onEnd: onFailed,
      onPeers: () => this.#updatePeers(),
    });
    this.#readIndex = new ReadIndex(
      this.learner,
      message => this.node.propose(message),
      () => this.hasLeaderContact,
    );
    this.#lastCaughtUp = config.dataDir.lastCaughtUp;
    this.leaderCommit = new PolledProgress({
      ask: (timeoutMs, abortSignal) => this.readIndex(timeoutMs, abortSignal),
      commit: () => this.node.commit,
      onAnswer: () => this.#handleLeaderCommit(),
      onSilence: () => this.#storeCaughtUp(),
      onArrivals: () => this.#storeCaughtUp(),
      silentMs: () => this.silentMs,
      signal,
    });
    this.#events = new RaftEvents(context, {
      lastIndex: () => log.lastIndex,
      isDialed: () => this.transport.isDialed,
      onLeader: leader => this.transport.setLeader(leader),
      readIndex: this.#readIndex,
      signal,
      onFailed,
    });
    this.majority = this.#buildMajority();
    this.#snapshotIntake = new SnapshotIntake({
      majority: this.majority,
      pending: storage.snapshots,
      checkReplaceable: () => this.#protectBacklog(),
      learner: this.learner,
      node: this.node,
      readIndex: this.#readIndex,
      signal,
      logger,
      backupPath: options.snapshotOut,
      onPending: members => {
        this.#peers.replace(members);
        this.#updatePeers();
        options.onSnapshot();
      },
      onV2Keys: options.onV2Keys,
      onFailed,
    });
    this.#snapshotGuard = new SnapshotGuard({
      sizes: options.source.sizes,
      members: () => this.#peers.others,
      committed: () => Math.max(this.node.commit, this.leaderCommit.index),
      received: () => this.node.received,
      untilReceived: (index, timeoutMs, abortSignal) =>
        this.node.untilReceived(index, timeoutMs, abortSignal),
      arrivedMs: () => this.#arrivedMs,
      readCommitIndex: timeoutMs => this.readIndex(timeoutMs, signal),
      signal,
      msSinceCaughtUp: () => this.leaderCommit.msSinceCaughtUp,
      report: error => errors.report(error),
    });
    this.shortcut = new GzipShortcut({
      client: options.source.client,
      majority: this.majority,
      sizes: options.source.sizes,
      dir: storage.snapshots.dir,
      policy: transferPolicyOf(context, options.isSourceLocal),
      versions: () => this.versions,
      node: this.node,
      intake: this.#snapshotIntake,
      waitForBacklog: () => this.#snapshotGuard.waitForBacklog(),
      signal,
    });
  }

  /** Milliseconds since the last message from the source; undefined before the first. */
  get silentMs(): number | undefined {
    return this.#lastMessageMs === undefined ? undefined : performance.now() - this.#lastMessageMs;
  }

  /**
   * Milliseconds since the last message, or since the start if there has been none; 0 once
   * stopping. Streams from members other than the leader carry no messages.
   */
  get waitingMs(): number {
    if (this.#options.signal.aborted) return 0;
    return performance.now() - (this.#lastMessageMs ?? this.#startedMs);
  }

  /** All other members of the source. */
  get members(): readonly Member[] {
    return this.#peers.others;
  }

  /** True while nothing is received, because the leader's snapshot would replace a rehearsal's backlog. */
  get isRefusingSnapshot(): boolean {
    return this.#refusedSnapshotAt === this.node.commit;
  }

  /** True if a message has arrived within the source's election timeout. */
  get hasLeaderContact(): boolean {
    const timeoutMs = this.#context.config.sourceElectionTimeout * 1_000;
    return (this.silentMs ?? Number.POSITIVE_INFINITY) < timeoutMs;
  }

  /** The current number of voters. */
  get voters(): number {
    return this.#peers.voters;
  }

  /** The members' etcd versions; empty until the first member answers. */
  get versions(): readonly string[] {
    return this.#versions.known;
  }

  /** The members' previous versions. */
  get versionEras(): readonly VersionEra[] {
    return this.#versions.eras;
  }

  /**
   * Returns the facts, such as the members' etcd versions at the time, that determine what the
   * entry at `index` did.
   */
  profileAt(index: number): SourceProfile {
    const { clusterVersion } = this.#options.storage.state.membership;
    return this.#versions.profileAt(index, clusterVersion);
  }

  /** Starts participating in raft. */
  async start(signal: AbortSignal): Promise<void> {
    const { membership } = this.#options;
    await this.#versions.load();
    await this.node.start();
    await this.transport.start(this.members, signal);
    this.#updatePeers();
    if (membership.isVoter) this.#membershipWatch.handlePromoted();
    void this.leaderCommit.run();
    void this.#failOnLearnerLoss();
  }

  /** Reads the source's current commit index. Returns undefined on timeout. */
  async readIndex(timeoutMs: number, signal: AbortSignal): Promise<number | undefined> {
    return await this.#readIndex.request(timeoutMs, signal);
  }

  /** Like `readIndex`, but retries indefinitely. Returns undefined if the link stops first. */
  async awaitReadIndex(): Promise<number | undefined> {
    const { signal } = this.#options;
    while (!signal.aborted) {
      const index = await this.readIndex(READ_INDEX_TIMEOUT_MS, signal);
      if (index !== undefined) return index;
    }
    return undefined;
  }

  /**
   * Calls `onFailed` if the source turns out not to have committed entry `index`, which the
   * destination has.
   */
  async verifyHistory(index: number): Promise<void> {
    const { signal, onFailed } = this.#options;
    const ask = (): Promise<number | undefined> => this.awaitReadIndex();
    const lost = await detectLostHistory(index, ask, signal).catch(() => undefined);
    if (lost !== undefined) onFailed(lost);
  }

  /**
   * Proposes the learner's removal through raft rather than the client API. Returns false if the
   * removal was not observed in time.
   */
  async leave(timeoutMs: number, signal: AbortSignal): Promise<boolean> {
    return await this.#membershipWatch.leave(timeoutMs, signal);
  }

  /** Stops the link. Abort the signal in the options first. */
  async stop(): Promise<void> {
    // Whatever the reason for stopping, a promoted learner must leave first: it counts towards the
    // quorum until it is removed.
    if (this.#membershipWatch.isPromoted)
      await this.leave(REMOVAL_MS, new AbortController().signal);
    await this.transport.stop();
    this.majority?.[Symbol.dispose]();
    await this.shortcut.idle();
    await this.#versions.idle();
    await this.#savingPeers;
    await this.node.stop();
    // Stop these two last, because until now raft could still send them an event that starts a
    // timer.
    this.#membershipWatch.stop();
    this.#events.stop();
  }

  #storeCaughtUp(): void {
    const { msSinceCaughtUp, rateIfLost } = this.leaderCommit;
    if (msSinceCaughtUp !== undefined) this.#lastCaughtUp.record(msSinceCaughtUp, rateIfLost);
  }

  #handleLeaderCommit(): void {
    const { errors } = this.#context;
    const { membership, onLeaderCommit } = this.#options;
    const { isMissing } = this.leaderCommit;
    this.#storeCaughtUp();
    // `isMissing`: entries that the leader has committed are not arriving. `isServing`: a member has
    // an inbound connection to the peer port, so a snapshot could get through.
    const { isServing, isReceivingSnapshot } = this.transport;
    const wasBlocked = this.#isSnapshotBlocked;
    this.#isSnapshotBlocked = isMissing && !isServing && !this.#snapshotStall.isUnfinished;
    if (this.#isSnapshotBlocked && wasBlocked) errors.record(notDialed(membership));
    else if (this.#isSnapshotBlocked) errors.report(notDialed(membership));
    this.#snapshotStall.poll({ isMissing, isServing, isReceivingSnapshot }, performance.now());
    if (this.#snapshotStall.isStalled) void this.#handleStalledSnapshot();
    else this.#isStallReported = false;
    onLeaderCommit();
  }

  /** Only the learner's removal, or another leader, ends the transfer. Never rejects. */
  async #handleStalledSnapshot(): Promise<void> {
    const { config, logger, errors } = this.#context;
    const { signal, onFailed } = this.#options;
    // Behind an MTU black hole, a new learner's snapshot would stall too.
    const leader = this.transport.peers().filter(({ id }) => id === this.learner.leader);
    const probes = leader.map(({ url }) => etcdProbe({ url, files: peerFilesOf(config) }, logger));
    const { error: blackHole } = await probePaths(probes, signal);
    if (signal.aborted || !this.#snapshotStall.isStalled) return;
    const canReplace = config.join && config.sourceEndpoints.length > 0;
    const error = blackHole ?? snapshotStalled(canReplace);
    if (this.#isStallReported) errors.record(error);
    else errors.report(error);
    this.#isStallReported = true;
    if (canReplace && blackHole === undefined) onFailed(error);
  }

  async #failOnLearnerLoss(): Promise<void> {
    const { config, logger } = this.#context;
    const { membership, source, signal, onFailed } = this.#options;
    const { name } = config;
    const { memberId, clusterId, peerUrls } = membership;
    const sourceOptions = { http: source.http, source: source.client, clusterId };
    const lost = await waitForLearnerLoss({
      memberId,
      find: () =>
        findLearner({
          ...sourceOptions,
          sourcePeers: config.sourcePeers,
          advertiseUrls: peerUrls,
          name,
          join: false,
          signal,
          logger,
        }),
      silentMs: () => this.silentMs,
      signal,
    });
    if (lost === undefined) return;
    // A failover is the remedy for a restored source, and needs no learner.
    await this.#context.promotions?.idle();
    if (!signal.aborted) onFailed(lost);
  }

  #updatePeers(): void {
    const { others } = this.#peers;
    this.transport.setPeers(others);
    this.#savingPeers = this.#savingPeers.then(() => this.#savePeers(others));
  }

  /**
   * Stores the members' peer URLs for the next start. If the learner has been made a voter by then,
   * the source may have no leader without its vote, and so be unable to list its members.
   */
  async #savePeers(others: readonly Member[]): Promise<void> {
    const { config, logger } = this.#context;
    const { membership } = this.#options;
    try {
      await config.dataDir.identity.write(identityOf({ ...membership, others }));
    } catch (error) {
      logger.warn({ reason: errorText(error) }, "could not save the members' peer URLs");
    }
  }

  async #acceptSnapshot(message: Message, file: string): Promise<void> {
    try {
      await this.#snapshotIntake.accept(message, file);
    } catch (error) {
      // Anyone may post a snapshot, and a stranger's must not cause a download.
      if (isDamage(error) && message.from === this.learner.leader)
        return await this.#replaceDamaged(message, error);
      if (!(error instanceof SyncerError && error.code === 'STANDBY_SOURCE_DIVIDED')) throw error;
      this.#context.errors.report(error);
      await this.shortcut.replaceRefused(message, error);
    }
  }

  async #replaceDamaged(offer: Message, cause: SyncerError): Promise<void> {
    const { from } = offer;
    const leader = [...this.#listed, ...this.members].find(({ id }) => id === from);
    const damage = new SenderDamaged(from, memberLabel(from, leader?.name), cause);
    this.#context.errors.report(damage);
    const other = this.members.find(({ id, isLearner }) => id !== from && !isLearner);
    // etcdctl must reach the leader itself.
    const listsAll = this.#context.config.sourceEndpoints.length >= this.voters;
    const endpoints = (listsAll ? undefined : leader?.clientUrls[0]) ?? 'SOURCE';
    const advice = other
      ? `. Make another member the leader: \`etcdctl --endpoints=${endpoints} move-leader ${other.id.toString(16)}\``
      : '';
    const refusal = new SyncerError(cause.code, `${damage.message}${advice}`, {}, { cause });
    await this.shortcut.replaceRefused(offer, refusal, from);
  }

  /**
   * Throws if a snapshot could replace the last copy of a rehearsal's backlog. The source may have lost
   * those entries, and the gate can compare and save them only once they are at the destination.
   */
  #protectBacklog(): void {
    const { commit } = this.node;
    const isSafe = this.learner.isLogAtLeader || !this.#options.holdsBacklog(commit);
    this.#refusedSnapshotAt = isSafe ? undefined : commit;
    if (isSafe) return;
    throw new Error(
      'it would replace received writes that the standby does not have yet, and the leader has not shown that it still has them. It will be accepted once the standby has them. If a rehearsal is in progress, run `etcd-syncer rehearse --end`',
    );
  }

  #buildMajority(): Majority | undefined {
    const { config, logger } = this.#context;
    const { membership, source } = this.#options;
    const { client, reference } = source;
    const asListed = (member: Member): Member => ({
      ...member,
      ...this.#listed.find(({ id }) => id === member.id),
      isLearner: member.isLearner,
    });
    return (
      client &&
      new Majority({
        client,
        reference,
        clusterId: membership.clusterId,
        members: () => this.members.map(asListed),
        readableKey: readableKeyOf(config),
        logger,
      })
    );
  }

  #buildTransport(): Transport {
    const { config, logger, errors } = this.#context;
    const { membership, source, storage } = this.#options;
    const lastContact = config.dataDir.lastContact;
    return new Transport({
      // etcd sorts the URLs, but the configured order says which one is preferred.
      identity: { ...membership, peerUrls: inOrderOf(advertiseUrls(config), membership.peerUrls) },
      listenUrls: config.listenPeerUrls,
      snapshotDir: storage.snapshots.dir,
      http: source.http,
      tls: source.peerTls,
      allowedPeers: {
        commonNames: config.peerCertAllowedCn,
        hostnames: config.peerCertAllowedHostname,
      },
      logger,
      isCongested: () => this.node.isDiskBehind,
      onRetry: error => errors.record(error),
      findPeers: () => peersOf({ source: source.client, sourcePeers: config.sourcePeers }),
      events: {
        onMessage: message => {
          this.#lastMessageMs = performance.now();
          lastContact.record();
          if (message.type === MessageType.App) {
            this.#snapshotStall.markProgress();
            this.#options.onAppend?.(message.entries);
            this.#announcedCommit = message.commit;
          }
          const before = this.node.commit;
          if (!this.shortcut.holdsBack(message)) this.node.receive(message);
          // While committed entries are held up, a heartbeat must not tell the history that there are none.
          const isBehind =
            before < Math.max(this.#announcedCommit, this.leaderCommit.index) ||
            this.transport.isReceivingSnapshot;
          if (!isBehind || this.node.commit > before)
            this.#context.history?.noteContact(this.leaderCommit.msSinceCaughtUp);
        },
        onPartialAppend: () => {
          this.#arrivedMs = performance.now();
          this.#snapshotStall.markProgress();
          this.learner.markPartialAppend(this.#arrivedMs);
        },
        onAppendsLost: from => {
          if (from === this.learner.leader) this.#snapshotStall.restartWait();
          this.learner.appendsLost(from);
        },
        onSnapshot: (message, file) => {
          this.#snapshotStall.markProgress();
          return this.#acceptSnapshot(message, file);
        },
        onSnapshotStarted: transfer => {
          this.#snapshotStall.markTransferStarted();
          void this.majority?.voters.connect();
          void this.#snapshotGuard.watch(this.shortcut.attach(transfer));
        },
        onSnapshotAccepted: () => this.#snapshotGuard.waitForBacklog(),
        onSnapshotRefused: (error, waitMs) => {
          this.#snapshotStall.restartWait();
          this.node.ignoreLeader(waitMs);
          if (error !== undefined) errors.report(snapshotRefused(error, waitMs));
        },
        onRemoved: by => this.#membershipWatch.removedBy(by),
        onDuplicateId: () =>
          errors.report(
            new SyncerError(
              'SEAT_STOLEN',
              "the learner's streams keep being replaced; another process may be using its member ID",
            ),
          ),
        onUntrustedPeer: error => void errors.record(error),
        onNotDialed: () => errors.report(notDialed(membership)),
        onVersions: versions => this.#versions.update([...versions.values()]),
        onMembers: members => {
          this.#listed = members;
          this.#membershipWatch.handleMemberList(members);
        },
      },
    });
  }
}

function notDialed({ peerUrls }: LearnerMembership): SyncerError {
  const text = `no member of the primary can connect to the learner's peer URL ${peerUrls.join(', ')}`;
  return new SyncerError('PEER_NOT_DIALED', text);
}
