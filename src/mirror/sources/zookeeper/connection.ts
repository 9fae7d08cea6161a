import { addAbortListener } from 'node:events';
import { connect, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { errorText, SyncerError } from '../../../base/errors/errors.ts';
import { lookup } from '../../../base/net/lookup.ts';
import type { TlsSource } from '../../../base/tls/tls.ts';
import { clientOptions } from '../../../base/tls/tls-context.ts';
import { ByteFeed } from './byte-feed.ts';
import type { JuteReader } from './jute.ts';

const CONNECT_TIMEOUT_MS = 5_000;
/** The read timeout, unless `expectHeartbeat` raises it. */
const READ_TIMEOUT_MS = 20_000;
/**
 * Reading pauses above this many unread bytes: a snapshot may arrive faster than the disk can write
 * it.
 */
const MAX_UNREAD_BYTES = 2 * 1024 * 1024;

/** A server's host and port, with the TLS settings for it. */
export interface Address {
  readonly host: string;
  readonly port: number;
  /** A resolved address of `host`, which is dialed instead of it; see resolveAll. */
  readonly ip?: string;
  /** undefined = plaintext. */
  readonly tls: Pick<TlsSource, 'material' | 'explain'> | undefined;
}

/** A TCP or TLS connection to a ZooKeeper server, from which Jute records are read in sequence. */
export class Connection {
  readonly address: Address;
  readonly #socket: Socket;
  readonly #feed = new ByteFeed();
  #readTimer: NodeJS.Timeout;
  #readTimeoutMs = READ_TIMEOUT_MS;
  #hasTimedOut = false;
  /** Bytes received since `waitForData` last returned. */
  #unreadBytes = 0;
  #receivedBytes = 0;
  #lastReceivedMs = performance.now();
  #failure: SyncerError | undefined;
  #wake: () => void = () => undefined;

  private constructor(address: Address, socket: Socket) {
    this.address = address;
    this.#socket = socket;
    socket.setNoDelay(true);
    // The socket's own timeout restarts on every write, so outgoing pings would hide a hung server.
    socket.setTimeout(0);
    this.#readTimer = this.#startReadTimeout();
    socket.on('data', (chunk: Buffer) => this.#onData(chunk));
    socket.on('error', error => this.#fail(`broke the connection: ${errorText(error)}`));
    socket.on('close', () => this.#fail('closed the connection'));
  }

  /** Throws SOURCE_UNREACHABLE, or a TLS_* error if TLS is the cause. */
  static async open(address: Address, signal: AbortSignal): Promise<Connection> {
    signal.throwIfAborted();
    const { host, port, tls, ip = host } = address;
    const socket =
      tls === undefined
        ? connect({ host: ip, port, lookup })
        : connectTls({
            host: ip,
            port,
            lookup,
            ...clientOptions(tls.material),
            servername: serverName(host),
          });
    using _ = addAbortListener(signal, () => socket.destroy());
    try {
      await new Promise<void>((resolve, reject) => {
        socket.setTimeout(CONNECT_TIMEOUT_MS, () => reject(new Error('connection timed out')));
        socket.once(tls === undefined ? 'connect' : 'secureConnect', resolve);
        socket.once('error', reject);
        socket.once('close', () => reject(new Error('it closed the connection')));
      });
      return new Connection(address, socket);
    } catch (error) {
      socket.on('error', () => undefined);
      socket.destroy();
      signal.throwIfAborted();
      const text = `${describeAddress(address)}: ${errorText(error)}`;
      const failure = new SyncerError('SOURCE_UNREACHABLE', text, {}, { cause: error });
      throw (await diagnoseTlsFailure(address, error)) ?? failure;
    }
  }

  /** When data last arrived, by performance.now(). */
  get lastReceivedMs(): number {
    return this.#lastReceivedMs;
  }

  get receivedBytes(): number {
    return this.#receivedBytes;
  }

  get name(): string {
    return `${this.address.host}:${this.address.port}`;
  }

  get hasTimedOut(): boolean {
    return this.#hasTimedOut;
  }

  /** Sets the read timeout for a server that sends something at least every `intervalMs`. */
  expectHeartbeat(intervalMs: number): void {
    const timeoutMs = Math.max(READ_TIMEOUT_MS, 2 * intervalMs);
    if (timeoutMs === this.#readTimeoutMs || this.#failure !== undefined) return;
    this.#readTimeoutMs = timeoutMs;
    clearTimeout(this.#readTimer);
    this.#readTimer = this.#startReadTimeout();
  }

  /**
   * Waits for the next record. Throws SOURCE_UNREACHABLE if the connection ends first, and
   * JuteError on malformed data.
   */
  async read<T>(parse: (reader: JuteReader) => T): Promise<T> {
    for (;;) {
      const record = this.tryRead(parse);
      if (record !== undefined) return record;
      await this.waitForData();
    }
  }

  /** Returns the next record if it is completely buffered. Throws JuteError on malformed data. */
  tryRead<T>(parse: (reader: JuteReader) => T): T | undefined {
    return this.#feed.read(parse);
  }

  /** Waits for more data. Throws SOURCE_UNREACHABLE if the connection has ended. */
  async waitForData(): Promise<void> {
    if (this.#unreadBytes === 0) {
      if (this.#failure !== undefined) throw this.#failure;
      await new Promise<void>(resolve => {
        this.#wake = resolve;
      });
    }
    if (this.#unreadBytes === 0 && this.#failure !== undefined) throw this.#failure;
    this.#unreadBytes = 0;
    this.#socket.resume();
  }

  send(bytes: Uint8Array): void {
    if (this.#failure === undefined) this.#socket.write(bytes);
  }

  close(): void {
    this.#fail('was disconnected by etcd-syncer');
    this.#socket.destroy();
  }

  #onData(chunk: Buffer): void {
    this.#lastReceivedMs = performance.now();
    this.#readTimer.refresh();
    this.#receivedBytes += chunk.length;
    this.#unreadBytes += chunk.length;
    this.#feed.push(chunk);
    if (this.#unreadBytes > MAX_UNREAD_BYTES) this.#socket.pause();
    this.#wake();
  }

  #startReadTimeout(): NodeJS.Timeout {
    return setTimeout(() => {
      this.#hasTimedOut = true;
      this.#fail(`sent nothing for ${Math.round(this.#readTimeoutMs / 1_000)} seconds`);
    }, this.#readTimeoutMs);
  }

  #fail(what: string): void {
    const text = `${describeAddress(this.address)} ${what}`;
    this.#failure ??= new SyncerError('SOURCE_UNREACHABLE', text);
    clearTimeout(this.#readTimer);
    this.#wake();
    this.#socket.destroy();
  }
}

/** Identifies one server, also among several that share a DNS name. */
export function describeAddress({ host, port, ip }: Address): string {
  return ip === undefined ? `${host}:${port}` : `${host}:${port} (${ip})`;
}

/** Returns a specific error if TLS caused the connection failure. */
export async function diagnoseTlsFailure(
  { host, port, tls }: Address,
  failure: unknown,
): Promise<SyncerError | undefined> {
  const name = host.includes(':') ? `[${host}]` : host;
  return await tls?.explain(`https://${name}:${port}`, failure);
}

/** SNI is only for host names, not IP addresses (RFC 6066). */
function serverName(host: string): string {
  return /^[\d.]+$|:/.test(host) ? '' : host;
}
