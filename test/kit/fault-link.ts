import { connect, createServer, type Server, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Uplink } from './uplink.ts';

/** The most bytes buffered per direction before the sender is paused. */
const MAX_WAITING_BYTES = 4 * 1024 * 1024;
/**
 * The most bytes queued for a shared uplink. Without a limit, the sender would be drained at
 * loopback speed.
 */
const MAX_QUEUED_BYTES = 256 * 1024;
const HEAD_BYTES = 8 * 1024;

/** Network faults to inject. Each is off unless set. */
export interface LinkFaults {
  /**
   * Silently blocks this direction. Data sent in the meantime arrives late, when the fault is
   * cleared, as it would with TCP retransmission.
   */
  readonly holds?: 'requests' | 'answers' | 'both';
  /** One-way delay in milliseconds. */
  readonly delayMs?: number;
  /**
   * The probability, from 0 to 1, that a chunk resets its connection instead of being forwarded.
   */
  readonly resets?: number;
  /** A bandwidth limit for each direction of each connection. */
  readonly bytesPerSecond?: number;
  /** Bandwidth that a direction shares with all other users of the same uplink. */
  readonly uplinks?: Partial<Readonly<Record<Direction, Uplink>>>;
  /** Closes a connection once its client has sent more than this many bytes. */
  readonly cutsAfterBytes?: number;
}

/** The traffic of one connection, by direction. */
export interface RecordedConnection {
  /** From the client. */
  readonly sent: Buffer[];
  /** From the server. */
  readonly answered: Buffer[];
  /** True if the server closed or reset the connection before the client did. */
  isClosedByServer: boolean;
}

export interface LinkOptions {
  /** Returns numbers from 0 to 1, for `resets`. Defaults to Math.random. */
  readonly random?: () => number;
  /** Keeps all traffic in `recorded`. */
  readonly records?: boolean;
  /** The loopback address to listen on. Defaults to any free port of 127.0.0.1. */
  readonly address?: { readonly host: string; readonly port: number };
}

/**
 * Limits faults to connections whose X-Server-From is one of these member IDs, or whose first
 * requests satisfy this predicate; undefined = all connections.
 */
export type AffectedMembers = readonly string[] | ((head: string) => boolean) | undefined;

/** A TCP proxy on loopback that injects network faults in front of one server port. */
export class FaultLink {
  /** Every connection since the start, if `records` is set. */
  readonly recorded: RecordedConnection[] = [];
  /** The server's URL. Mutable, because a link may be started before the server's port is known. */
  target: string;
  readonly #server: Server;
  readonly #connections = new Set<Connection>();
  readonly #options: LinkOptions;
  #cuts = 0;
  #faults: LinkFaults = {};
  #members: AffectedMembers;
  #changed: () => void = () => undefined;
  #change: Promise<void>;

  private constructor(server: Server, target: string, options: LinkOptions) {
    this.#server = server;
    this.target = target;
    this.#options = options;
    this.#change = new Promise(resolve => {
      this.#changed = resolve;
    });
  }

  static async start(target = '', options: LinkOptions = {}): Promise<FaultLink> {
    const server = createServer({ allowHalfOpen: true });
    const link = new FaultLink(server, target, options);
    server.on('connection', client => link.#accept(client));
    await new Promise<void>((resolve, reject) => {
      server.once('error', reject);
      server.listen(options.address ?? { host: '127.0.0.1', port: 0 }, resolve);
    });
    return link;
  }

  get url(): string {
    const address = this.#server.address();
    if (address === null || typeof address === 'string') throw new Error('the link has no port');
    return `http://${address.address}:${address.port}`;
  }

  /** Replaces the current faults. `{}` restores a healthy network. */
  set(faults: LinkFaults, members?: AffectedMembers): void {
    this.#faults = faults;
    this.#members = members;
    this.#wakeAll();
  }

  /** Whether any client has sent this text so far. Requires `records`. */
  hasSent(text: string): boolean {
    return this.recorded.some(({ sent }) => sent.some(chunk => chunk.includes(text)));
  }

  /** The number of connections that `cutsAfterBytes` has closed. */
  get cuts(): number {
    return this.#cuts;
  }

  /** Silently drops the server's responses on existing connections. New connections work. */
  mute(): void {
    for (const connection of this.#connections) connection.mute();
  }

  /**
   * Closes the server side of existing connections without notifying the client. New connections
   * work.
   */
  halfOpen(): void {
    for (const connection of this.#connections) connection.makeHalfOpen();
  }

  /** Resets the half-open connections, as when a TCP keepalive is answered with a reset. */
  endHalfOpen(): void {
    for (const connection of this.#connections) if (connection.isHalfOpen) connection.reset();
  }

  /** Closes the connections that `holds` is blocking, so that their data never arrives. */
  dropHeld(): void {
    for (const connection of this.#connections) if (connection.isHeld) connection.destroy();
  }

  /** Resets all existing connections. */
  reset(): void {
    for (const connection of this.#connections) connection.reset();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const closed = new Promise<void>(resolve => this.#server.close(() => resolve()));
    for (const connection of this.#connections) connection.destroy();
    this.#wakeAll();
    await closed;
  }

  #wakeAll(): void {
    this.#changed();
    this.#change = new Promise(resolve => {
      this.#changed = resolve;
    });
  }

  #accept(client: Socket): void {
    const { hostname: host, port } = new URL(this.target);
    const server = connect({ host, port: Number(port), allowHalfOpen: true });
    const { random = Math.random, records = false } = this.#options;
    const recorded = records ? { sent: [], answered: [], isClosedByServer: false } : undefined;
    if (recorded !== undefined) this.recorded.push(recorded);
    const connection = new Connection(client, server, {
      faultsOf: (from, head) => this.#faultsOf(from, head),
      change: () => this.#change,
      random,
      recorded,
      onCut: () => {
        this.#cuts += 1;
      },
      onClosed: () => this.#connections.delete(connection),
    });
    this.#connections.add(connection);
  }

  /** @param from the ID of the member that dialed; '' if unknown */
  #faultsOf(from: string, head: string): LinkFaults {
    const members = this.#members;
    if (members === undefined) return this.#faults;
    const isAffected = typeof members === 'function' ? members(head) : members.includes(from);
    return isAffected ? this.#faults : {};
  }
}

interface ConnectionOptions {
  readonly faultsOf: (from: string, head: string) => LinkFaults;
  /** Resolves when the faults change. */
  readonly change: () => Promise<void>;
  readonly random: () => number;
  readonly recorded: RecordedConnection | undefined;
  readonly onCut: () => void;
  readonly onClosed: () => void;
}

type Direction = 'requests' | 'answers';

class Connection {
  readonly #client: Socket;
  readonly #server: Socket;
  readonly #options: ConnectionOptions;
  /** The ID of the member that dialed, in hex; '' until it has identified itself. */
  #from = '';
  #head = '';
  #isHalfOpen = false;
  #isMute = false;
  #sentBytes = 0;

  constructor(client: Socket, server: Socket, options: ConnectionOptions) {
    this.#client = client;
    this.#server = server;
    this.#options = options;
    for (const event of ['end', 'error']) {
      server.once(event, () => {
        const isFirst = !client.readableEnded && !client.destroyed;
        if (isFirst && options.recorded !== undefined) options.recorded.isClosedByServer = true;
      });
    }
    for (const socket of [client, server]) {
      socket.setNoDelay(true);
      socket.on('error', () => this.#onSocketClosed());
      socket.on('close', () => this.#onSocketClosed());
    }
    client.on('data', (chunk: Buffer) => {
      this.#sentBytes += chunk.length;
      this.#readHead(chunk);
      options.recorded?.sent.push(chunk);
    });
    server.on('data', (chunk: Buffer) => options.recorded?.answered.push(chunk));
    this.#pump(client, server, 'requests');
    this.#pump(server, client, 'answers');
  }

  mute(): void {
    this.#isMute = true;
  }

  get isHeld(): boolean {
    return this.#faults.holds !== undefined;
  }

  get isHalfOpen(): boolean {
    return this.#isHalfOpen;
  }

  makeHalfOpen(): void {
    this.#isHalfOpen = true;
    this.#server.destroy();
  }

  reset(): void {
    this.#client.resetAndDestroy();
    this.#server.resetAndDestroy();
  }

  destroy(): void {
    this.#client.destroy();
    this.#server.destroy();
    this.#options.onClosed();
  }

  get #faults(): LinkFaults {
    return this.#options.faultsOf(this.#from, this.#head);
  }

  #onSocketClosed(): void {
    if ((this.#isHalfOpen || this.#isMute) && !this.#client.destroyed) return;
    this.destroy();
  }

  /** Closes the connection and returns true when the client first exceeds `cutsAfterBytes`. */
  #isCut(): boolean {
    const { cutsAfterBytes = Number.POSITIVE_INFINITY } = this.#faults;
    if (this.#sentBytes <= cutsAfterBytes || this.#client.destroyed) return false;
    this.destroy();
    this.#options.onCut();
    return true;
  }

  /** A peer identifies itself in its first request, which then applies to the whole connection. */
  #readHead(chunk: Buffer): void {
    if (this.#from !== '' || this.#head.length > HEAD_BYTES) return;
    this.#head += chunk.toString('latin1');
    // A stream request without X-Raft-To only probes a learner's membership. It carries that
    // learner's ID but can come from any process, so it is not attributed to the member.
    const isProbe = /^GET \/raft\/stream\/.*(?:\r\n(?!X-Raft-To:).+)*\r\n\r\n/im.test(this.#head);
    const from = /^X-Server-From: ([0-9a-f]+)\r$/im.exec(this.#head)?.[1] ?? '';
    this.#from = isProbe ? '' : from;
  }

  /** Forwards one direction, in order, applying the faults to each chunk. */
  #pump(from: Socket, to: Socket, direction: Direction): void {
    const waiting: { readonly chunk: Buffer | undefined; readonly atMs: number }[] = [];
    let bytes = 0;
    let isRunning = false;
    let queuedBytes = 0;
    let sent = Promise.resolve();
    const run = async (): Promise<void> => {
      isRunning = true;
      for (let next = waiting.shift(); next !== undefined; next = waiting.shift()) {
        await this.#waitUntilDeliverable(next.atMs, next.chunk?.length ?? 0, direction);
        bytes -= next.chunk?.length ?? 0;
        if (bytes < MAX_WAITING_BYTES && queuedBytes < MAX_QUEUED_BYTES) from.resume();
        if (to.destroyed || this.#isCut()) continue;
        if (this.#isMute && direction === 'answers') continue;
        if (next.chunk === undefined) to.end();
        else if (this.#options.random() < (this.#faults.resets ?? 0)) this.reset();
        else to.write(next.chunk);
      }
      isRunning = false;
    };
    const take = (chunk: Buffer | undefined): void => {
      const uplink = this.#faults.uplinks?.[direction];
      if (uplink === undefined && queuedBytes === 0) {
        arrive(chunk);
        return;
      }
      const length = chunk?.length ?? 0;
      queuedBytes += length;
      if (queuedBytes >= MAX_QUEUED_BYTES) from.pause();
      sent = sent.then(async () => {
        await uplink?.send(length);
        queuedBytes -= length;
        if (queuedBytes < MAX_QUEUED_BYTES) from.resume();
        arrive(chunk);
      });
    };
    const arrive = (chunk: Buffer | undefined): void => {
      waiting.push({ chunk, atMs: performance.now() });
      bytes += chunk?.length ?? 0;
      if (bytes >= MAX_WAITING_BYTES) from.pause();
      if (!isRunning) void run();
    };
    from.on('data', take);
    from.on('end', () => take(undefined));
  }

  async #waitUntilDeliverable(atMs: number, bytes: number, direction: Direction): Promise<void> {
    const { delayMs = 0, bytesPerSecond } = this.#faults;
    const waitMs = atMs + delayMs - performance.now();
    if (waitMs > 0) await sleep(waitMs);
    if (bytesPerSecond !== undefined) await sleep((1_000 * bytes) / bytesPerSecond);
    while ([direction, 'both'].includes(this.#faults.holds ?? '')) {
      if (this.#client.destroyed && this.#server.destroyed) return;
      await this.#options.change();
    }
  }
}
