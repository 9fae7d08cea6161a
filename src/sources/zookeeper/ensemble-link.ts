import { isRetried } from '../../base/errors/error-codes.ts';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { pause } from '../../base/util/pause.ts';
import { retry } from '../../base/util/retry.ts';
import type { RunContext } from '../../config/context.ts';
import type { PictureProgress } from '../../mirror/source/stream.ts';
import { DigestPolicy } from './digest-policy.ts';
import { ReadingStep, TransactionStep, type ZooKeeperStep } from './entries.ts';
import { BrokenHistory, History } from './history.ts';
import { hex } from './packets.ts';
import { PictureIntake, type PictureIntakeOptions } from './snapshot-intake.ts';
import type { Port, Visit } from './visit.ts';

/**
 * Minimum interval between snapshot requests, each of which makes the leader serialize its whole
 * tree.
 */
const BETWEEN_SNAPSHOTS_MS = 10_000;
/**
 * Limit on the bytes queued for the destination. Above it, the link disconnects until the queue has
 * drained to half.
 */
const MAX_WAITING_BYTES = 64 * 1024 * 1024;
const LOOK_MS = 500;
const MAX_DELAY_MS = 2_000;
/**
 * Maximum retry delay after a server has accepted the connection and then dropped it: it may be
 * shedding load.
 */
const MAX_TURNED_AWAY_MS = 15_000;

type LinkContext = Pick<RunContext, 'logger' | 'errors'>;

export interface EnsembleLinkOptions extends PictureIntakeOptions {
  readonly port: Port;
  /** Returns the bytes queued for the destination. */
  readonly waitingBytes: () => number;
  /**
   * Drops the entries that the destination already has. Called repeatedly while the queue is too
   * large.
   */
  readonly makeRoom: () => void;
  /** Called with the next entry. While `isSnapshotPending`, the entry comes after that snapshot. */
  readonly onStep: (step: ZooKeeperStep) => void;
  /**
   * A snapshot is starting. Transactions after `history.committed` are no longer part of the
   * ensemble's history.
   */
  readonly onSnapshot: () => void;
  /** The local tree is in sync with a leader that has a quorum. */
  readonly onSettled: () => void;
  /** Called with the last zxid that the leader has proposed. */
  readonly onPing: (zxid: number) => void;
  /** The ensemble has this transaction, which cannot be applied until a snapshot has arrived. */
  readonly onAhead: (zxid: number) => void;
}

/**
 * Follows an ensemble across reconnects and leader changes. It emits the entries after the last one
 * received or, if the ensemble cannot supply them, a full snapshot.
 */
export class EnsembleLink {
  readonly history = new History();
  readonly #context: LinkContext;
  readonly #options: EnsembleLinkOptions;
  readonly #picture: PictureIntake;
  readonly #digests = new DigestPolicy();
  #visit: Visit | undefined;
  /**
   * True once the current connection has received a ping, which shows that the server did not
   * reject it.
   */
  #wasPinged = false;
  #epoch = 0;
  #heardMs: number | undefined;
  #receivedBefore = 0;
  #snapshotMs = Number.NEGATIVE_INFINITY;
  #snapshots = 0;

  constructor(context: LinkContext, options: EnsembleLinkOptions) {
    this.#context = context;
    this.#options = options;
    this.#picture = new PictureIntake(this.history, options);
  }

  get isPictureComing(): boolean {
    return this.#picture.isComing;
  }

  /**
   * True while the connection is alive and can be expected to report the source's position.
   *
   * @param silentLimitMs the silence after which the connection counts as dead
   */
  isResponsive(silentLimitMs: number): boolean {
    const isHeard = this.#visit !== undefined && (this.silentMs ?? 0) < silentLimitMs;
    return isHeard && !this.#picture.isBlocked;
  }

  /** The progress of a snapshot that is being received. */
  get progress(): PictureProgress | undefined {
    const { tree, zxid, isSettled } = this.history;
    if (!this.#picture.isGathering || isSettled) return undefined;
    const seconds = (performance.now() - this.#snapshotMs) / 1_000;
    return { step: 'reading', index: zxid, done: tree.size, total: 0, seconds };
  }

  /** The address of the connected server, if any. */
  get server(): string | undefined {
    return this.#visit?.connection.name;
  }

  /** The epoch of the leader that was followed last; 0 = none yet. */
  get epoch(): number {
    return this.#epoch;
  }

  /** Milliseconds since data last arrived; undefined = none yet. */
  get silentMs(): number | undefined {
    const heardMs = this.#visit?.connection.heardMs ?? this.#heardMs;
    return heardMs === undefined ? undefined : performance.now() - heardMs;
  }

  get receivedBytes(): number {
    return this.#receivedBefore + (this.#visit?.connection.received ?? 0);
  }

  /** Number of snapshots that the ensemble has started to send. */
  get snapshots(): number {
    return this.#snapshots;
  }

  /**
   * Follows until the signal is aborted. Rejects with its reason, or with a permanent error such as
   * ZOOKEEPER_UNKNOWN.
   */
  async run(): Promise<never> {
    const { logger, errors } = this.#context;
    const { signal } = this.#options;
    const options = { logger, signal, onRetry: (error: SyncerError) => errors.note(error) };
    const joinAndFollow = async (): Promise<void> => {
      await this.#mayJoin();
      const what = 'join the ZooKeeper ensemble';
      const visit = await retry(() => this.#join(), { ...options, what, maxDelayMs: MAX_DELAY_MS });
      await this.#follow(visit);
    };
    try {
      const what = 'sync with the ZooKeeper ensemble';
      for (;;) await retry(joinAndFollow, { ...options, what, maxDelayMs: MAX_TURNED_AWAY_MS });
    } finally {
      await this.#leave();
      await this.#picture.idle();
    }
  }

  /**
   * True while the link stays disconnected because too many transactions are queued for the
   * destination.
   */
  get isWaitingForRoom(): boolean {
    return this.#visit === undefined && this.#options.waitingBytes() > MAX_WAITING_BYTES / 2;
  }

  /**
   * Waits until the queue has space and another snapshot is allowed. Any join may cause one: the
   * server decides.
   */
  async #mayJoin(): Promise<void> {
    const { signal, makeRoom } = this.#options;
    while (this.isWaitingForRoom) {
      await pause(LOOK_MS, signal);
      makeRoom();
    }
    await pause(this.#snapshotMs + BETWEEN_SNAPSHOTS_MS - performance.now(), signal);
  }

  async #join(): Promise<Visit> {
    const { port, signal, onPing, onAhead } = this.#options;
    const picture = this.#picture;
    this.#wasPinged = false;
    try {
      this.#visit = await port.visit({
        history: this.history,
        signal,
        meetDestination: () => picture.meetDestination(),
        onSnapshot: async () => {
          this.#snapshotMs = performance.now();
          this.#snapshots += 1;
          this.#options.onSnapshot();
          await picture.begin();
          onAhead(this.history.zxid);
        },
        onNodes: nodes => picture.take(nodes),
        onTransaction: (transaction, isNew) => {
          this.#checkDigest();
          if (picture.isGathering) picture.follow(transaction);
          else if (isNew) this.#pass(new TransactionStep(transaction));
        },
        onReading: reading => {
          if (picture.isGathering) picture.see(reading);
          else this.#pass(new ReadingStep(reading));
        },
        onSettled: () => {
          picture.settle();
          this.#options.onSettled();
        },
        onPing: zxid => {
          this.#wasPinged = true;
          onPing(zxid);
          // A postponed snapshot is also due on an idle ensemble.
          this.#checkDigest();
        },
        onWarning: warning => this.#warn(warning),
      });
    } catch (error) {
      await this.#leave();
      throw error;
    }
    this.#epoch = this.#visit.epoch;
    return this.#visit;
  }

  /**
   * Returns when a working connection has ended. Throws if it never worked, so that the caller
   * backs off.
   */
  async #follow(visit: Visit): Promise<void> {
    const { errors, logger } = this.#context;
    const { signal } = this.#options;
    const { server } = this;
    logger.info(
      { server, epoch: this.#epoch, as: this.#options.port.way },
      'following the ZooKeeper ensemble',
    );
    try {
      await visit.follow();
    } catch (cause) {
      signal.throwIfAborted();
      const error = toSyncerError(cause);
      if (!isRetried(error.code)) throw error;
      if (cause instanceof BrokenHistory) {
        this.#options.onAhead(this.history.zxid);
        this.history.forget();
      } else if (!this.#wasPinged) throw error;
      errors.note(error);
      logger.warn({ code: error.code, server, error }, 'disconnected from the ZooKeeper ensemble');
    } finally {
      await this.#leave();
    }
  }

  /** Acts on a digest mismatch. A complete snapshot is never dropped for it: transactions are applied meanwhile. */
  #checkDigest(): void {
    const { digestDiffers, zxid } = this.history;
    const nowMs = performance.now();
    const canSnapshot = !this.#picture.isComing && nowMs - this.#snapshotMs >= BETWEEN_SNAPSHOTS_MS;
    const action = this.#digests.decide(digestDiffers, canSnapshot, nowMs);
    if (action === 'none') return;
    const text = `after transaction ${hex(zxid)} the leader's digest differs from the local copy's`;
    if (action === 'snapshot') throw new BrokenHistory(`${text}: requesting a snapshot`);
    const advice =
      'replication continues without digest verification. Run `etcd-syncer check` to verify the destination';
    this.#warn(
      new SyncerError('ZOOKEEPER_DIGEST_MISMATCH', `${text}, even after a new snapshot: ${advice}`),
    );
  }

  #warn(warning: SyncerError): void {
    const { errors, logger } = this.#context;
    errors.note(warning);
    logger.warn({ code: warning.code }, warning.message);
  }

  #pass(step: ZooKeeperStep): void {
    const { onStep, waitingBytes } = this.#options;
    onStep(step);
    if (waitingBytes() <= MAX_WAITING_BYTES) return;
    throw new SyncerError('ZOOKEEPER_LEFT', 'too many changes are queued for the destination');
  }

  async #leave(): Promise<void> {
    const visit = this.#visit;
    this.#visit = undefined;
    this.#receivedBefore += visit?.connection.received ?? 0;
    this.#heardMs = visit?.connection.heardMs ?? this.#heardMs;
    await visit?.leave();
    // An unfinished snapshot is discarded with the connection, so the next connection must request
    // a new one.
    if (!this.history.isSettled || this.#picture.isGathering) this.history.forget();
    await this.#picture.abandon();
  }
}
