import { EventEmitter } from 'node:events';
import type { Host } from './host.ts';
import type { Failure } from './network.ts';
import type { ScheduledEvent } from './scheduler.ts';

/** The first line and the headers of a request or response. Header names are in lower case. */
export interface Head {
  readonly method: string;
  readonly url: string;
  readonly status: number;
  readonly headers: Record<string, string>;
}

/** A part of an HTTP message. */
export interface Packet {
  readonly head: Head | undefined;
  readonly chunk: Buffer | undefined;
  readonly isLast: boolean;
}

export function systemError(code: string, subject: string): Error {
  return Object.assign(new Error(`${code}: ${subject}`), { code });
}

/** One end of a connection, which carries one HTTP request and its response. */
export class Socket extends EventEmitter {
  destroyed = false;
  bytesRead = 0;
  /** How the sweep fails the request that this end sends. */
  failure: Failure | undefined;
  onPacket: ((packet: Packet) => void) | undefined;
  /** The error is undefined after a complete exchange. */
  onClosed: ((error: Error | undefined) => void) | undefined;
  readonly #host: Host;
  readonly #incarnation: number;
  readonly #port: number | string;
  readonly #peer: Socket;
  /** When the last packet that was sent arrives. No later one overtakes it. */
  #arrivalMs = 0;
  #activeMs = 0;
  #idleCheck: ScheduledEvent | undefined;

  /** Creates both ends. The remote host accepts its end when the first packet arrives. */
  constructor(host: Host, remote: Host | Socket, port: number | string) {
    super();
    this.#host = host;
    this.#incarnation = host.incarnation;
    this.#port = port;
    this.#peer = remote instanceof Socket ? remote : new Socket(remote, this, port);
    if (remote !== this.#peer) host.sockets.add(this);
  }

  send(packet: Packet): void {
    if (this.destroyed) return;
    const { network, now } = this.#host;
    const peer = this.#peer;
    this.#activeMs = now;
    if (this.failure === 'refusal')
      this.#host.after(1, () => this.close(systemError('ECONNREFUSED', peer.#host.address)));
    if (this.failure === 'refusal' || this.failure === 'timeout') return;
    if (this.failure === 'kill') this.#host.after(0, () => this.#host.crash());
    const isLost =
      peer.failure === 'lost-response' ||
      (!network.buffersPartitions && network.cutMs(this.#host, peer.#host) > 0) ||
      (network.faultRate > 0 && network.dice.chance(network.faultRate / 20));
    this.#deliver(isLost ? () => peer.destroy() : () => peer.#receive(packet));
  }

  /** Closes this end after a complete exchange, or a reset by the other. */
  close(error?: Error): void {
    if (!this.#release()) return;
    void Promise.resolve().then(() => {
      this.onClosed?.(error);
      this.emit('close');
    });
  }

  destroy(error?: Error): void {
    if (this.destroyed) return;
    this.close(error ?? systemError('ECONNRESET', 'socket hang up'));
    this.#reset('ECONNRESET');
  }

  /** Resets the connection without running any of the local program's code. */
  abandon(code = 'ECONNRESET'): void {
    if (this.#release()) this.#reset(code);
  }

  setTimeout(idleMs: number, onTimeout?: () => void): void {
    const host = this.#host;
    if (this.#idleCheck !== undefined) this.#idleCheck.action = undefined;
    if (idleMs === 0 || this.destroyed) return;
    if (onTimeout !== undefined) this.once('timeout', onTimeout);
    const check = (): void => {
      const leftMs = this.#activeMs + idleMs - host.now;
      if (leftMs > 0) this.#idleCheck = host.after(leftMs, check);
      else this.emit('timeout');
    };
    this.#activeMs = host.now;
    check();
  }

  setKeepAlive(): void {}

  setNoDelay(): void {}

  /** Returns false if this end was closed already. */
  #release(): boolean {
    if (this.destroyed) return false;
    this.destroyed = true;
    this.setTimeout(0);
    this.#host.sockets.delete(this);
    return true;
  }

  #reset(code: string): void {
    this.#deliver(() => this.#peer.close(systemError(code, this.#host.address)));
  }

  #deliver(action: () => void): void {
    const { network, now, latencyMs } = this.#host;
    const host = this.#peer.#host;
    const delayMs = network.cutMs(this.#host, host) + latencyMs + host.latencyMs;
    this.#arrivalMs = Math.max(this.#arrivalMs, now + delayMs);
    network.scheduler.add(this.#arrivalMs - now, { host, incarnation: undefined, action });
  }

  #receive(packet: Packet): void {
    if (this.onPacket === undefined && !this.destroyed) this.#accept();
    if (this.destroyed) return;
    this.#activeMs = this.#host.now;
    this.bytesRead += packet.chunk?.length ?? 0;
    this.onPacket?.(packet);
  }

  #accept(): void {
    const { listeners, sockets, incarnation } = this.#host;
    const listener = incarnation === this.#incarnation ? listeners.get(this.#port) : undefined;
    sockets.add(this);
    if (listener === undefined) this.abandon('ECONNREFUSED');
    else listener(this);
  }
}
