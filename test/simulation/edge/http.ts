import { EventEmitter } from 'node:events';
import { currentHost } from '../machine/scheduler.ts';
import { type Head, type Packet, Socket, systemError } from '../machine/socket.ts';
import { abortError } from './abort.ts';

/* The parts of node:http that replica mode and the modelled members use. */

type Headers = Readonly<Record<string, string | number>>;

export class IncomingMessage extends EventEmitter {
  readonly socket: Socket;
  readonly method: string;
  readonly url: string;
  readonly statusCode: number;
  readonly headers: Readonly<Record<string, string>>;
  complete = false;
  readableEnded = false;
  readonly #unread: Buffer[] = [];
  #isResumed = false;
  #error: Error | undefined;
  #wake: (() => void) | undefined;

  constructor(socket: Socket, head: Head) {
    super();
    this.socket = socket;
    this.method = head.method;
    this.url = head.url;
    this.statusCode = head.status;
    this.headers = head.headers;
  }

  receive({ chunk, isLast }: Packet): void {
    const isFlowing = this.#isResumed || this.listenerCount('data') > 0;
    this.complete = isLast;
    if (chunk !== undefined && isFlowing) this.emit('data', chunk);
    else if (chunk !== undefined) this.#unread.push(chunk);
    if (isLast && isFlowing) this.#end();
    if (isLast || !isFlowing) this.#wake?.();
  }

  closed(error: Error | undefined): void {
    this.#error = error ?? (this.complete ? undefined : systemError('ECONNRESET', 'aborted'));
    this.#wake?.();
    this.emit('close');
  }

  /** There is no flow control. */
  pause(): void {}

  resume(): void {
    this.#isResumed = true;
  }

  destroy(error?: Error): void {
    this.socket.destroy(error);
  }

  async readAll(): Promise<Buffer> {
    while (!this.complete) await this.#more();
    return Buffer.concat(this.#unread);
  }

  [Symbol.asyncIterator](): AsyncIterator<Buffer, undefined> {
    return { next: () => this.#next() };
  }

  async #next(): Promise<IteratorResult<Buffer, undefined>> {
    while (this.#unread.length === 0 && !this.complete) await this.#more();
    const value = this.#unread.shift();
    if (value !== undefined) return { done: false, value };
    this.#end();
    return { done: true, value };
  }

  #more(): Promise<void> {
    if (this.#error !== undefined) throw this.#error;
    return new Promise(resolve => {
      this.#wake = resolve;
    });
  }

  #end(): void {
    this.readableEnded = true;
    this.emit('end');
  }
}

class OutgoingMessage extends EventEmitter {
  readonly socket: Socket;
  readonly writableLength = 0;
  writableFinished = false;
  headersSent = false;
  protected readonly head = { method: '', url: '', status: 200, headers: {} as Head['headers'] };

  constructor(socket: Socket) {
    super();
    this.socket = socket;
  }

  get destroyed(): boolean {
    return this.socket.destroyed;
  }

  setHeader(name: string, value: unknown): void {
    this.head.headers[name.toLowerCase()] = String(value);
  }

  flushHeaders(): void {
    this.write(undefined);
  }

  /** There is no backpressure. */
  write(data: string | Uint8Array | undefined, onWritten?: () => void): true {
    const head = this.headersSent ? undefined : this.head;
    this.headersSent = true;
    // Copied, because receivers wipe their buffers.
    const chunk = data === undefined ? undefined : Buffer.from(data);
    this.socket.send({ head, chunk, isLast: this.writableFinished });
    onWritten?.();
    return true;
  }

  end(data?: string | Uint8Array): void {
    this.writableFinished = true;
    this.write(data);
  }

  destroy(error?: Error): void {
    this.socket.destroy(error);
  }
}

export class ServerResponse extends OutgoingMessage {
  readonly req: IncomingMessage;

  constructor(request: IncomingMessage) {
    super(request.socket);
    this.req = request;
  }

  writeHead(status: number, headers?: Headers): this {
    this.head.status = status;
    for (const name in headers) this.setHeader(name, headers[name]);
    return this;
  }

  override end(data?: string | Uint8Array): void {
    super.end(data);
    this.socket.close();
  }
}

/** When the kernel ends a connection that has TCP keepalive, and whose packets are dropped. */
const DEAD_CONNECTION_MS = 120_000;

/** Connections are not reused, so an agent only cancels its requests. */
export class Agent {
  readonly keepAlive: boolean;

  constructor({ keepAlive = false } = {}) {
    this.keepAlive = keepAlive;
  }

  readonly sockets = new Set<Socket>();

  destroy(): void {
    for (const socket of this.sockets) socket.destroy();
  }
}

interface RequestOptions {
  readonly method: string;
  readonly headers: Headers;
  readonly agent?: Agent | false;
  readonly signal?: AbortSignal;
  readonly socketPath?: string;
}

export class ClientRequest extends OutgoingMessage {
  #response: IncomingMessage | undefined;

  constructor(socket: Socket, path: string, { method, headers, agent, signal }: RequestOptions) {
    super(socket);
    this.head.method = method;
    this.head.url = path;
    for (const name in headers) this.setHeader(name, headers[name]);
    const abort = (): void => this.destroy(abortError());
    const pool = agent ? agent.sockets.add(socket) : undefined;
    socket.on('agentRemove', () => pool?.delete(socket));
    socket.onPacket = packet => this.#receive(packet);
    socket.onClosed = error => {
      pool?.delete(socket);
      signal?.removeEventListener('abort', abort);
      if (this.#response === undefined) this.emit('error', error);
      else this.#response.closed(error);
    };
    if (signal?.aborted) abort();
    else signal?.addEventListener('abort', abort);
  }

  setTimeout(idleMs: number, onTimeout: () => void): void {
    this.socket.setTimeout(idleMs, onTimeout);
  }

  #receive(packet: Packet): void {
    if (packet.head !== undefined) {
      this.#response = new IncomingMessage(this.socket, packet.head);
      this.emit('response', this.#response);
    }
    this.#response?.receive(packet);
    if (packet.isLast) this.socket.close();
  }
}

export function parseUrl(url: string): { address: string; port: number; path: string } {
  const [, address = url, port, path = ''] = /^http:\/\/([^:]+):(\d+)(.*)$/.exec(url) ?? [];
  return { address, port: Number(port), path };
}

export function request(url: string | URL, options: RequestOptions): ClientRequest {
  const host = currentHost();
  const { socketPath } = options;
  const { address, port, path } = parseUrl(String(url).replace('//localhost/', '//local:0/'));
  // Without a listener, the process connects to itself, and is refused.
  const socket =
    socketPath === undefined
      ? new Socket(host, host.network.resolve(address, port), port)
      : new Socket(host, host.disk.holderOf(socketPath) ?? host, socketPath);
  socket.failure = host.network.failureOf?.(host, 'request', `${address}:${port}${path}`);
  if (socket.failure === 'timeout' && options.agent && options.agent.keepAlive)
    host.after(DEAD_CONNECTION_MS, () => socket.close(systemError('ETIMEDOUT', address)));
  return new ClientRequest(socket, path, options);
}

/** An abstract socket has no file, and no other simulated process sees it. */
function isSocketFile(port: number | string | undefined): port is string {
  return typeof port === 'string' && !port.startsWith('\0');
}

class Server extends EventEmitter {
  readonly #host = currentHost();
  #port: number | string | undefined;

  get listening(): boolean {
    return this.#port !== undefined;
  }

  listen(where: number | { readonly path: string }, ...rest: unknown[]): void {
    const port = typeof where === 'number' ? where : where.path;
    const onListening = rest.at(-1);
    if (typeof onListening === 'function') this.once('listening', () => onListening());
    this.#host.after(0, () => {
      const { network, address, disk, listeners } = this.#host;
      const isTaken = (number: number): boolean => {
        const rival = network.resolve(address, number);
        return rival.machine === this.#host.machine && rival.listeners.has(number);
      };
      if (typeof port === 'string' ? disk.entries.has(port) : isTaken(port)) {
        this.emit('error', systemError('EADDRINUSE', `port ${port}`));
        return;
      }
      if (isSocketFile(port)) disk.hold(port, this.#host);
      this.#port = port;
      listeners.set(port, socket => this.#accept(socket));
      this.emit('listening');
    });
  }

  address(): { readonly address: string } {
    return { address: this.#host.address };
  }

  unref(): void {}

  close(onClosed?: () => void): void {
    if (this.#port !== undefined) this.#host.listeners.delete(this.#port);
    if (isSocketFile(this.#port)) this.#host.disk.remove(this.#port);
    this.#port = undefined;
    if (onClosed !== undefined) this.#host.after(0, onClosed);
  }

  #accept(socket: Socket): void {
    let response: ServerResponse | undefined;
    socket.onPacket = packet => {
      if (packet.head !== undefined) {
        response = new ServerResponse(new IncomingMessage(socket, packet.head));
        this.emit('request', response.req, response);
      }
      response?.req.receive(packet);
    };
    socket.onClosed = error => {
      response?.req.closed(error);
      response?.emit('close');
    };
    this.emit('connection', socket);
  }
}

export function createServer(): Server {
  return new Server();
}
