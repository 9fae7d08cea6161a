import { rm } from 'node:fs/promises';
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { errorText } from '../base/errors/errors.ts';
import type { Logger } from '../base/logger.ts';
import { WireError } from '../etcd/wire/cursor.ts';
import type { Message } from '../etcd/wire/types.ts';
import type { HeardTerms } from './heard-terms.ts';
import {
  NotTaken,
  type ReceivedSnapshot,
  receiveSnapshot,
  type SnapshotReceiverOptions,
} from './snapshot-receiver.ts';
import type { SnapshotTransfer, TransportEvents, TransportStats } from './types.ts';

const MAX_REFUSAL_DOUBLINGS = 3;
const MAX_REFUSAL_MS = 60 * 60_000;
/** How long a snapshot that comes at a bad moment waits for its answer: the next one would come at once. */
const BUSY_MS = 5_000;

export interface SnapshotRouteOptions {
  readonly receiver: SnapshotReceiverOptions;
  readonly terms: HeardTerms;
  readonly stats: TransportStats;
  readonly logger: Logger;
  /** How long no snapshot is taken after the first refusal. */
  readonly refusalMs: number;
  readonly onSnapshot: (message: Message, file: string) => Promise<void>;
  readonly onComing?: TransportEvents['onSnapshotComing'];
  readonly onTaken?: TransportEvents['onSnapshotTaken'];
  /** Called before the sender hears of the refusal. */
  readonly onRefused: TransportEvents['onSnapshotRefused'];
  readonly refuse: (response: ServerResponse, status: number, reason: string) => void;
}

/**
 * POST /raft/snapshot, one at a time. A leader that is refused sends the whole database again as soon as we answer a
 * heartbeat: our owner has to leave it without answers for a while, longer each time in a row, and no shorter than the
 * transfer took. Its request must not be kept waiting instead: a leader trims no log while a snapshot is under way (etcdserver
 * inflightSnapshots).
 */
export class SnapshotRoute {
  readonly #options: SnapshotRouteOptions;
  /** Connection of the snapshot that is being received, or looked at. */
  #sender: Socket | undefined;
  #transfer: Transfer | undefined;
  #refusals = 0;
  #refusedUntilMs = 0;

  constructor(options: SnapshotRouteOptions) {
    this.#options = options;
  }

  /** A snapshot is being received, or looked at. */
  get isBusy(): boolean {
    return this.#sender !== undefined;
  }

  /** Bytes received of the current or last snapshot. */
  get receivedBytes(): number {
    return this.#transfer?.receivedBytes() ?? 0;
  }

  handle(request: IncomingMessage, response: ServerResponse): void {
    const { logger } = this.#options;
    // Kept here: `request.socket` may be gone once the request is broken off.
    const { socket } = request;
    const waitMs = this.#refusedUntilMs - performance.now();
    // We do not answer the leader that was refused, so this is a new leader: it has to wait as well.
    if (waitMs > 0) this.#options.onRefused(undefined, waitMs);
    // A second sender is most likely a leader that has just lost its office.
    const work =
      this.isBusy || waitMs > 0 ? this.#refuseLater(response) : this.#take(request, response);
    work.catch((error: unknown) => {
      logger.error({ code: 'INTERNAL', error }, 'a request on the peer port failed');
      socket.destroy();
    });
  }

  async #take(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { logger, stats, receiver, onSnapshot, refuse } = this.#options;
    const { socket } = request;
    const startMs = performance.now();
    const transfer = new Transfer(request);
    let received: ReceivedSnapshot;
    this.#sender = socket;
    this.#transfer = transfer;
    try {
      this.#options.onComing?.(transfer);
      received = await receiveSnapshot(request, receiver).finally(() => transfer.end());
      stats.receivedBytes += received.bytes;
      stats.receivedMessages += 1;
      const { index, term } = received.message.snapshot ?? {};
      logger.info({ index, term, bytes: received.bytes }, 'received a snapshot');
      await this.#requireShownTerm(received);
      await onSnapshot(received.message, received.file);
    } catch (error) {
      this.#sender = undefined;
      const tookMs = performance.now() - startMs;
      const reason = error instanceof NotTaken ? error.cause : transfer.reason;
      if (reason !== undefined) {
        this.#refused(reason, Math.max(tookMs, transfer.restMs));
        return;
      }
      if (socket.destroyed) {
        logger.warn({ reason: errorText(error) }, 'a snapshot was broken off');
        return;
      }
      // Anybody may have sent what is no snapshot of a member.
      if (!(error instanceof WireError)) this.#refused(error, tookMs);
      refuse(response, 500, errorText(error));
      return;
    }
    this.#sender = undefined;
    this.#refusals = 0;
    await this.#options.onTaken?.();
    response.writeHead(204).end();
  }

  /** @param leastMs lower bound of the wait: how long the transfer took, or the rest that the sender is to have */
  #refused(error: unknown, leastMs = 0): void {
    const { refusalMs, onRefused } = this.#options;
    const doublings = Math.min(this.#refusals, MAX_REFUSAL_DOUBLINGS);
    const waitMs = Math.min(Math.max(refusalMs, leastMs) * 2 ** doublings, MAX_REFUSAL_MS);
    this.#refusals += 1;
    this.#refusedUntilMs = performance.now() + waitMs;
    onRefused(error, waitMs);
  }

  /** Waits for a member to show the snapshot's term: a snapshot may come before the first heartbeat on a new stream. */
  async #requireShownTerm({ message, file }: ReceivedSnapshot): Promise<void> {
    const term = Math.max(message.term, message.snapshot?.term ?? 0);
    if (await this.#options.terms.isShown(term)) return;
    await rm(file, { force: true });
    throw new WireError(`snapshot of term ${term}, which no member has shown`, 0);
  }

  /** Answers 503 after BUSY_MS; the connection may be gone by then. */
  async #refuseLater(response: ServerResponse): Promise<void> {
    await new Promise<void>(resolve => {
      const timer = setTimeout(resolve, BUSY_MS);
      response.once('close', () => {
        clearTimeout(timer);
        resolve();
      });
    });
    // Our disk hangs, most likely, and the leader would send again and again.
    if (!response.destroyed && this.#sender?.destroyed === true) {
      this.#refused(new Error('the one before is still being written or checked'));
    }
    this.#options.refuse(response, 503, 'no snapshot is taken just now');
  }
}

/** Our owner's view of a snapshot request whose body is being received. */
class Transfer implements SnapshotTransfer {
  readonly from: bigint;
  readonly #socket: Socket;
  readonly #startBytes: number;
  readonly #end = new AbortController();
  /** Why our owner has broken it off. */
  reason: Error | undefined;
  restMs = 0;

  constructor({ headers, socket }: IncomingMessage) {
    this.from = BigInt(`0x${String(headers['x-server-from'])}`);
    this.#socket = socket;
    this.#startBytes = socket.bytesRead;
  }

  get ended(): AbortSignal {
    return this.#end.signal;
  }

  receivedBytes = (): number => this.#socket.bytesRead - this.#startBytes;

  breakOff(reason: Error, restMs = 0): void {
    if (this.ended.aborted) return;
    this.reason = reason;
    this.restMs = restMs;
    this.#socket.destroy();
  }

  end(): void {
    this.#end.abort();
  }
}
