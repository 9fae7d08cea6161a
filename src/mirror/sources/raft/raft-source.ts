import type { Position } from '../../../base/model/position.ts';
import { required } from '../../../base/util/required.ts';
import { mayLackBacklog } from '../../../checkpoint/stage.ts';
import type { Checkpoint } from '../../../checkpoint/types.ts';
import type { Majority } from '../../../clusters/majority/majority.ts';
import { requestPermit } from '../../../clusters/overwrite/gate.ts';
import type { RunContext } from '../../../config/context.ts';
import { keyFilterOf } from '../../../config/key-filter.ts';
import type { SourceProgress, SourceStats } from '../../../status/source-stats.ts';
import type { SourceSections } from '../../../status/source-status.ts';
import { TransferProgress } from '../../../download/transfer-progress.ts';
import type { Entry } from '../../../etcd/wire/types.ts';
import type { FeedPositions } from '../../../learner/ha/feed-frames.ts';
import { countWrites, WRITES } from '../../../learner/node/late-writes.ts';
import { learnerStats } from '../../../learner/node/learner-stats.ts';
import { SourceLink, type SourceLinkOptions } from '../../../learner/node/source-link.ts';
import { hasV2Keys, V2Keys } from '../../../preflight/v2-keys.ts';
import { LogSpace } from '../../../storage/data-dir/log-space.ts';
import type { Storage } from '../../../storage/data-dir/storage.ts';
import type {
  IncomingSnapshot,
  RepairSource,
  ReplicationEnd,
  RetireResult,
  SourceConsumer,
  SourceContact,
  SourceEntries,
  SourceModel,
  SourceStream,
  StreamIdentity,
} from '../../source-api/stream.ts';
import { mayBeReplicated } from '../../source-api/write-scope.ts';
import { AmbiguityResolver } from './entries/ambiguity-resolver.ts';
import { stillHas } from './entries/deletions.ts';
import { RaftEntries } from './entries/raft-entries.ts';
import { ReferenceMember } from './entries/reference-member.ts';
import { LogFeed } from './ha/log-feed.ts';
import { ModelCheck } from './model/model-check.ts';
import { fetchRepairSnapshot, type RepairSupply } from './model/repair-snapshot.ts';
import { type LearnerConnection, retireLearner } from './retire-learner.ts';

/** The learner's membership, together with the storage and clients opened for it. */
export interface OpenLearner
  extends Pick<
    SourceLinkOptions,
    'membership' | 'source' | 'storage' | 'snapshotOut' | 'onPromoted'
  > {
  /** The checkpoint before the source was opened; undefined if there was none, or it could not be read. */
  readonly firstCheckpoint: Checkpoint | undefined;
  /**
   * With --ha, returns true if this long without contact means that the instance has lost the
   * source.
   */
  readonly hasLostSource?: (silentMs: number | undefined) => boolean;
  /**
   * Verifies that the source remembers the ID of an earlier learner, which a restored or rebuilt
   * cluster would not. Throws SOURCE_HISTORY_DIVERGED if it does not.
   */
  readonly checkFormerLearner: (formerId: bigint) => Promise<void>;
}

/**
 * Follows an etcd cluster as a raft learner, and presents it to the mirror pipeline as a
 * `SourceStream`, which documents the methods. `SourceLink` receives entries into the local log,
 * and `RaftEntries` re-executes them against the state. With --ha, passive instances follow the log
 * through `feed`.
 */
export class RaftSource implements SourceStream {
  readonly entries: SourceEntries;
  /** undefined without a client URL of the source. */
  readonly model: SourceModel | undefined;
  /** Streams the log to passive instances. */
  readonly feed: LogFeed;
  readonly v2Keys: V2Keys;
  readonly #options: OpenLearner;
  readonly #context: RunContext;
  readonly #consumer: SourceConsumer;
  readonly #storage: Storage;
  readonly #link: SourceLink;
  readonly #space: LogSpace;
  /** The download of a snapshot for a repair, while it lasts. */
  #repair: { readonly progress: TransferProgress; readonly done: Promise<unknown> } | undefined;

  constructor(context: RunContext, options: OpenLearner, consumer: SourceConsumer) {
    const { config, logger, errors } = context;
    const { storage, source } = options;
    const { log, state, settled } = storage;
    this.#options = options;
    this.#context = context;
    this.#consumer = consumer;
    this.#storage = storage;
    this.v2Keys = new V2Keys(error => errors.report(error));
    this.#link = new SourceLink(context, {
      membership: options.membership,
      source,
      storage,
      snapshotOut: options.snapshotOut,
      onPromoted: options.onPromoted,
      holdsBacklog: commit => this.#holdsBacklog(commit),
      signal: consumer.signal,
      checkpoint: consumer.checkpoint,
      onCommitted: commit => {
        consumer.onCommitted(commit);
        this.feed.notify();
      },
      onLeaderCommit: consumer.onSourceProgress,
      onSnapshot: consumer.onSnapshotReady,
      onV2Keys: () => this.v2Keys.recordFound(),
      onLogFull: () => this.#space.handleFull(),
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
    const client = source.reference ?? source.client;
    const { majority } = this.#link;
    const check =
      majority &&
      new ModelCheck({
        state,
        filter: keyFilterOf(config),
        voters: majority.voters,
        reference: source.reference,
        readIndex: (timeoutMs, signal) => this.barrier(timeoutMs, signal),
        logger,
        signal: consumer.signal,
      });
    const distrustAfter = (after: number): void =>
      this.#context.history?.noteMistake(log, { after, last: this.committed });
    this.model = check && {
      compare: async () => {
        const result = await check.compare();
        if (result.kind === 'differs') distrustAfter(check.verifiedIndex);
        return result;
      },
      findRepairSource: () => this.#findRepairSource(majority, check),
    };
    const raftEntries = new RaftEntries({
      onDecided: check && ((entry, applied) => check.sampler.add(entry, applied)),
      log,
      state,
      profile: () => this.#link.profileAt(state.resolved.index + 1),
      resolver: new AmbiguityResolver({
        reference: source.reference && new ReferenceMember(source.reference),
        onDoubt: index => distrustAfter(index - 1),
        stillHas: client && ((deleted, before) => stillHas(client, deleted, before)),
        settled,
        logger,
      }),
    });
    this.entries = {
      read: (from, to) => raftEntries.read(from, to),
      decide: entry => raftEntries.decide(entry as Entry),
      skipped: () => this.v2Keys.recordSkipped(),
      leaseEnds: () => raftEntries.leaseEnds(),
    };
  }

  get identity(): StreamIdentity {
    const { clusterId, memberId } = this.#options.membership;
    // The checkpoint stores the learner's ID as a marker of the source's history, but only once the
    // entry that added the learner has been applied. Until then, the replicated data may come from
    // before a restore, and so from a history that never had this learner.
    const isMemberProven = this.#storage.state.membership.members.has(memberId);
    return { kind: 'raft', clusterId, memberId, isMemberProven };
  }

  get committed(): number {
    return this.#link.node.commit;
  }

  get progress(): SourceProgress {
    return this.#link.leaderCommit;
  }

  get contact(): SourceContact {
    return { silentMs: this.#link.silentMs };
  }

  get incomingSnapshot(): IncomingSnapshot | undefined {
    const transfer = this.#link.shortcut.progress ?? this.#repair?.progress.current;
    if (transfer !== undefined) return { bytes: transfer.done, transfer };
    const { isReceivingSnapshot, snapshotBytes } = this.#link.transport;
    return isReceivingSnapshot ? { bytes: snapshotBytes } : undefined;
  }

  stats(): SourceStats {
    const sections: SourceSections = this.v2Keys.exist
      ? { v2_keys: { writes: this.v2Keys.writes } }
      : {};
    return {
      ...learnerStats(this.#link, this.#options.membership),
      backlog: this.#storage.log,
      isBacklogFull: this.#storage.log.sizeBytes >= this.#context.config.logMaxSize,
      sections,
    };
  }

  async start(signal: AbortSignal): Promise<void> {
    const { membership } = this.#options;
    const ids = {
      member_id: membership.memberId.toString(16),
      cluster_id: membership.clusterId.toString(16),
    };
    this.#context.logger.info(ids, 'joined the primary as a learner');
    if (this.model === undefined)
      this.#context.logger.warn(
        'without --source-endpoints, etcd-syncer cannot check its results against the primary',
      );
    await this.#link.start(signal);
    void this.#checkForV2Keys();
  }

  async stop(): Promise<void> {
    await Promise.allSettled([this.#repair?.done]);
    await this.#link.stop();
    await this.feed.finish();
  }

  holds({ index, term }: Position): boolean {
    return this.#storage.log.termAt(index) === term;
  }

  async verify({ index, learnerId }: Checkpoint): Promise<void> {
    this.#link.node.checkpointAcquired();
    if (learnerId !== undefined) await this.#options.checkFormerLearner(learnerId);
    // Checks that the source has committed the checkpoint's entry. Not awaited, because the source
    // may be down.
    void this.#link.verifyHistory(index);
  }

  async confirmed(): Promise<void> {
    this.feed.notify();
    await this.#space.trim();
  }

  async barrier(timeoutMs: number, signal: AbortSignal): Promise<number | undefined> {
    return await this.#link.readIndex(timeoutMs, signal);
  }

  async retire(end: ReplicationEnd, signal: AbortSignal): Promise<RetireResult> {
    const { clusterId, memberId } = this.#options.membership;
    const link = this.#link;
    const connection: LearnerConnection = {
      get received() {
        return link.node.received;
      },
      untilReceived: (index, timeoutMs, abortSignal) =>
        link.node.untilReceived(index, timeoutMs, abortSignal),
      barrier: (timeoutMs, abortSignal) => this.barrier(timeoutMs, abortSignal),
      // Every tenant's writes raise the source's revision.
      writesAfter: index => countWrites(this.#storage.log, index),
      leave: (timeoutMs, abortSignal) => link.leave(timeoutMs, abortSignal),
    };
    return await retireLearner(this.#context, { clusterId, memberId, connection, end, signal });
  }

  async writesAfter(index: number): Promise<number | undefined> {
    const filter = keyFilterOf(this.#context.config);
    return await countWrites(this.#storage.log, index, [], WRITES, request =>
      mayBeReplicated(request, filter),
    );
  }

  /** Only the checkpoint says that a rehearsal has just ended, so an unknown one counts as that. */
  #holdsBacklog(commit: number): boolean {
    const checkpoint = this.#consumer.checkpoint() ?? this.#options.firstCheckpoint;
    if (checkpoint !== undefined && !mayLackBacklog(checkpoint)) return false;
    return Math.max(this.#storage.state.confirmed.index, checkpoint?.index ?? 0) < commit;
  }

  async #findRepairSource(majority: Majority, check: ModelCheck): Promise<RepairSource> {
    const { agreement, client } = await majority.findSupplier(check.differingVoters);
    const { permit, objection } = requestPermit({ kind: 'repair', majority: agreement });
    if (objection !== undefined) return { kind: 'waiting', reason: objection.reason };
    const supply = { permit, majority, client: required(client, 'a client of the majority') };
    return {
      kind: 'ready',
      fetchSnapshot: async signal => check.startAt(await this.#fetchSnapshot(supply, signal)),
    };
  }

  async #fetchSnapshot(supply: RepairSupply, signal: AbortSignal): Promise<number> {
    const { membership, source, storage } = this.#options;
    const progress = new TransferProgress();
    const done = fetchRepairSnapshot(this.#context, {
      ...supply,
      sizes: source.sizes,
      storage,
      learnerId: membership.memberId,
      committed: () => this.committed,
      progress,
      signal,
    });
    this.#repair = { progress, done };
    return await done.finally(() => (this.#repair = undefined));
  }

  /**
   * Checks for v2 keys written before the local log starts. If the source does not answer, v2 keys
   * are only detected in its entries and snapshots.
   */
  async #checkForV2Keys(): Promise<void> {
    const { config, logger } = this.#context;
    const hasKeys = await hasV2Keys(config, logger, this.#consumer.signal).catch(() => undefined);
    if (hasKeys === true) this.v2Keys.recordFound();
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
      isDeaf: this.#options.hasLostSource?.(this.#link.silentMs) === true,
      levelSeconds: leaderCommit.secondsSinceCaughtUp,
      rate: Math.ceil(Number(leaderCommit.rate.toPrecision(2))),
      held: this.#consumer.held(),
      // During a repair, a copy of the state would be no better than a passive instance's own.
      ...(state.confirmed.index >= settled.entries.forgotten && { settled: settled.entries }),
    };
  }
}
