import { toSyncerError } from '../../../base/errors/errors.ts';
import type { Applied } from '../../../base/model/changes.ts';
import type { Position } from '../../../base/model/position.ts';
import { Condition } from '../../../base/util/condition.ts';
import { ownsAllKeys } from '../../../checkpoint/scope.ts';
import type { Checkpoint } from '../../../checkpoint/types.ts';
import type { RunContext } from '../../../config/context.ts';
import { keyFilterOf } from '../../../config/key-filter.ts';
import type { Backlog, SourceProgress, SourceStats } from '../../../status/source-stats.ts';
import {
  type SourceSections,
  type SourceStatus,
  singlePeer,
} from '../../../status/source-status.ts';
import type { PendingSnapshots } from '../../../storage/snapshot/pending-snapshots.ts';
import { TooManyKeys } from '../../../storage/state/live-key-reader.ts';
import type { State } from '../../../storage/state/state.ts';
import type {
  IncomingSnapshot,
  ReplicationEnd,
  RetireResult,
  SourceConsumer,
  SourceContact,
  SourceEntries,
  SourceStream,
  StreamIdentity,
} from '../../source-api/stream.ts';
import { findDestinationDivergence } from './destination-divergence.ts';
import { EnsembleLink } from './ensemble-link.ts';
import type { ZooKeeperEntry } from './entries.ts';
import { ZooKeeperEntryQueue } from './entry-queue.ts';
import { NO_LEARNER_TEXT } from './offline-source.ts';
import { PingProgress } from './ping-progress.ts';
import type { Port } from './port.ts';
import { sessionEnds } from './session-ends.ts';
import type { EnsembleSnapshotIntakeOptions } from './snapshot-intake.ts';

/** Maximum number of entries that the apply loop reads at a time. */
const MAX_READ_ENTRIES = 1_000;
/** How long to wait for the leader to report its position. */
const POSITION_TIMEOUT_MS = 5_000;

interface ZooKeeperSourceOptions {
  /** The ID derived for the ensemble, which has none of its own; see identifyEnsemble. */
  readonly id: bigint;
  /** The observer's server ID. */
  readonly serverId: bigint;
  /** The transport: an observer or a client. */
  readonly port: Port;
  /** Records which subtrees the local state covers, which changes with the prefixes. */
  readonly scope: EnsembleSnapshotIntakeOptions['scope'];
  readonly state: State;
  readonly snapshots: PendingSnapshots;
}

/**
 * Follows a ZooKeeper ensemble as an observer or as a client. EnsembleLink receives the
 * transactions, changesOf maps them to etcd changes, and DataTree verifies them against the
 * leader's digest. `SourceStream` documents the methods.
 *
 * Only the state is kept on disk; there is no log. After a restart the whole tree is transferred
 * again, and only the differences are written.
 */
export class ZooKeeperSource implements SourceStream {
  readonly identity: StreamIdentity;
  readonly entries: SourceEntries<ZooKeeperEntry>;
  readonly #backlog: Backlog;
  readonly #options: ZooKeeperSourceOptions;
  readonly #consumer: SourceConsumer;
  readonly #queue: ZooKeeperEntryQueue;
  readonly #link: EnsembleLink;
  readonly #progress: PingProgress;
  /** The destination's record of the last zxid written. Resolves when `verify` is called. */
  readonly #checkpoint = Promise.withResolvers<Checkpoint>();
  readonly #committedAdvanced = new Condition();
  #committed = 0;
  #following: Promise<void> = Promise.resolve();

  constructor(context: RunContext, options: ZooKeeperSourceOptions, consumer: SourceConsumer) {
    const { port, scope, state, snapshots } = options;
    this.identity = { kind: 'zookeeper', clusterId: options.id };
    this.#options = options;
    this.#consumer = consumer;
    const filter = keyFilterOf(context.config);
    this.#queue = new ZooKeeperEntryQueue(key => filter.map(key) !== undefined);
    this.#link = new EnsembleLink(context, {
      port,
      scope,
      snapshots,
      known: state,
      checkpoint: () => this.#checkpoint.promise,
      findDestinationDivergence: (snapshot, tree, checkpoint) =>
        findDestinationDivergence(context, snapshot, tree, checkpoint, consumer.signal),
      signal: consumer.signal,
      waitingBytes: () => this.#queue.bytes,
      trimQueue: () => this.#queue.drop(state.durable.index),
      onEntry: entry => {
        this.#queue.push(entry);
        this.#commit();
      },
      onSnapshot: () => this.#queue.truncateAfter(this.#link.history.committed),
      onSynced: () => this.#commit(),
      onSnapshotReady: index => this.#onSnapshotReady(index),
      onPing: zxid => {
        // Until the snapshot is verified, the ping may be from a different ensemble. It counts as
        // lag, but must not give a waiting promotion its final position (see `barrier`).
        if (this.#link.isSnapshotPending) this.#recordAhead(zxid);
        else this.#progress.recordPing(zxid);
      },
      onAhead: zxid => this.#recordAhead(zxid),
      onFailed: consumer.onFailed,
    });
    this.#progress = new PingProgress({
      received: () => this.#link.history.zxid,
      onProgress: consumer.onSourceProgress,
      isResponsive: () =>
        this.#link.isResponsive(Math.max(POSITION_TIMEOUT_MS, 2 * (port.heartbeatMs ?? 0))),
    });
    const queue = this.#queue;
    this.entries = {
      read: async (from, to) => queue.read(from, to, MAX_READ_ENTRIES),
      decide: entry => decide(entry, state),
      leaseEnds: () => sessionEnds(state),
    };
    this.#backlog = {
      durableIndex: 0,
      get sizeBytes() {
        return queue.bytes;
      },
      bytesAfter: index => queue.bytesAfter(index),
    };
  }

  get committed(): number {
    return this.#committed;
  }

  get progress(): SourceProgress {
    return this.#progress;
  }

  get contact(): SourceContact {
    return { silentMs: this.#link.silentMs, heartbeatMs: this.#options.port.heartbeatMs };
  }

  get incomingSnapshot(): IncomingSnapshot | undefined {
    return this.#link.isSnapshotPending ? { progress: this.#link.progress } : undefined;
  }

  stats(): SourceStats {
    return {
      received: this.#link.history.zxid,
      receivedBytes: this.#link.receivedBytes,
      backlog: this.#backlog,
      isBacklogFull: this.#link.isWaitingForSpace,
      status: this.#status,
      sections: this.#sections,
      totals: this.#totals,
    };
  }

  get #status(): SourceStatus {
    const { epoch, server, silentMs = 0 } = this.#link;
    const { heartbeatMs } = this.#options.port;

    const silentSeconds = Math.round(silentMs) / 1_000;
    return {
      cluster_id: this.#options.id.toString(16),
      member_id: this.#options.serverId.toString(16),
      leader: server ?? '0',
      term: epoch,
      silent_seconds: silentSeconds,
      connected: server !== undefined,
      ...(heartbeatMs === undefined ? {} : { heartbeat_seconds: Math.round(heartbeatMs) / 1_000 }),
      peers:
        server === undefined
          ? []
          : [
              singlePeer(
                {
                  id: server,
                  url: server,
                  preferredUrl: this.#link.preferredServer,
                  version: undefined,
                  secondsSinceHeard: silentSeconds,
                },
                true,
              ),
            ],
    };
  }

  get #sections(): SourceSections {
    const { history, snapshots } = this.#link;
    const { tree, digestMatches, withoutDigest, digestMismatches, digestDiffers } = history;
    return {
      zookeeper: {
        way: this.#options.port.role,
        nodes: tree.size,
        sessions: tree.sessions.size,
        closed_nodes: tree.restrictedCount,
        digests_equal: digestMatches,
        digest_mismatches: digestMismatches,
        digest_differs: digestDiffers,
        without_digest: withoutDigest,
        snapshots,
      },
    };
  }

  get #totals(): SourceStats['totals'] {
    const { history, snapshots, receivedBytes } = this.#link;
    return [
      ['etcd_syncer_zookeeper_proven_total', history.digestMatches],
      ['etcd_syncer_zookeeper_unproven_total', history.withoutDigest],
      ['etcd_syncer_zookeeper_digest_mismatches_total', history.digestMismatches],
      ['etcd_syncer_zookeeper_snapshots_total', snapshots],
      ['etcd_syncer_peer_received_bytes_total', receivedBytes],
    ];
  }

  async start(): Promise<void> {
    const { signal, onFailed } = this.#consumer;
    this.#following = this.#link.run().catch((error: unknown) => {
      if (!signal.aborted) onFailed(toSyncerError(error));
    });
  }

  async stop(): Promise<void> {
    await this.#following;
  }

  holds({ index }: Position): boolean {
    // Entries that follow a pending snapshot are useless without it.
    return !this.#link.isSnapshotPending && this.#queue.has(index);
  }

  async verify(checkpoint: Checkpoint): Promise<void> {
    this.#checkpoint.resolve(checkpoint);
    const willDelete = checkpoint.stage.kind === 'seeding' && ownsAllKeys(checkpoint);
    if (!(willDelete && this.#options.scope.hasChanged)) return;
    // The destination is about to be compared in full (`seeding`), but the state was read with
    // other prefixes. Wait for the first snapshot, or the comparison would delete the keys of nodes
    // that were never read.
    await this.#committedAdvanced.until(() => this.#committed > 0, {
      signal: this.#consumer.signal,
    });
  }

  async confirmed(): Promise<void> {
    this.#queue.drop(this.#options.state.durable.index);
  }

  async barrier(timeoutMs: number, signal: AbortSignal): Promise<number | undefined> {
    return await this.#progress.barrier(timeoutMs, signal);
  }

  async retire({ index }: ReplicationEnd, signal: AbortSignal): Promise<RetireResult> {
    const sourceIndex = await this.barrier(POSITION_TIMEOUT_MS, signal);
    const missed = sourceIndex === undefined ? undefined : this.#queue.writesAfter(index);
    return { text: NO_LEARNER_TEXT, missed };
  }

  async writesAfter(index: number): Promise<number | undefined> {
    return this.#queue.writesAfter(index);
  }

  /** Counts a transaction as lag, although it cannot be applied until a snapshot has arrived. */
  #recordAhead(zxid: number): void {
    const localIndex = Math.max(this.#committed, this.#options.state.resolved.index);
    // The start of an epoch is not a transaction.
    if (zxid > localIndex && zxid % 2 ** 32 !== 0) this.#progress.recordAhead(zxid);
  }

  /** Makes received transactions readable, unless they have to wait for a pending snapshot. */
  #commit(): void {
    const { committed } = this.#link.history;
    if (this.#link.isSnapshotPending || committed <= this.#committed) return;
    this.#committed = committed;
    this.#consumer.onCommitted(committed);
    this.#committedAdvanced.notify();
  }

  #onSnapshotReady(index: number): void {
    this.#queue.drop(index);
    this.#consumer.onSnapshotReady();
    this.#committed = Math.max(index, this.#link.history.committed);
    this.#consumer.onCommitted(this.#committed);
    this.#committedAdvanced.notify();
  }
}

/**
 * Computes an entry's changes synchronously, unless a session has so many nodes that reading them
 * would block the event loop.
 */
function decide(entry: ZooKeeperEntry, state: State): Applied | Promise<Applied> {
  try {
    return entry.changes(state);
  } catch (error) {
    if (!(error instanceof TooManyKeys)) throw error;
    return state.readAhead(error).then(() => decide(entry, state));
  }
}
