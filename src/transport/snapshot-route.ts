import { rm } from 'node:fs/promises';
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { errorText } from '../base/errors/errors.ts';
import type { Logger } from '../base/logger.ts';
import { backoffMs } from '../base/util/backoff.ts';
import { WireError } from '../etcd/wire/cursor.ts';
import type { Message } from '../etcd/wire/types.ts';
import {
  type ReceivedSnapshot,
  receiveSnapshot,
  type SnapshotReceiverOptions,
  SnapshotWriteError,
} from './snapshot-receiver.ts';
import type { TermVerifier } from './term-verifier.ts';
import type {
  SnapshotObserver,
  SnapshotTransfer,
  TransportEvents,
  TransportStats,
} from './types.ts';

/** The backoff grows to at most this multiple of its first value. */
const MAX_REFUSAL_GROWTH = 8;
const MAX_REFUSAL_MS = 60 * 60_000;
/**
 * Delay before refusing a snapshot that cannot be accepted now. Without it, the leader would resend
 * immediately.
 */
const BUSY_MS = 5_000;
/** Time for a response to reach the sender. Closing a connection with unread data resets it. */
const DISMISS_MS = 2_000;

export interface SnapshotRouteOptions {
  readonly receiver: SnapshotReceiverOptions;
  readonly terms: TermVerifier;
  readonly stats: TransportStats;
  readonly logger: Logger;
  /** How long snapshots are refused after the first failure. */
  readonly refusalMs: number;
  readonly onSnapshot: (message: Message, file: string) => Promise<void>;
  readonly onStarted?: TransportEvents['onSnapshotStarted'];
  readonly onAccepted?: TransportEvents['onSnapshotAccepted'];
  /** Called before the refusal is sent. */
  readonly onRefused: TransportEvents['onSnapshotRefused'];
  readonly refuse: (response: ServerResponse, status: number, reason: string) => void;
}

/**
 * Handles POST /raft/snapshot, by which the source's leader sends its database to the learner, one
 * request at a time. After a refusal, the leader resends the whole database as soon as a heartbeat
 * is answered. `onRefused` therefore tells the learner to ignore the leader for a backoff period,
 * which grows with each consecutive refusal and is at least as long as the transfer took. Holding
 * the request open instead is not an option: a leader does not compact its log while a snapshot is
 * in flight (etcdserver inflightSnapshots).
 */
export class SnapshotRoute {
  readonly #options: SnapshotRouteOptions;
  /** The connection of the snapshot that is being received or checked. */
  #sender: Socket | undefined;
  #transfer: Transfer | undefined;
  #refusals = 0;
  #refusedUntilMs = 0;

  constructor(options: SnapshotRouteOptions) {
    this.#options = options;
  }

  /** True while a snapshot is being received or checked. */
  get isBusy(): boolean {
    return this.#sender !== undefined;
  }

  /** Bytes received of the current or last snapshot. */
  get receivedBytes(): number {
    return this.#transfer?.receivedBytes() ?? 0;
  }

  handle(request: IncomingMessage, response: ServerResponse): void {
    const { logger } = this.#options;
    // Save the socket now: `request.socket` may be unset once the request is aborted.
    const { socket } = request;
    const waitMs = this.#refusedUntilMs - performance.now();
    // The learner is ignoring the leader that was refused, so a snapshot during the backoff must be
    // from a new leader. That one has to be ignored too.
    if (waitMs > 0) this.#options.onRefused(undefined, waitMs);
    // A second sender is most likely a leader that has just been deposed.
    const work =
      this.isBusy || waitMs > 0 ? this.#refuseLater(response) : this.#receive(request, response);
    work.catch((error: unknown) => {
      logger.error({ code: 'INTERNAL', error }, 'a request on the peer port failed');
      socket.destroy();
    });
  }

  async #receive(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { logger, stats, receiver, onSnapshot, refuse } = this.#options;
    const { socket } = request;
    const startMs = performance.now();
    const transfer = new Transfer(request, response);
    let received: ReceivedSnapshot;
    this.#sender = socket;
    this.#transfer = transfer;
    try {
      this.#options.onStarted?.(transfer);
      received = await receiveSnapshot(request, receiver, transfer.observer).finally(() =>
        transfer.end(),
      );
      stats.receivedBytes += received.bytes;
      stats.receivedMessages += 1;
      const { index, term } = received.message.snapshot ?? {};
      logger.info({ index, term, bytes: received.bytes }, 'received a snapshot');
      await this.#requireConfirmedTerm(received);
      await onSnapshot(received.message, received.file);
    } catch (error) {
      this.#sender = undefined;
      if (transfer.isDismissed) {
        this.#refusals = 0;
        return;
      }
      const tookMs = performance.now() - startMs;
      const reason = error instanceof SnapshotWriteError ? error.cause : transfer.reason;
      if (reason !== undefined) {
        this.#startBackoff(reason, Math.max(tookMs, transfer.backoffMs));
        return;
      }
      if (socket.destroyed) {
        logger.warn({ reason: errorText(error) }, 'a snapshot transfer was interrupted');
        return;
      }
      // A malformed body could be from any client, so it must not start a backoff.
      if (!(error instanceof WireError)) this.#startBackoff(error, tookMs);
      refuse(response, 500, errorText(error));
      return;
    }
    this.#sender = undefined;
    this.#refusals = 0;
    await this.#options.onAccepted?.();
    response.writeHead(204).end();
  }

  /**
   * Starts the backoff.
   *
   * @param minWaitMs lower bound on the wait: the transfer's duration, or the backoff passed to
   *   `SnapshotTransfer.abort`
   */
  #startBackoff(error: unknown, minWaitMs = 0): void {
    const { refusalMs, onRefused } = this.#options;
    const firstMs = Math.max(refusalMs, minWaitMs);
    const maxMs = Math.min(firstMs * MAX_REFUSAL_GROWTH, MAX_REFUSAL_MS);
    this.#refusals += 1;
    const waitMs = backoffMs(this.#refusals, { firstMs, maxMs });
    this.#refusedUntilMs = performance.now() + waitMs;
    onRefused(error, waitMs);
  }

  /**
   * Throws unless the snapshot's term is also seen on a trusted channel, since any client can POST
   * in a member's name (see TermVerifier). Waits briefly, because a snapshot may arrive before the
   * first heartbeat on a new stream.
   */
  async #requireConfirmedTerm({ message, file }: ReceivedSnapshot): Promise<void> {
    const term = Math.max(message.term, message.snapshot?.term ?? 0);
    if (await this.#options.terms.waitForTerm(term)) return;
    await rm(file, { force: true });
    throw new WireError(`no member has confirmed the snapshot's term ${term}`, 0);
  }

  /** Responds with 503 after BUSY_MS, unless the connection has closed by then. */
  async #refuseLater(response: ServerResponse): Promise<void> {
    await new Promise<void>(resolve => {
      const timer = setTimeout(resolve, BUSY_MS);
      response.once('close', () => {
        clearTimeout(timer);
        resolve();
      });
    });
    // The previous sender has disconnected, but its snapshot is still being processed. The local
    // disk is most likely hung, and without a backoff the leader would keep resending.
    if (!response.destroyed && this.#sender?.destroyed === true) {
      this.#startBackoff(new Error('the previous snapshot is still being written or checked'));
    }
    this.#options.refuse(response, 503, 'no snapshot is taken just now');
  }
}

/** The handle through which the raft source observes and aborts a snapshot transfer. */
class Transfer implements SnapshotTransfer {
  readonly from: bigint;
  readonly #socket: Socket;
  readonly #response: ServerResponse;
  readonly #startBytes: number;
  readonly #end = new AbortController();
  /** The reason that was passed to `abort`. */
  reason: Error | undefined;
  backoffMs = 0;
  observer: SnapshotObserver | undefined;
  isDismissed = false;

  constructor({ headers, socket }: IncomingMessage, response: ServerResponse) {
    this.from = BigInt(`0x${String(headers['x-server-from'])}`);
    this.#socket = socket;
    this.#response = response;
    this.#startBytes = socket.bytesRead;
    response.once('close', () => this.end());
  }

  get ended(): AbortSignal {
    return this.#end.signal;
  }

  receivedBytes = (): number => this.#socket.bytesRead - this.#startBytes;

  abort(reason: Error, minWaitMs = 0): void {
    if (this.ended.aborted) return;
    this.reason = reason;
    this.backoffMs = minWaitMs;
    this.#socket.destroy();
  }

  observe(observer: SnapshotObserver): void {
    this.observer = observer;
  }

  /** After a broken connection instead, the member would count the learner as inactive. */
  async dismiss(): Promise<void> {
    this.isDismissed = true;
    this.#response.writeHead(204).end();
    await sleep(DISMISS_MS, undefined, { ref: false });
    this.#socket.destroy();
  }

  end(): void {
    this.#end.abort();
  }
}
