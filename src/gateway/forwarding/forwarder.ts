import { readFile } from 'node:fs/promises';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { errorText, systemCode } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { listenOn } from '../../base/net/listen.ts';
import { startRepeating } from '../../base/util/pause.ts';
import { Connection, type ConnectionOwner } from './connection.ts';
import { BufferPool } from './pump.ts';
import { readDeliveries } from './silent-paths.ts';
import { SOCKET_OPTIONS, type Target, Targets } from './targets.ts';

export type { Target };

/** All clients reconnect at once after a failover, and a dropped SYN costs one a second. */
const BACKLOG = 4_096;
const WARNING_INTERVAL_MS = 60_000;
/** A dead path is noticed after three of these. Go's clients give up after 10 s or more. */
const DELIVERY_CHECK_MS = 1_500;

interface Counters {
  accepted: number;
  /** Closed on arrival, because of the limit. */
  rejected: number;
  /** Closed because no member was available in time. */
  expired: number;
  connectFailures: number;
  /** Closed by `disconnect` or `drain`, or because their path had died. */
  disconnected: number;
  /** From clients to members. */
  sentBytes: number;
  receivedBytes: number;
}

export interface ForwarderStats extends Readonly<Counters> {
  readonly limit: number;
  /** Includes those that are waiting. */
  readonly open: number;
  readonly waiting: number;
}

/** Spreads TCP connections over the targets that it is given, and holds them while it has none. */
export class Forwarder {
  readonly #logger: Logger;
  readonly #targets: Targets;
  readonly #server = createServer({ ...SOCKET_OPTIONS, pauseOnConnect: true }, socket =>
    this.#accept(socket),
  );
  /** Held, or with a connect in flight. */
  readonly #waiting = new Set<Connection>();
  readonly #forwarding = new Set<Connection>();
  readonly #counters: Counters = {
    accepted: 0,
    rejected: 0,
    expired: 0,
    connectFailures: 0,
    disconnected: 0,
    sentBytes: 0,
    receivedBytes: 0,
  };
  readonly #owner: ConnectionOwner = {
    pool: new BufferPool(),
    countSent: bytes => {
      this.#counters.sentBytes += bytes;
    },
    countReceived: bytes => {
      this.#counters.receivedBytes += bytes;
    },
    onFirstRead: connection => this.#dispatch(connection),
    onForwarding: connection => {
      this.#waiting.delete(connection);
      this.#forwarding.add(connection);
    },
    onConnectFailed: (connection, target, error) => {
      this.#counters.connectFailures++;
      this.#targets.markFailed(target, error);
      this.#dispatch(connection);
    },
    onHoldExpired: connection => {
      this.#counters.expired++;
      connection.reset();
    },
    onClosed: connection => {
      this.#waiting.delete(connection);
      this.#forwarding.delete(connection);
    },
  };
  readonly #stalls = new StallWatch();
  #checking: AsyncDisposable | undefined;
  #limit: number;
  #nextWarningMs = 0;

  constructor(options: { readonly maxConnections: number; readonly logger: Logger }) {
    this.#limit = options.maxConnections;
    this.#logger = options.logger;
    this.#targets = new Targets(options.logger, () => this.#dispatchWaiting());
  }

  /** Returns the port, or rejects with the system's error. */
  async listen({ host, port }: { readonly host: string; readonly port: number }): Promise<number> {
    const limit = await connectionsWithinFileLimit();
    if (limit < this.#limit) {
      this.#limit = limit;
      const text = 'the limit on open files is too low for --max-connections: raise `ulimit -n`';
      this.#logger.warn({ limit }, text);
    }
    await listenOn(this.#server, host, port, BACKLOG);
    this.#server.on('error', error => this.#countRejection(errorText(error)));
    this.#checking = startRepeating(() => this.#closeDeadPaths(), DELIVERY_CHECK_MS);
    return (this.#server.address() as AddressInfo).port;
  }

  /** Sets where new and waiting connections go. Those that have reached a member stay there. */
  setTargets(targets: readonly Target[]): void {
    this.#targets.replace(targets);
    this.#dispatchWaiting();
  }

  /** Resets the connections to matching members, and returns their number. Call `setTargets` first. */
  disconnect(matches: (target: Target) => boolean): number {
    const connections = this.#connectedTo(matches);
    for (const connection of connections) this.#disconnect(connection);
    return connections.length;
  }

  /** Like `disconnect`, but spread evenly over a time. A second call postpones nothing. */
  drain(matches: (target: Target) => boolean, overMs: number): number {
    const connections = this.#connectedTo(matches);
    for (const [index, connection] of connections.entries()) {
      const delayMs = Math.round((overMs * (index + 1)) / connections.length);
      connection.setDeadline(delayMs, () => this.#disconnect(connection));
    }
    return connections.length;
  }

  stats(): ForwarderStats {
    const waiting = this.#waiting.size;
    return { ...this.#counters, limit: this.#limit, open: this.#open, waiting };
  }

  /** Stops listening, and resets every connection. */
  async close(): Promise<void> {
    this.#targets.replace([]);
    for (const connection of [...this.#waiting, ...this.#forwarding]) connection.reset();
    this.#stalls[Symbol.dispose]();
    await this.#checking?.[Symbol.asyncDispose]();
    if (this.#server.listening) await this.#server[Symbol.asyncDispose]();
  }

  get #open(): number {
    return this.#waiting.size + this.#forwarding.size;
  }

  #accept(socket: Socket): void {
    if (this.#open >= this.#limit) {
      socket.destroy();
      this.#countRejection(`all ${this.#limit} connections are in use: raise --max-connections`);
      return;
    }
    this.#counters.accepted++;
    const connection = new Connection(socket, this.#owner, this.#stalls.hasJustStalled);
    this.#waiting.add(connection);
    this.#dispatch(connection);
  }

  async #closeDeadPaths(): Promise<void> {
    const unanswered = [...this.#forwarding].filter(connection => connection.isUnanswered());
    if (unanswered.length === 0) return;
    try {
      const deliveryAt = await readDeliveries();
      const dead = unanswered.filter(each => each.checkDelivery(deliveryAt) === 'lost');
      for (const connection of dead) this.#disconnect(connection);
      if (dead.length > 0)
        this.#logger.warn(
          { closed: dead.length },
          'closed connections whose path to a member has died',
        );
    } catch (error) {
      this.#logger.debug({ reason: errorText(error) }, 'could not check for dead connections');
    }
  }

  #countRejection(reason: string): void {
    const rejected = ++this.#counters.rejected;
    if (performance.now() < this.#nextWarningMs) return;
    this.#nextWarningMs = performance.now() + WARNING_INTERVAL_MS;
    this.#logger.warn({ reason, rejected }, 'rejecting connections');
  }

  #dispatchWaiting(): void {
    for (const connection of this.#waiting) this.#dispatch(connection);
  }

  #dispatch(connection: Connection): void {
    if (connection.target !== undefined && this.#targets.isUsable(connection.target)) return;
    connection.cancelConnect();
    const target = this.#targets.next(connection.protocol);
    if (target !== undefined) connection.connect(target);
  }

  #connectedTo(matches: (target: Target) => boolean): Connection[] {
    return [...this.#forwarding].filter(({ target }) => target !== undefined && matches(target));
  }

  #disconnect(connection: Connection): void {
    this.#counters.disconnected++;
    connection.reset();
  }
}

/** For reading the records, the stored state, probes and the HTTP port. */
const RESERVED_FILES = 256;

/**
 * How many connections fit into the limit on open files. A gateway that ran out of files could no
 * longer read the primary record.
 */
async function connectionsWithinFileLimit(): Promise<number> {
  const limits = await readFile('/proc/self/limits', 'utf8').catch(error => {
    if (systemCode(error) === 'ENOENT') return '';
    throw error;
  });
  const files = Number(/^Max open files +(\d+)/m.exec(limits)?.[1] ?? Number.POSITIVE_INFINITY);
  return Math.floor((files - Math.min(RESERVED_FILES, files / 2)) / 2);
}

const BEAT_MS = 250;
/** Also how long the listen queue may take to empty afterwards. */
const STALL_MS = 500;

/**
 * Notices that the process was frozen or starved of CPU. The kernel accepts connections meanwhile, so
 * their clients may have given up long before the gateway sees them.
 */
class StallWatch implements Disposable {
  readonly #timer = setInterval(() => this.#beat(), BEAT_MS).unref();
  #beatMs = performance.now();
  #stalledMs = Number.NEGATIVE_INFINITY;

  get hasJustStalled(): boolean {
    this.#beat();
    return this.#beatMs - this.#stalledMs < STALL_MS;
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
  }

  #beat(): void {
    const nowMs = performance.now();
    if (nowMs - this.#beatMs > STALL_MS) this.#stalledMs = nowMs;
    this.#beatMs = nowMs;
  }
}
