import type { Position } from '../../base/model/position.ts';
import type { RunContext } from '../../config/context.ts';
import type { Entry } from '../../etcd/wire/types.ts';
import type {
  End,
  GivenUp,
  IncomingSnapshot,
  SourceConsumer,
  SourceContact,
  SourceStand,
  SourceStats,
  SourceStream,
  Steps,
  StreamIdentity,
} from '../../mirror/source/stream.ts';
import { hasV2Keys, V2Keys } from '../../mirror/source/v2-keys.ts';
import type { Checkpoint } from '../../mirror/writer/types.ts';
import type { SourceSections } from '../../server/status/source-status.ts';
import { LogSpace } from '../../storage/data-dir/log-space.ts';
import type { Storage } from '../../storage/data-dir/storage.ts';
import { RaftSteps } from './entries/raft-entries.ts';
import { ReferenceMember } from './entries/reference-member.ts';
import { Settler } from './entries/settler.ts';
import type { FeedPositions } from './ha/feed-frames.ts';
import { LogFeed } from './ha/log-feed.ts';
import { countWrites } from './late-writes.ts';
import { learnerStats } from './learner-stats.ts';
import { giveUpSeat, type HeardSource } from './retire-learner.ts';
import { SourceLink, type SourceLinkOptions } from './source-link.ts';

/** The learner's membership, together with the storage and clients opened for it. */
export interface OpenSeat
  extends Pick<SourceLinkOptions, 'seat' | 'source' | 'storage' | 'snapshotOut' | 'onPromoted'> {
  /**
   * With --ha, returns true if this long without contact means that the instance has lost the
   * source.
   */
  readonly isDeaf?: (silentMs: number | undefined) => boolean;
  /**
   * Verifies that the source also knows this former learner. Throws SOURCE_HISTORY_DIVERGED if it
   * does not.
   */
  readonly expectSeat: (former: bigint) => Promise<void>;
}

/**
 * Follows an etcd cluster as a raft learner. `SourceLink` receives the entries and `RaftEntries`
 * works out their effects. With --ha, passive instances follow the log through `feed`.
 */
export class RaftSource implements SourceStream {
  readonly steps: Steps;
  /** Streams the log to passive instances. */
  readonly feed: LogFeed;
  readonly v2Keys: V2Keys;
  readonly #options: OpenSeat;
  readonly #context: RunContext;
  readonly #consumer: SourceConsumer;
  readonly #storage: Storage;
  readonly #link: SourceLink;
  readonly #space: LogSpace;

  constructor(context: RunContext, options: OpenSeat, consumer: SourceConsumer) {
    const { config, logger, errors } = context;
    const { storage, source } = options;
    const { log, state, settled } = storage;
    this.#options = options;
    this.#context = context;
    this.#consumer = consumer;
    this.#storage = storage;
    this.v2Keys = new V2Keys(error => errors.report(error));
    this.#link = new SourceLink(context, {
      seat: options.seat,
      source,
      storage,
      snapshotOut: options.snapshotOut,
      onPromoted: options.onPromoted,
      signal: consumer.signal,
      isCaughtUp: consumer.isCaughtUp,
      checkpoint: consumer.checkpoint,
      onCommitted: commit => {
        consumer.onCommitted(commit);
        this.feed.notify();
      },
      onLeaderCommit: consumer.onStand,
      onSnapshot: consumer.onPicture,
      onV2Keys: () => this.v2Keys.found(),
      onLogFull: () => this.#space.full(),
      onFailed: consumer.onFailed,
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
      onFailed: consumer.onFailed,
    });
    const steps = new RaftSteps({
      log,
      state,
      profile: () => this.#link.profileAt(state.resolved.index + 1),
      settler: new Settler({
        reference: source.reference && new ReferenceMember(source.reference),
        settled,
        logger,
      }),
    });
    this.steps = {
      read: (from, to) => steps.read(from, to),
      decide: step => steps.decide(step as Entry),
      skipped: () => this.v2Keys.passedOver(),
    };
  }

  get identity(): StreamIdentity {
    const { clusterId, memberId } = this.#options.seat;
    // Until the entry that added the learner has been applied, the learner may belong to a
    // different history.
    const isMemberProven = this.#storage.state.membership.members.has(memberId);
    return { kind: 'raft', clusterId, memberId, isMemberProven };
  }

  get committed(): number {
    return this.#link.node.commit;
  }

  get progress(): SourceStand {
    return this.#link.leaderCommit;
  }

  get contact(): SourceContact {
    return { silentMs: this.#link.silentMs };
  }

  get incomingSnapshot(): IncomingSnapshot | undefined {
    const { isReceivingSnapshot, snapshotBytes } = this.#link.transport;
    return isReceivingSnapshot ? { bytes: snapshotBytes } : undefined;
  }

  stats(): SourceStats {
    const { publisher } = this.#link;
    const sections: SourceSections = {
      ...(publisher && { publish: publisher.status }),
      ...(this.v2Keys.areThere && { v2_keys: { writes: this.v2Keys.writes } }),
    };
    return {
      ...learnerStats(this.#link, this.#options.seat),
      backlog: this.#storage.log,
      isBacklogFull: this.#storage.log.sizeBytes >= this.#context.config.logMaxSize,
      sections,
    };
  }

  async start(signal: AbortSignal): Promise<void> {
    const { seat } = this.#options;
    const ids = { member_id: seat.memberId.toString(16), cluster_id: seat.clusterId.toString(16) };
    this.#context.logger.info(ids, 'joined the source as a learner');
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

  async verify({ index, seat }: Checkpoint): Promise<void> {
    this.#link.node.checkpointClaimed();
    if (seat !== undefined) await this.#options.expectSeat(seat);
    // Not awaited, because the source may be down.
    void this.#link.expectHistory(index);
  }

  async confirmed(): Promise<void> {
    this.feed.notify();
    await this.#space.trim();
  }

  async barrier(timeoutMs: number, signal: AbortSignal): Promise<number | undefined> {
    return await this.#link.readIndex(timeoutMs, signal);
  }

  async retire(end: End, signal: AbortSignal): Promise<GivenUp> {
    const { clusterId, memberId } = this.#options.seat;
    const link = this.#link;
    const heard: HeardSource = {
      get received() {
        return link.node.received;
      },
      untilReceived: (index, timeoutMs, until) => link.node.untilReceived(index, timeoutMs, until),
      barrier: (timeoutMs, until) => this.barrier(timeoutMs, until),
      writesAfter: index => this.writesAfter(index),
      leave: (timeoutMs, until) => link.leave(timeoutMs, until),
    };
    return await giveUpSeat(this.#context, { clusterId, memberId, heard, end, signal });
  }

  async writesAfter(index: number): Promise<number | undefined> {
    return await countWrites(this.#storage.log, index);
  }

  /**
   * Checks for v2 keys written before the local log starts. If the source does not answer, v2 keys
   * are only detected in its entries and snapshots.
   */
  async #askForV2Keys(): Promise<void> {
    const { config, logger } = this.#context;
    const areThere = await hasV2Keys(config, logger, this.#consumer.signal).catch(() => undefined);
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
      isDeaf: this.#options.isDeaf?.(this.#link.silentMs) === true,
      levelSeconds: leaderCommit.levelSeconds,
      held: this.#consumer.held(),
      settled: settled.entries,
    };
  }
}
