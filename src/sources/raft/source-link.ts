import { firstReading } from '../../apply/readings.ts';
import type { SourceProfile } from '../../apply/types.ts';
import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import type { RunContext } from '../../config/context.ts';
import { AskedStand } from '../../mirror/source/polled-progress.ts';
import type { Checkpoint } from '../../mirror/writer/types.ts';
import { Learner } from '../../raft/learner.ts';
import { identityOf } from '../../storage/data-dir/identity.ts';
import type { VersionEra } from '../../storage/data-dir/known-versions.ts';
import type { LastHeard } from '../../storage/data-dir/last-heard.ts';
import { historyLost } from '../../storage/data-dir/one-history.ts';
import type { Storage } from '../../storage/data-dir/storage.ts';
import { dialedMembers } from '../../transport/dialed-members.ts';
import { Transport } from '../../transport/transport.ts';
import { hashPasswords } from './hash-passwords.ts';
import { findSeat, peersOf, type Seat } from './learner-member.ts';
import { seatLost } from './learner-removal.ts';
import { SeatWatch } from './learner-watch.ts';
import { askMember } from './member-answers.ts';
import { Membership } from './membership.ts';
import { Publisher } from './publisher.ts';
import { RaftEvents } from './raft-events.ts';
import { RaftNode } from './raft-node.ts';
import { ReadIndex } from './read-index.ts';
import { SnapshotGuard, snapshotRefused } from './snapshot-guard.ts';
import { SnapshotIntake } from './snapshot-intake.ts';
import type { SourceAccess } from './source-access.ts';
import { SourceVersions } from './source-versions.ts';

const ASK_MS = 60_000;
/** How long the source may take to elect a leader with our vote, and to remove us. */
const REMOVAL_MS = 15_000;

export interface SourceLinkOptions {
  readonly seat: Seat;
  readonly source: SourceAccess;
  readonly storage: Storage;
  /** Where a snapshot that the leader sends is kept as a backup. */
  readonly snapshotOut: string | undefined;
  /** Ends questions to the source. */
  readonly signal: AbortSignal;
  /** True when all that was committed before we started is at the destination. */
  readonly isCaughtUp: () => boolean;
  readonly onCommitted: (commit: number) => void;
  /** See RaftNodeEvents. */
  readonly onDurable?: () => void;
  /** The leader has said how far it has committed: see `leaderCommit`. */
  readonly onLeaderCommit: () => void;
  /** The destination's checkpoint; undefined until it is claimed. */
  readonly checkpoint: () => Checkpoint | undefined;
  /** A snapshot waits to be loaded. */
  readonly onSnapshot: () => void;
  /** A snapshot has keys of the v2 API. */
  readonly onV2Keys: () => void;
  /** An append was dropped, since the log has no room. */
  readonly onLogFull: () => void;
  /** Somebody has made a voter of our seat, which removes itself. */
  readonly onPromoted?: (() => void) | undefined;
  /** Nothing more will come on this seat. */
  readonly onFailed: (error: SyncerError) => void;
}

/**
 * Our seat in the source: the learner and its log, the streams of the members, who they are and which versions they run.
 * Committed entries end up in the log, from which everything downstream reads them.
 */
export class SourceLink {
  readonly learner: Learner;
  readonly node: RaftNode;
  readonly transport: Transport;
  readonly leaderCommit: AskedStand;
  /** undefined without --publish-name. */
  readonly publisher: Publisher | undefined;
  readonly #context: RunContext;
  readonly #options: SourceLinkOptions;
  readonly #membership: Membership;
  readonly #versions: SourceVersions;
  readonly #watch: SeatWatch;
  readonly #readIndex: ReadIndex;
  readonly #events: RaftEvents;
  readonly #intake: SnapshotIntake;
  readonly #guard: SnapshotGuard;
  readonly #level: LastHeard;
  /** True when the leader has no way to send us the snapshot that we need. */
  #isCutOff = false;
  #keepingPeers: Promise<void> = Promise.resolve();
  readonly #startedMs = performance.now();
  #lastHeardMs: number | undefined;
  /** When part of an append came last. */
  #arrivedMs = Number.NEGATIVE_INFINITY;
  #publishing: Promise<void> | undefined;

  constructor(context: RunContext, options: SourceLinkOptions) {
    const { config, logger, errors } = context;
    const { seat, storage, signal, onFailed } = options;
    const { log } = storage;
    this.#context = context;
    this.#options = options;
    // Entries that the destination has confirmed are committed, even if the log's commit index had not reached the disk.
    const commit = Math.max(log.hardState.commit, storage.state.confirmed.index);
    this.learner = new Learner({
      id: seat.memberId,
      terms: log.terms,
      hardState: { ...log.hardState, commit },
      electionTimeoutMs: config.sourceElectionTimeout * 1_000,
    });
    this.#membership = new Membership(
      seat,
      ({ index }) => firstReading(this.profileAt(index).readings).semantics,
      () => storage.state.membership.removed,
    );
    this.#versions = new SourceVersions(context, {
      voters: () => this.voters,
      // Entries that came before the answer may already have been applied.
      sourceIndex: async () => {
        const index = await this.awaitReadIndex();
        return index === undefined ? undefined : Math.max(index, this.node.commit);
      },
      onRefused: onFailed,
      onDoubt: error => {
        logger.warn({ code: error.code }, errors.note(error).message);
      },
    });
    this.transport = this.#buildTransport();
    this.node = new RaftNode({
      learner: this.learner,
      log,
      send: messages => this.transport.send(messages),
      maxLogBytes: config.logMaxSize,
      isVoter: () => this.#watch.isPromoted,
      now: () => performance.now(),
      hashPasswords,
      checkpoint: options.checkpoint,
      events: {
        onCommit: options.onCommitted,
        onDurable: options.onDurable,
        onConfChange: entry => this.#watch.committed(entry),
        onEvent: event => this.#events.handle(event),
        onLogFull: options.onLogFull,
        onFailed: error => onFailed(toSyncerError(error)),
      },
    });
    this.#watch = new SeatWatch({
      memberId: seat.memberId,
      learner: this.learner,
      membership: this.#membership,
      propose: message => this.node.propose(message),
      report: error => {
        errors.report(error);
        options.onPromoted?.();
      },
      onEnd: onFailed,
      onPeers: () => this.#talkToMembers(),
    });
    this.#readIndex = new ReadIndex(
      this.learner,
      message => this.node.propose(message),
      () => this.isLeaderHeard,
    );
    this.#level = config.dataDir.sourceLevel;
    this.leaderCommit = new AskedStand({
      ask: (timeoutMs, until) => this.readIndex(timeoutMs, until),
      commit: () => this.node.commit,
      onAnswer: () => this.#leaderAnswered(),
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
    this.#intake = new SnapshotIntake({
      pending: storage.snapshots,
      node: this.node,
      readIndex: this.#readIndex,
      signal,
      logger,
      keepAs: options.snapshotOut,
      onPending: members => {
        this.#membership.replace(members);
        this.#talkToMembers();
        options.onSnapshot();
      },
      onV2Keys: options.onV2Keys,
      onFailed,
    });
    this.#guard = new SnapshotGuard({
      sizes: options.source.sizes,
      members: () => this.#membership.others,
      committed: () => Math.max(this.node.commit, this.leaderCommit.index),
      received: () => this.node.received,
      untilReceived: (index, timeoutMs, until) => this.node.untilReceived(index, timeoutMs, until),
      arrivedMs: () => this.#arrivedMs,
      askCommitted: timeoutMs => this.readIndex(timeoutMs, signal),
      signal,
      sinceLevelMs: () => this.leaderCommit.sinceLevelMs,
      report: error => errors.report(error),
    });
    this.publisher = config.publishName ? this.#buildPublisher() : undefined;
  }

  /** Milliseconds since anything was heard of the source; undefined = nothing yet. */
  get silentMs(): number | undefined {
    return this.#lastHeardMs === undefined ? undefined : performance.now() - this.#lastHeardMs;
  }

  /**
   * Milliseconds since anything was heard, or since the seat was taken; 0 when nothing is waited for any more. Streams of members
   * that do not lead bring nothing.
   */
  get waitingMs(): number {
    if (this.#options.signal.aborted) return 0;
    return performance.now() - (this.#lastHeardMs ?? this.#startedMs);
  }

  /** All other members of the source. */
  get members(): readonly Member[] {
    return this.#membership.others;
  }

  /** The same members, with --source-peers ahead of their advertised URLs. */
  get dialedMembers(): readonly Member[] {
    return this.#dialed(this.members);
  }

  /** True while the leader is heard within the source's election timeout. */
  get isLeaderHeard(): boolean {
    const timeoutMs = this.#context.config.sourceElectionTimeout * 1_000;
    return (this.silentMs ?? Number.POSITIVE_INFINITY) < timeoutMs;
  }

  /** How many members vote at the moment. */
  get voters(): number {
    return this.#membership.voters;
  }

  /** The versions that the members run; empty before the first has answered. */
  get versions(): readonly string[] {
    return this.#versions.known;
  }

  /** The versions that the members ran before. */
  get versionEras(): readonly VersionEra[] {
    return this.#versions.eras;
  }

  /** The profile by which the members have applied the entry at `index`. */
  profileAt(index: number): SourceProfile {
    const { clusterVersion } = this.#options.storage.state.membership;
    return this.#versions.profileAt(index, clusterVersion);
  }

  /** Takes part from now on. Errors: those of Transport.start and RaftNode.start. */
  async start(signal: AbortSignal): Promise<void> {
    const { seat } = this.#options;
    await this.#versions.recall();
    await this.node.start();
    await this.transport.start(this.#dialed(seat.others), signal);
    this.#talkToMembers();
    if (seat.isVoter) this.#watch.promoted();
    this.#publishing = this.publisher?.run(this.#options.signal);
    void this.leaderCommit.run();
    void this.#endWithSeat();
  }

  /** An index that was committed when this was called; undefined when the source told none in time. */
  async readIndex(timeoutMs: number, signal: AbortSignal): Promise<number | undefined> {
    return await this.#readIndex.ask(timeoutMs, signal);
  }

  /** An index as readIndex gives it, however long that takes; undefined when we end before. */
  async awaitReadIndex(): Promise<number | undefined> {
    const { signal } = this.#options;
    while (!signal.aborted) {
      const index = await this.readIndex(ASK_MS, signal);
      if (index !== undefined) return index;
    }
    return undefined;
  }

  /** Ends us when the source turns out not to have committed entry `index`, which the destination has. */
  async expectHistory(index: number): Promise<void> {
    const { signal, onFailed } = this.#options;
    const ask = (): Promise<number | undefined> => this.awaitReadIndex();
    const lost = await historyLost(index, ask, signal).catch(() => undefined);
    if (lost !== undefined) onFailed(lost);
  }

  /** Asks the source to remove the seat, without its client API; false when it was not seen to do so in time. */
  async leave(timeoutMs: number, signal: AbortSignal): Promise<boolean> {
    return await this.#watch.leave(timeoutMs, signal);
  }

  /** Stops everything; call after the signal of the options is aborted. */
  async stop(): Promise<void> {
    // Whatever made us stop, a promoted seat must leave first: the source counts on a voter until it is removed.
    if (this.#watch.isPromoted) await this.leave(REMOVAL_MS, new AbortController().signal);
    await this.transport.stop();
    await this.#publishing;
    await this.#versions.idle();
    await this.#keepingPeers;
    await this.node.stop();
    // These two stop last: until here, raft may still send them an event for which they set a timer.
    this.#watch.stop();
    this.#events.stop();
  }

  #leaderAnswered(): void {
    const { errors } = this.#context;
    const { seat, onLeaderCommit } = this.#options;
    const { sinceLevelMs, isMissing } = this.leaderCommit;
    if (sinceLevelMs !== undefined) this.#level.note(sinceLevelMs, this.leaderCommit.rate);
    const wasCutOff = this.#isCutOff;
    this.#isCutOff = isMissing && !this.transport.isServing;
    if (this.#isCutOff && wasCutOff) errors.note(notDialed(seat));
    else if (this.#isCutOff) errors.report(notDialed(seat));
    onLeaderCommit();
  }

  async #endWithSeat(): Promise<void> {
    const { config, logger } = this.#context;
    const { seat, source, signal, onFailed } = this.#options;
    const { sourcePeers, name } = config;
    const { memberId, clusterId, peerUrls: advertiseUrls } = seat;
    const asked = { http: source.http, source: source.client, sourcePeers, clusterId };
    const lost = await seatLost({
      memberId,
      find: () => findSeat({ ...asked, advertiseUrls, name, join: false, signal, logger }),
      silentMs: () => this.silentMs,
      signal,
    });
    if (lost !== undefined) onFailed(lost);
  }

  #talkToMembers(): void {
    const { others } = this.#membership;
    this.transport.setPeers(this.#dialed(others));
    this.#keepingPeers = this.#keepingPeers.then(() => this.#keepPeers(others));
  }

  #dialed(others: readonly Member[]): readonly Member[] {
    return dialedMembers(others, this.#context.config.sourcePeers);
  }

  /** Stores the members' URLs for the next start, when they may have no leader to list them because they lack our vote. */
  async #keepPeers(others: readonly Member[]): Promise<void> {
    const { config, logger } = this.#context;
    const { seat } = this.#options;
    try {
      await config.dataDir.identity.write(identityOf({ ...seat, others }));
    } catch (error) {
      logger.warn({ reason: errorText(error) }, 'could not keep where the members are');
    }
  }

  #buildTransport(): Transport {
    const { config, logger, errors } = this.#context;
    const { seat, source, storage } = this.#options;
    const heard = config.dataDir.sourceHeard;
    return new Transport({
      identity: seat,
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
      onRetry: error => errors.note(error),
      findPeers: () => peersOf({ source: source.client, sourcePeers: config.sourcePeers }),
      events: {
        onMessage: message => {
          this.#lastHeardMs = performance.now();
          heard.note();
          this.node.receive(message);
        },
        onArriving: () => {
          this.#arrivedMs = performance.now();
          this.learner.arriving(this.#arrivedMs);
        },
        onAppendsLost: from => this.learner.appendsLost(from),
        onSnapshot: (message, file) => this.#intake.take(message, file),
        onSnapshotComing: transfer => void this.#guard.watch(transfer),
        onSnapshotTaken: () => this.#guard.taken(),
        onSnapshotRefused: (error, waitMs) => {
          this.node.ignoreLeader(waitMs);
          if (error !== undefined) errors.report(snapshotRefused(error, waitMs));
        },
        onRemoved: by => this.#watch.removedBy(by),
        onStolen: () =>
          errors.report(new SyncerError('SEAT_STOLEN', 'our streams are replaced again and again')),
        onStranger: error => void errors.note(error),
        onNotDialed: () => errors.report(notDialed(seat)),
        onVersions: versions => this.#versions.learned([...versions.values()]),
        onMembers: members => this.#watch.listed(members),
      },
    });
  }

  #buildPublisher(): Publisher {
    const { config, logger, errors } = this.#context;
    const { seat, source, storage, isCaughtUp } = this.#options;
    return new Publisher({
      memberId: seat.memberId,
      name: config.name,
      logger,
      isReady: () => isCaughtUp() && !this.#watch.isPromoted && this.learner.leader !== 0n,
      commit: () => this.node.commit,
      resolved: () => storage.state.resolved.index,
      membership: () => storage.state.membership,
      others: () => this.#membership.others,
      ask: member => askMember(source.http, seat.clusterId, member),
      propose: data => this.node.propose(this.learner.proposals.propose(data)),
      report: error => errors.report(error),
      now: () => performance.now(),
    });
  }
}

function notDialed({ peerUrls }: Seat): SyncerError {
  const text = `no member of the source reaches us at ${peerUrls.join(', ')}, the peer URL of our seat`;
  return new SyncerError('PEER_NOT_DIALED', text);
}
