import { toSyncerError } from '../../base/errors/errors.ts';
import type { Applied } from '../../base/model/changes.ts';
import type { Position } from '../../base/model/position.ts';
import { Condition } from '../../base/util/condition.ts';
import type { RunContext } from '../../config/context.ts';
import type {
  Backlog,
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
import type { Checkpoint } from '../../mirror/writer/types.ts';
import {
  type SourceSections,
  type SourceStatus,
  singlePeer,
} from '../../server/status/source-status.ts';
import type { PendingSnapshots } from '../../storage/snapshot/pending-snapshots.ts';
import { ManyKeys } from '../../storage/state/live-ahead.ts';
import type { State } from '../../storage/state/state.ts';
import { EnsembleLink } from './ensemble-link.ts';
import type { ZooKeeperStep } from './entries.ts';
import { StepQueue } from './entry-queue.ts';
import { NO_PLACE } from './offline-source.ts';
import { Stand } from './progress.ts';
import { findForeign } from './same-as-destination.ts';
import type { PictureIntakeOptions } from './snapshot-intake.ts';
import type { Port } from './visit.ts';

/** Maximum number of entries that the apply loop reads at a time. */
const READ_AT_ONCE = 1_000;
/** How long to wait for the leader to report its position. */
const TELL_MS = 5_000;

interface ZooKeeperSourceOptions {
  /** The ID derived for the ensemble, which has none of its own; see identifyEnsemble. */
  readonly id: bigint;
  /** The observer's server ID. */
  readonly serverId: bigint;
  readonly port: Port;
  readonly scope: PictureIntakeOptions['scope'];
  readonly state: State;
  readonly snapshots: PendingSnapshots;
}

/**
 * Follows a ZooKeeper ensemble as an observer or as a client. EnsembleLink receives the
 * transactions, changesOf maps them to etcd changes, and DataTree verifies them against the
 * leader's digest.
 *
 * Only the state is kept on disk. After a restart the whole tree is transferred again, and only the
 * differences are written.
 */
export class ZooKeeperSource implements SourceStream {
  readonly identity: StreamIdentity;
  readonly steps: Steps<ZooKeeperStep>;
  readonly #backlog: Backlog;
  readonly #options: ZooKeeperSourceOptions;
  readonly #consumer: SourceConsumer;
  readonly #queue = new StepQueue();
  readonly #link: EnsembleLink;
  readonly #stand: Stand;
  #meet: (checkpoint: Checkpoint) => void = () => undefined;
  readonly #met = new Promise<Checkpoint>(resolve => {
    this.#meet = resolve;
  });
  readonly #advanced = new Condition();
  #committed = 0;
  #following: Promise<void> = Promise.resolve();

  constructor(context: RunContext, options: ZooKeeperSourceOptions, consumer: SourceConsumer) {
    const { port, scope, state, snapshots } = options;
    this.identity = { kind: 'zookeeper', clusterId: options.id };
    this.#options = options;
    this.#consumer = consumer;
    this.#link = new EnsembleLink(context, {
      port,
      scope,
      snapshots,
      known: state,
      checkpoint: () => this.#met,
      findForeign: (snapshot, tree, checkpoint) =>
        findForeign(context, snapshot, tree, checkpoint, consumer.signal),
      signal: consumer.signal,
      waitingBytes: () => this.#queue.bytes,
      makeRoom: () => this.#queue.drop(state.durable.index),
      onStep: step => {
        this.#queue.push(step);
        this.#commit();
      },
      onSnapshot: () => this.#queue.cut(this.#link.history.committed),
      onSettled: () => this.#commit(),
      onPicture: index => this.#pictured(index),
      onPing: zxid => {
        // Until the snapshot is verified, the ping may be from a different ensemble, so it must not
        // satisfy a barrier.
        if (this.#link.isPictureComing) this.#ahead(zxid);
        else this.#stand.told(zxid);
      },
      onAhead: zxid => this.#ahead(zxid),
      onFailed: consumer.onFailed,
    });
    this.#stand = new Stand({
      received: () => this.#link.history.zxid,
      onTold: consumer.onStand,
      isResponsive: () => this.#link.isResponsive(Math.max(TELL_MS, 2 * (port.heartbeatMs ?? 0))),
    });
    const queue = this.#queue;
    this.steps = {
      read: async (from, to) => queue.read(from, to, READ_AT_ONCE),
      decide: step => decide(step, state),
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

  get progress(): SourceStand {
    return this.#stand;
  }

  get contact(): SourceContact {
    return { silentMs: this.#link.silentMs, heartbeatMs: this.#options.port.heartbeatMs };
  }

  get incomingSnapshot(): IncomingSnapshot | undefined {
    return this.#link.isPictureComing ? { progress: this.#link.progress } : undefined;
  }

  stats(): SourceStats {
    return {
      received: this.#link.history.zxid,
      receivedBytes: this.#link.receivedBytes,
      backlog: this.#backlog,
      isBacklogFull: this.#link.isWaitingForRoom,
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
                { id: server, url: server, version: undefined, secondsSinceHeard: silentSeconds },
                true,
              ),
            ],
    };
  }

  get #sections(): SourceSections {
    const { history, snapshots } = this.#link;
    const { tree, proven, unproven, mismatches, digestDiffers } = history;
    return {
      zookeeper: {
        way: this.#options.port.way,
        nodes: tree.size,
        sessions: tree.sessions.size,
        closed_nodes: tree.closed,
        digests_equal: proven,
        digest_mismatches: mismatches,
        digest_differs: digestDiffers,
        without_digest: unproven,
        snapshots,
      },
    };
  }

  get #totals(): SourceStats['totals'] {
    const { history, snapshots, receivedBytes } = this.#link;
    return [
      ['etcd_syncer_zookeeper_proven_total', history.proven],
      ['etcd_syncer_zookeeper_unproven_total', history.unproven],
      ['etcd_syncer_zookeeper_digest_mismatches_total', history.mismatches],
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
    return !this.#link.isPictureComing && this.#queue.has(index);
  }

  async verify(checkpoint: Checkpoint): Promise<void> {
    this.#meet(checkpoint);
    const { seeding, keepsForeign = false } = checkpoint;
    if (seeding === undefined || keepsForeign || !this.#options.scope.hasChanged) return;
    // Wait for the first snapshot: comparing the destination with the old state would delete the
    // keys of nodes that were never read.
    await this.#advanced.until(() => this.#committed > 0, { signal: this.#consumer.signal });
  }

  async confirmed(): Promise<void> {
    this.#queue.drop(this.#options.state.durable.index);
  }

  async barrier(timeoutMs: number, signal: AbortSignal): Promise<number | undefined> {
    return await this.#stand.next(timeoutMs, signal);
  }

  async retire({ index }: End, signal: AbortSignal): Promise<GivenUp> {
    const told = await this.barrier(TELL_MS, signal);
    const missed = told === undefined ? undefined : this.#queue.writesAfter(index);
    return { text: NO_PLACE, missed };
  }

  async writesAfter(index: number): Promise<number | undefined> {
    return this.#queue.writesAfter(index);
  }

  #ahead(zxid: number): void {
    const here = Math.max(this.#committed, this.#options.state.resolved.index);
    // The start of an epoch is not a transaction.
    if (zxid > here && zxid % 2 ** 32 !== 0) this.#stand.ahead(zxid);
  }

  /** Makes received transactions readable, unless they have to wait for a pending snapshot. */
  #commit(): void {
    const { committed } = this.#link.history;
    if (this.#link.isPictureComing || committed <= this.#committed) return;
    this.#committed = committed;
    this.#consumer.onCommitted(committed);
    this.#advanced.notify();
  }

  #pictured(index: number): void {
    this.#queue.drop(index);
    this.#consumer.onPicture();
    this.#committed = Math.max(index, this.#link.history.committed);
    this.#consumer.onCommitted(this.#committed);
    this.#advanced.notify();
  }
}

/**
 * Computes an entry's changes synchronously, unless a session has so many nodes that reading them
 * would block the event loop.
 */
function decide(step: ZooKeeperStep, state: State): Applied | Promise<Applied> {
  try {
    return step.changes(state);
  } catch (error) {
    if (!(error instanceof ManyKeys)) throw error;
    return state.readAhead(error).then(() => decide(step, state));
  }
}
