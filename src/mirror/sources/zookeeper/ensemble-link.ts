import { isRetried } from '../../../base/errors/error-codes.ts';
import { SyncerError, toSyncerError } from '../../../base/errors/errors.ts';
import { pause } from '../../../base/util/pause.ts';
import { retry } from '../../../base/util/retry.ts';
import type { RunContext } from '../../../config/context.ts';
import type { SnapshotReadProgress } from '../../source-api/stream.ts';
import { DigestPolicy } from './digest-policy.ts';
import { NodeBatchEntry, TransactionEntry, type ZooKeeperEntry } from './entries.ts';
import { BrokenHistoryError, History } from './history.ts';
import { hex } from './packets.ts';
import type { Port, Subscription } from './port.ts';
import { EnsembleSnapshotIntake, type EnsembleSnapshotIntakeOptions } from './snapshot-intake.ts';

/**
 * Minimum interval between snapshot requests, each of which makes the leader serialize its whole
 * tree.
 */
const MIN_SNAPSHOT_INTERVAL_MS = 10_000;
/**
 * Limit on the bytes queued for the destination. Above it, the link disconnects until the queue has
 * drained to half.
 */
const MAX_WAITING_BYTES = 64 * 1024 * 1024;
const POLL_MS = 500;
const MAX_DELAY_MS = 2_000;
/**
 * Maximum retry delay after a server has accepted the connection and then dropped it: it may be
 * shedding load.
 */
const MAX_REJECTED_DELAY_MS = 15_000;

type LinkContext = Pick<RunContext, 'logger' | 'errors'>;

export interface EnsembleLinkOptions extends EnsembleSnapshotIntakeOptions {
  readonly port: Port;
  /** Returns the bytes queued for the destination. */
  readonly waitingBytes: () => number;
  /**
   * Drops the entries that the destination already has. Called repeatedly while the queue is too
   * large.
   */
  readonly trimQueue: () => void;
  /** Called with the next entry. While `isSnapshotPending`, the entry comes after that snapshot. */
  readonly onEntry: (entry: ZooKeeperEntry) => void;
  /**
   * A snapshot is starting. Transactions after `history.committed` are no longer part of the
   * ensemble's history.
   */
  readonly onSnapshot: () => void;
  /** The local tree is in sync with a leader that has a quorum. */
  readonly onSynced: () => void;
  /** Called with the last zxid that the leader has proposed. */
  readonly onPing: (zxid: number) => void;
  /** The ensemble has this transaction, which cannot be applied until a snapshot has arrived. */
  readonly onAhead: (zxid: number) => void;
}

/**
 * Follows an ensemble across reconnects and leader changes. It emits the entries after the last one
 * received or, if the ensemble cannot supply them, a full snapshot.
 *
 * A `Port` makes each connection, as an observer or as a client. `History` holds the local copy of
 * the tree, whose digest (checksum) is compared with the leader's. When the destination falls too
 * far behind, the link disconnects with ZOOKEEPER_LEFT, and reconnects once the queue has drained.
 */
export class EnsembleLink {
  readonly history = new History();
  readonly #context: LinkContext;
  readonly #options: EnsembleLinkOptions;
  /** Writes an incoming snapshot to a file, and verifies that it comes from the same ensemble. */
  readonly #intake: EnsembleSnapshotIntake;
  readonly #digestPolicy = new DigestPolicy();
  #subscription: Subscription | undefined;
  /**
   * True once the current connection has received a ping, which shows that the server did not
   * reject it.
   */
  #wasPinged = false;
  #epoch = 0;
  #lastReceivedMs: number | undefined;
  #bytesOfClosedConnections = 0;
  #snapshotStartedMs = Number.NEGATIVE_INFINITY;
  #snapshotCount = 0;

  constructor(context: LinkContext, options: EnsembleLinkOptions) {
    this.#context = context;
    this.#options = options;
    this.#intake = new EnsembleSnapshotIntake(this.history, options);
  }

  get isSnapshotPending(): boolean {
    return this.#intake.isPending;
  }

  /**
   * True while the connection is alive and can be expected to report the source's position.
   *
   * @param silentLimitMs the silence after which the connection counts as dead
   */
  isResponsive(silentLimitMs: number): boolean {
    const isAlive = this.#subscription !== undefined && (this.silentMs ?? 0) < silentLimitMs;
    return isAlive && !this.#intake.isBlocked;
  }

  /** The progress of a snapshot that is being received. */
  get progress(): SnapshotReadProgress | undefined {
    const { tree, zxid, isSynced } = this.history;
    if (!this.#intake.isCollecting || isSynced) return undefined;
    const seconds = (performance.now() - this.#snapshotStartedMs) / 1_000;
    return { step: 'reading', index: zxid, done: tree.size, total: 0, seconds };
  }

  /** The address of the connected server, if any. */
  get server(): string | undefined {
    return this.#subscription?.connection.name;
  }

  /** The server's preferred address, while it is connected on a fallback path. */
  get preferredServer(): string | undefined {
    return this.#subscription?.path.preferred;
  }

  /** The epoch of the leader that was followed last; 0 = none yet. */
  get epoch(): number {
    return this.#epoch;
  }

  /** Milliseconds since data last arrived; undefined = none yet. */
  get silentMs(): number | undefined {
    const lastReceivedMs = this.#subscription?.connection.lastReceivedMs ?? this.#lastReceivedMs;
    return lastReceivedMs === undefined ? undefined : performance.now() - lastReceivedMs;
  }

  get receivedBytes(): number {
    return this.#bytesOfClosedConnections + (this.#subscription?.connection.receivedBytes ?? 0);
  }

  /** Number of snapshots that the ensemble has started to send. */
  get snapshots(): number {
    return this.#snapshotCount;
  }

  /**
   * Follows until the signal is aborted. Rejects with its reason, or with a permanent error such as
   * ZOOKEEPER_UNKNOWN.
   */
  async run(): Promise<never> {
    const { logger, errors } = this.#context;
    const { signal } = this.#options;
    const options = { logger, signal, onRetry: (error: SyncerError) => errors.record(error) };
    const joinAndFollow = async (): Promise<void> => {
      await this.#waitBeforeJoin();
      const what = 'join the ZooKeeper ensemble';
      const subscription = await retry(() => this.#join(), {
        ...options,
        what,
        maxDelayMs: MAX_DELAY_MS,
      });
      await this.#follow(subscription);
    };
    try {
      const what = 'sync with the ZooKeeper ensemble';
      for (;;) await retry(joinAndFollow, { ...options, what, maxDelayMs: MAX_REJECTED_DELAY_MS });
    } finally {
      await this.#disconnect();
      await this.#intake.idle();
    }
  }

  /**
   * True while the link stays disconnected because too many transactions are queued for the
   * destination.
   */
  get isWaitingForSpace(): boolean {
    return this.#subscription === undefined && this.#options.waitingBytes() > MAX_WAITING_BYTES / 2;
  }

  /**
   * Waits until the queue has space and another snapshot is allowed. Any join may cause one: the
   * server decides.
   */
  async #waitBeforeJoin(): Promise<void> {
    const { signal, trimQueue } = this.#options;
    while (this.isWaitingForSpace) {
      await pause(POLL_MS, signal);
      trimQueue();
    }
    await pause(this.#snapshotStartedMs + MIN_SNAPSHOT_INTERVAL_MS - performance.now(), signal);
  }

  async #join(): Promise<Subscription> {
    const { port, signal, onPing, onAhead } = this.#options;
    const intake = this.#intake;
    this.#wasPinged = false;
    try {
      this.#subscription = await port.subscribe({
        history: this.history,
        signal,
        waitForCheckpoint: () => intake.waitForCheckpoint(),
        onSnapshot: async () => {
          this.#snapshotStartedMs = performance.now();
          this.#snapshotCount += 1;
          this.#options.onSnapshot();
          await intake.begin();
          onAhead(this.history.zxid);
        },
        onNodes: nodes => intake.addNodes(nodes),
        onTransaction: (transaction, isNew) => {
          this.#checkDigest();
          if (intake.isCollecting) intake.addTransaction(transaction);
          else if (isNew) this.#emit(new TransactionEntry(transaction));
        },
        onBatch: batch => {
          if (intake.isCollecting) intake.addBatch(batch);
          else this.#emit(new NodeBatchEntry(batch));
        },
        onSynced: () => {
          intake.finishIfReady();
          this.#options.onSynced();
        },
        onPing: zxid => {
          this.#wasPinged = true;
          onPing(zxid);
          // Check here too: a snapshot that was postponed after a mismatch must be requested even
          // if no further transaction arrives.
          this.#checkDigest();
        },
        onWarning: warning => this.#warn(warning),
      });
    } catch (error) {
      await this.#disconnect();
      throw error;
    }
    this.#epoch = this.#subscription.epoch;
    return this.#subscription;
  }

  /**
   * Returns when a working connection has ended. Throws if it never worked, so that the caller
   * backs off.
   */
  async #follow(subscription: Subscription): Promise<void> {
    const { errors, logger } = this.#context;
    const { signal } = this.#options;
    const { server } = this;
    logger.info(
      { server, epoch: this.#epoch, as: this.#options.port.role },
      'following the ZooKeeper ensemble',
    );
    try {
      await subscription.follow();
    } catch (cause) {
      signal.throwIfAborted();
      const error = toSyncerError(cause);
      if (subscription.path.hasReturned && error.code === 'SOURCE_UNREACHABLE') {
        logger.info({ server }, 'leaving the fallback path to the ZooKeeper ensemble');
        return;
      }
      if (!isRetried(error.code)) throw error;
      if (cause instanceof BrokenHistoryError) {
        this.#options.onAhead(this.history.zxid);
        this.history.discard();
      } else if (!this.#wasPinged) throw error;
      errors.record(error);
      logger.warn({ code: error.code, server, error }, 'disconnected from the ZooKeeper ensemble');
    } finally {
      await this.#disconnect();
    }
  }

  /**
   * Acts on a digest mismatch, by reconnecting for a new snapshot or by warning. A new one is not
   * requested while the last is pending or too recent; transactions continue to be applied
   * meanwhile.
   */
  #checkDigest(): void {
    const { digestDiffers, zxid } = this.history;
    const nowMs = performance.now();
    const canSnapshot =
      !this.#intake.isPending && nowMs - this.#snapshotStartedMs >= MIN_SNAPSHOT_INTERVAL_MS;
    const action = this.#digestPolicy.decide(digestDiffers, canSnapshot, nowMs);
    if (action === 'none') return;
    const text = `after transaction ${hex(zxid)} the leader's digest differs from the local copy's`;
    if (action === 'snapshot') throw new BrokenHistoryError(`${text}: requesting a snapshot`);
    const advice =
      'replication continues without digest verification. Run `etcd-syncer check` to verify the standby';
    this.#warn(
      new SyncerError('ZOOKEEPER_DIGEST_MISMATCH', `${text}, even after a new snapshot: ${advice}`),
    );
  }

  #warn(warning: SyncerError): void {
    const { errors, logger } = this.#context;
    errors.record(warning);
    logger.warn({ code: warning.code }, warning.message);
  }

  #emit(entry: ZooKeeperEntry): void {
    const { onEntry, waitingBytes } = this.#options;
    onEntry(entry);
    if (waitingBytes() <= MAX_WAITING_BYTES) return;
    throw new SyncerError('ZOOKEEPER_LEFT', 'too many changes are queued for the standby');
  }

  async #disconnect(): Promise<void> {
    const subscription = this.#subscription;
    this.#subscription = undefined;
    this.#bytesOfClosedConnections += subscription?.connection.receivedBytes ?? 0;
    this.#lastReceivedMs = subscription?.connection.lastReceivedMs ?? this.#lastReceivedMs;
    await subscription?.close();
    // An unfinished snapshot is discarded with the connection, so the next connection must request
    // a new one.
    if (!this.history.isSynced || this.#intake.isCollecting) this.history.discard();
    await this.#intake.abandon();
  }
}
