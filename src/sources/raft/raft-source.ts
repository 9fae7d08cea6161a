import type { TotalName } from '../../base/metrics.ts';
import type { Position } from '../../base/model/position.ts';
import type {
  Backlog,
  End,
  GivenUp,
  SourceContext,
  SourceSections,
  SourceStand,
  SourceStatus,
  SourceStream,
} from '../../mirror/source/source.ts';
import { hasV2Keys, V2Keys } from '../../mirror/source/v2-keys.ts';
import type { Checkpoint } from '../../mirror/writer/types.ts';
import { LogSpace } from '../../storage/data-dir/log-space.ts';
import type { Storage } from '../../storage/data-dir/storage.ts';
import { RaftSteps } from './entries/raft-entries.ts';
import { ReferenceMember } from './entries/reference-member.ts';
import { Settler } from './entries/settler.ts';
import type { FeedPositions } from './ha/feed-frames.ts';
import { LogFeed } from './ha/log-feed.ts';
import { countWrites } from './late-writes.ts';
import { giveUpSeat, type HeardSource } from './retire-learner.ts';
import { SourceLink, type SourceLinkOptions } from './source-link.ts';

/*
 * Room `seat`: an etcd cluster that is followed as a learner, from taking the seat to giving it up. Read this file, then
 * source-link.ts. Only folders called `raft` and the composition import it.
 */

/** A seat that was taken, and what is open for it. */
export interface OpenSeat
  extends Pick<
    SourceLinkOptions,
    | 'config'
    | 'logger'
    | 'metrics'
    | 'errors'
    | 'seat'
    | 'source'
    | 'storage'
    | 'snapshotOut'
    | 'onPromoted'
  > {
  readonly environment: NodeJS.ProcessEnv;
  /** With --ha: true when this many silent milliseconds mean that we are cut off from the source. */
  readonly isDeaf?: (silentMs: number | undefined) => boolean;
  /** Ensures that the source also knows this former seat of ours. Errors: SOURCE_HISTORY_DIVERGED. */
  readonly expectSeat: (former: bigint) => Promise<void>;
}

/**
 * An etcd cluster that is followed as a raft learner: the first kind of source. Read SourceLink for how entries come,
 * RaftSteps for what becomes of them. With --ha the replicas that stand by follow the log from here.
 */
export class RaftSource implements SourceStream, HeardSource {
  readonly kind = 'raft';
  readonly steps: RaftSteps;
  readonly backlog: Backlog;
  /** The feed of the log that standbys follow. */
  readonly feed: LogFeed;
  readonly v2Keys: V2Keys;
  readonly #options: OpenSeat;
  readonly #context: SourceContext;
  readonly #storage: Storage;
  readonly #link: SourceLink;
  readonly #space: LogSpace;

  constructor(options: OpenSeat, context: SourceContext) {
    const { config, logger, errors, storage, source } = options;
    const { log, state, settled } = storage;
    this.#options = options;
    this.#context = context;
    this.#storage = storage;
    this.backlog = log;
    this.v2Keys = new V2Keys(error => errors.report(error));
    this.#link = new SourceLink({
      ...options,
      ...context,
      onCommitted: commit => {
        context.onCommitted(commit);
        this.feed.notify();
      },
      onLeaderCommit: context.onStand,
      onSnapshot: context.onPicture,
      onV2Keys: () => this.v2Keys.found(),
      onLogFull: () => this.#space.full(),
    });
    this.feed = new LogFeed({
      log,
      state,
      dataDir: config.dataDir,
      logger,
      positions: () => this.#feedPositions(),
    });
    this.#space = new LogSpace({
      log,
      state,
      maxBytes: config.logMaxSize,
      unneededUpTo: () => this.feed.unneededUpTo,
      errors,
      onFailed: context.onFailed,
    });
    this.steps = new RaftSteps({
      log,
      state,
      profile: () => this.#link.profileAt(state.resolved.index + 1),
      settler: new Settler({
        reference: source.reference && new ReferenceMember(source.reference),
        settled,
        logger,
      }),
    });
  }

  get clusterId(): bigint {
    return this.#options.seat.clusterId;
  }

  get seat(): bigint {
    return this.#options.seat.memberId;
  }

  get received(): number {
    return this.#link.node.received;
  }

  get committed(): number {
    return this.#link.node.commit;
  }

  get stand(): SourceStand {
    return this.#link.leaderCommit;
  }

  get silentMs(): number | undefined {
    return this.#link.silentMs;
  }

  get isPictureComing(): boolean {
    return this.#link.transport.isReceivingSnapshot;
  }

  get pictureBytes(): number {
    return this.#link.transport.snapshotBytes;
  }

  get receivedBytes(): number {
    return this.#link.transport.stats.receivedBytes;
  }

  get status(): SourceStatus {
    const { learner, transport, waitingMs } = this.#link;
    return {
      cluster_id: this.clusterId.toString(16),
      member_id: this.seat.toString(16),
      leader: learner.leader.toString(16),
      term: learner.term,
      silent_seconds: Math.round(waitingMs) / 1_000,
      peers: transport.peers().map(peer => ({ ...peer, id: peer.id.toString(16) })),
    };
  }

  get sections(): SourceSections {
    const { publisher } = this.#link;
    return {
      ...(publisher === undefined ? {} : { publish: publisher.status }),
      ...(this.v2Keys.areThere ? { v2_keys: { writes: this.v2Keys.writes } } : {}),
    };
  }

  get totals(): readonly (readonly [TotalName, number])[] {
    const { node, transport } = this.#link;
    const { stats } = transport;
    return [
      ['etcd_syncer_log_dropped_appends_total', node.droppedAppends],
      ['etcd_syncer_peer_received_bytes_total', stats.receivedBytes],
      ['etcd_syncer_peer_received_messages_total', stats.receivedMessages],
      ['etcd_syncer_peer_sent_messages_total', stats.sentMessages],
      ['etcd_syncer_peer_dropped_messages_total', stats.droppedMessages],
      ['etcd_syncer_peer_lost_streams_total', stats.lostStreams],
      ['etcd_syncer_peer_refused_requests_total', stats.refusedRequests],
    ];
  }

  /** The seat, once the log has come past the entry that added it: before that it may be another source's. */
  get provenSeat(): bigint | undefined {
    return this.#storage.state.membership.members.has(this.seat) ? this.seat : undefined;
  }

  async start(signal: AbortSignal): Promise<void> {
    const { logger, seat } = this.#options;
    const ids = { member_id: seat.memberId.toString(16), cluster_id: seat.clusterId.toString(16) };
    logger.info(ids, 'took the seat');
    await this.#link.start(signal);
    void this.#askForV2Keys();
  }

  async stop(): Promise<void> {
    await this.#link.stop();
    await this.feed.finish();
  }

  holds({ index, term }: Position): boolean {
    return this.#storage.log.termAt(index) === term;
  }

  async meet({ index, seat }: Checkpoint): Promise<void> {
    if (seat !== undefined) await this.#options.expectSeat(seat);
    // Not waited for: the source may be dead.
    void this.#link.expectHistory(index);
  }

  /** Errors: LOG_WRITE. */
  async confirmed(): Promise<void> {
    this.feed.notify();
    await this.#space.trim();
  }

  leftOut(): void {
    this.v2Keys.passedOver();
  }

  async barrier(timeoutMs: number, signal: AbortSignal): Promise<number | undefined> {
    return await this.#link.readIndex(timeoutMs, signal);
  }

  async giveUp(end: End, signal: AbortSignal): Promise<GivenUp> {
    const { clusterId, seat: memberId } = this;
    return await giveUpSeat({ ...this.#options, clusterId, memberId, heard: this, end, signal });
  }

  async leave(timeoutMs: number, signal: AbortSignal): Promise<boolean> {
    return await this.#link.leave(timeoutMs, signal);
  }

  async writesAfter(index: number): Promise<number | undefined> {
    return await countWrites(this.#storage.log, index);
  }

  /** Asks for v2 keys written before our log begins. If the source doesn't answer, only its log and snapshots reveal any. */
  async #askForV2Keys(): Promise<void> {
    const { config, logger } = this.#options;
    const areThere = await hasV2Keys(config, logger, this.#context.signal).catch(() => undefined);
    if (areThere === true) this.v2Keys.found();
  }

  #feedPositions(): FeedPositions {
    const { state, settled } = this.#storage;
    const { learner, versions, versionEras, voters, leaderCommit } = this.#link;
    return {
      commit: this.committed,
      confirmed: state.confirmed.index,
      checkpoint: state.checkpointIndex,
      term: learner.term,
      versions,
      eras: versionEras,
      voters,
      isDeaf: this.#options.isDeaf?.(this.silentMs) === true,
      levelSeconds: leaderCommit.levelSeconds,
      held: this.#context.held(),
      settled: settled.entries,
    };
  }
}
