import { isRetried } from '../ops/error-codes.ts';
import type { ErrorLog } from '../ops/error-log.ts';
import { SyncerError, toSyncerError } from '../ops/errors.ts';
import type { Logger } from '../ops/logger.ts';
import { pause } from '../ops/pause.ts';
import { retry } from '../ops/retry.ts';
import { BrokenHistory, History } from './history.ts';
import { PictureIntake, type PictureIntakeOptions } from './picture-intake.ts';
import { ReadingStep, TransactionStep, type ZooKeeperStep } from './steps.ts';
import type { Port, Visit } from './visit.ts';

/** The least time between two requests for a snapshot, for which a leader reads its whole tree. */
const BETWEEN_SNAPSHOTS_MS = 10_000;
/** Bytes that may wait for the destination. Beyond them we leave the ensemble, and come back when there is room. */
const MAX_WAITING_BYTES = 64 * 1024 * 1024;
const LOOK_MS = 500;
const MAX_DELAY_MS = 2_000;

export interface EnsembleLinkOptions extends Omit<PictureIntakeOptions, 'history'> {
  readonly port: Port;
  /** Bytes that wait for the destination. */
  readonly waitingBytes: () => number;
  /** Drops the steps that no longer wait; called again and again while too many do. */
  readonly makeRoom: () => void;
  readonly errors: ErrorLog;
  readonly logger: Logger;
  /** Called with the next step. While `isPictureComing`, the step comes after that picture. */
  readonly onStep: (step: ZooKeeperStep) => void;
  /** A snapshot begins: transactions behind `history.committed` are not the ensemble's. */
  readonly onSnapshot: () => void;
  /** The ensemble follows the leader whom we have met. */
  readonly onSettled: () => void;
  /** The last transaction that the leader has proposed. */
  readonly onPing: (zxid: number) => void;
}

/**
 * Follows an ensemble through its changes of leaders. It yields the steps behind those that we have or, where the
 * ensemble does not tell what lies between, a picture of the whole.
 */
export class EnsembleLink {
  readonly history = new History();
  readonly #options: EnsembleLinkOptions;
  readonly #picture: PictureIntake;
  #visit: Visit | undefined;
  #epoch = 0;
  #heardMs: number | undefined;
  #receivedBefore = 0;
  #snapshotMs = Number.NEGATIVE_INFINITY;
  #snapshots = 0;

  constructor(options: EnsembleLinkOptions) {
    this.#options = options;
    this.#picture = new PictureIntake({ ...options, history: this.history });
  }

  get isPictureComing(): boolean {
    return this.#picture.isComing;
  }

  /** The address of the server that we follow; undefined = none. */
  get server(): string | undefined {
    return this.#visit?.connection.name;
  }

  /** The epoch of the leader that was followed last; 0 = none yet. */
  get epoch(): number {
    return this.#epoch;
  }

  /** Milliseconds since anything was heard; undefined = nothing yet. */
  get silentMs(): number | undefined {
    const heardMs = this.#visit?.connection.heardMs ?? this.#heardMs;
    return heardMs === undefined ? undefined : performance.now() - heardMs;
  }

  get receivedBytes(): number {
    return this.#receivedBefore + (this.#visit?.connection.received ?? 0);
  }

  /** How many snapshots have come. */
  get snapshots(): number {
    return this.#snapshots;
  }

  /**
   * Follows until the signal is aborted. Errors: its reason, and those that a retry can't mend, such as
   * ZOOKEEPER_UNKNOWN.
   */
  async run(): Promise<never> {
    const { signal, logger, errors } = this.#options;
    try {
      for (;;) {
        await this.#mayJoin();
        const visit = await retry(() => this.#join(), {
          logger,
          signal,
          what: 'join the ZooKeeper ensemble',
          maxDelayMs: MAX_DELAY_MS,
          onRetry: error => errors.note(error),
        });
        await this.#follow(visit);
      }
    } finally {
      await this.#leave();
      await this.#picture.idle();
    }
  }

  /**
   * Waits while there is no room for what would come, and until the ensemble may be asked for a snapshot again: whether it sends
   * one is up to it.
   */
  async #mayJoin(): Promise<void> {
    const { signal, waitingBytes, makeRoom } = this.#options;
    while (waitingBytes() > MAX_WAITING_BYTES / 2) {
      await pause(LOOK_MS, signal);
      makeRoom();
    }
    await pause(this.#snapshotMs + BETWEEN_SNAPSHOTS_MS - performance.now(), signal);
  }

  /** Errors: those of the port. */
  async #join(): Promise<Visit> {
    const { port, signal, onPing } = this.#options;
    const picture = this.#picture;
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
        },
        onNodes: nodes => picture.take(nodes),
        onTransaction: (transaction, isNew) => {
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
        onPing,
      });
    } catch (error) {
      await this.#leave();
      throw error;
    }
    this.#epoch = this.#visit.epoch;
    return this.#visit;
  }

  async #follow(visit: Visit): Promise<void> {
    const { signal, errors, logger } = this.#options;
    const { server } = this;
    logger.info(
      { server, epoch: this.#epoch, as: this.#options.port.way },
      'follows the ZooKeeper ensemble',
    );
    try {
      await visit.follow();
    } catch (cause) {
      signal.throwIfAborted();
      const error = toSyncerError(cause);
      if (!isRetried(error.code)) throw error;
      if (cause instanceof BrokenHistory) this.history.forget();
      errors.note(error);
      logger.warn({ code: error.code, server, error }, 'left the ZooKeeper ensemble');
    } finally {
      await this.#leave();
    }
  }

  #pass(step: ZooKeeperStep): void {
    const { onStep, waitingBytes } = this.#options;
    onStep(step);
    if (waitingBytes() <= MAX_WAITING_BYTES) return;
    throw new SyncerError('ZOOKEEPER_LEFT', 'too much waits for the destination');
  }

  async #leave(): Promise<void> {
    const visit = this.#visit;
    this.#visit = undefined;
    this.#receivedBefore += visit?.connection.received ?? 0;
    this.#heardMs = visit?.connection.heardMs ?? this.#heardMs;
    await visit?.leave();
    // A picture that was held back goes with the connection, and only a new snapshot makes another.
    if (!this.history.isSettled || this.#picture.isGathering) this.history.forget();
    await this.#picture.abandon();
  }
}
