import type { Socket } from 'node:net';
import { isProbe, PROBE_REPLY } from './loop-probe.ts';
import { type Protocol, protocolOf } from './protocol.ts';
import { type BufferPool, Pump, readThrough } from './pump.ts';
import type { Delivery } from './silent-paths.ts';
import { dial, type Target } from './targets.ts';

/**
 * How long a client may wait for a member. It equals gRPC's connect timeout. gRPC lengthens its
 * backoff with each failed attempt, so after 90 s of refusals it would sleep for about 40 s, which
 * outlasts most leases. With attempts of this length, it sleeps for about 4 s.
 */
export const HOLD_MS = 20_000;
/**
 * A client that has closed its half may still want an answer, or may have left. So may one that is no
 * longer being read. Its bytes are forwarded only this soon after it has connected, as they would be
 * on a direct connection.
 */
export const PROMPT_MS = 250;

export interface ConnectionOwner {
  readonly pool: BufferPool;
  readonly countSent: (bytes: number) => void;
  readonly countReceived: (bytes: number) => void;
  /** `protocol` has become known. */
  onFirstRead(connection: Connection): void;
  onForwarding(connection: Connection): void;
  onConnectFailed(connection: Connection, target: Target, error: Error): void;
  onHoldExpired(connection: Connection): void;
  onClosed(connection: Connection): void;
}

/**
 * One client's connection. What it sends is held until a member has accepted, so until then it can be
 * sent to any other member. It is read meanwhile, so that nothing is sent for a client that has left.
 */
export class Connection {
  protocol: Protocol | undefined;
  readonly #owner: ConnectionOwner;
  readonly #client: Socket;
  readonly #requests: Pump;
  /** Until when a client that has closed its half is forwarded; undefined if it may have connected long ago. */
  readonly #promptUntilMs: number | undefined;
  #stage: 'waiting' | 'forwarding' | 'closed' = 'waiting';
  #member: Socket | undefined;
  #target: Target | undefined;
  /** Ends the hold, and later a drain. */
  #timer: NodeJS.Timeout | undefined;
  /** The number of checks since the first write that nothing has followed; undefined if there is none. */
  #silentChecks: number | undefined;

  /**
   * @param client an accepted socket that is still paused
   * @param isLate true if it may have spent a while in the listen queue
   */
  constructor(client: Socket, owner: ConnectionOwner, isLate: boolean) {
    this.#owner = owner;
    this.#promptUntilMs = isLate ? undefined : performance.now() + PROMPT_MS;
    const countSent = (bytes: number): void => {
      this.#silentChecks ??= 0;
      owner.countSent(bytes);
    };
    const onLost = (): void => this.#endUnlessPrompt();
    this.#requests = new Pump(owner.pool, countSent, {
      admits: bytes => this.#admits(bytes),
      onFull: onLost,
    });
    this.#client = readThrough(this.#requests, client).on('error', () => this.reset());
    this.#client.once('end', onLost).resume();
    this.#timer = setTimeout(() => owner.onHoldExpired(this), HOLD_MS);
  }

  /** The member that it is connected or connecting to. */
  get target(): Target | undefined {
    return this.#target;
  }

  connect(target: Target): void {
    const responses = new Pump(this.#owner.pool, bytes => {
      this.#silentChecks = undefined;
      this.#owner.countReceived(bytes);
    });
    const member = dial(target, responses.onread);
    this.#member = member;
    this.#target = target;
    const fail = (error: Error): void => {
      if (this.#target === undefined || this.#member !== member) return;
      this.cancelConnect();
      this.#owner.onConnectFailed(this, target, error);
    };
    member.on('error', fail);
    const forward = (): void => {
      if (this.#target !== undefined && this.#member === member)
        this.#forward(member.off('error', fail), responses);
    };
    // A late client's end is read one turn of the event loop after its request.
    member.once(
      'connect',
      this.#promptUntilMs ? forward : () => setImmediate(setImmediate, forward),
    );
  }

  cancelConnect(): void {
    this.#member?.destroy();
    this.#member = undefined;
    this.#target = undefined;
  }

  /** Calls `onDue` after the delay, unless it closes first or already has a deadline. */
  setDeadline(delayMs: number, onDue: () => void): void {
    this.#timer ??= setTimeout(onDue, delayMs);
  }

  /** Closes both sides, and discards whatever has not been delivered. */
  reset(): void {
    if (this.#member !== undefined) abort(this.#member);
    abort(this.#client);
    this.#finish();
  }

  /** Call it regularly. Returns true if the member has not answered a write since the last call but one. */
  isUnanswered(): boolean {
    return this.#silentChecks !== undefined && ++this.#silentChecks > 2;
  }

  /** Returns what has become of the writes to the member. */
  checkDelivery(deliveryAt: (socket: Socket) => Delivery): Delivery {
    const delivery = this.#member ? deliveryAt(this.#member) : 'acknowledged';
    if (delivery === 'acknowledged') this.#silentChecks = undefined;
    return delivery;
  }

  /** Returns false if the client is a gateway that is checking its endpoints. */
  #admits(firstBytes: Buffer): boolean {
    if (isProbe(firstBytes)) {
      if (this.#member !== undefined) abort(this.#member);
      this.#client.end(PROBE_REPLY, () => this.#client.destroy());
      this.#finish();
      return false;
    }
    this.protocol = protocolOf(firstBytes);
    if (this.#stage === 'waiting') this.#owner.onFirstRead(this);
    return true;
  }

  #endUnlessPrompt(): void {
    if (this.#stage !== 'waiting') return;
    const end = (): void => {
      if (this.#stage === 'waiting') this.reset();
    };
    const leftMs = (this.#promptUntilMs ?? 0) - performance.now();
    clearTimeout(this.#timer);
    if (leftMs <= 0) end();
    // A connect may have succeeded while the process was busy, and timers run before its event.
    else this.#timer = setTimeout(() => setImmediate(end), leftMs);
  }

  #forward(member: Socket, responses: Pump): void {
    this.#stage = 'forwarding';
    clearTimeout(this.#timer);
    this.#timer = undefined;
    const [client, requests] = [this.#client, this.#requests];
    requests.start(client, member);
    responses.start(member, client);

    let open = 2;
    const onClose = (): void => {
      if (--open > 0) return;
      requests.release();
      responses.release();
      this.#finish();
    };
    // The reset passes the error on to the other side.
    member.on('error', () => this.reset()).on('close', onClose);
    client.on('close', onClose);
    this.#owner.onForwarding(this);
  }

  #finish(): void {
    this.#stage = 'closed';
    this.#requests.dropHeld();
    clearTimeout(this.#timer);
    this.#target = undefined;
    this.#owner.onClosed(this);
  }
}

/**
 * Closes with RST. After an ordinary close, the kernel keeps sending its queue, and a write could
 * reach the old primary when the link returns.
 */
function abort(socket: Socket): void {
  if (socket.destroyed) return;
  if (socket.connecting) socket.destroy();
  // libuv refuses a reset during a shutdown. That ends in this turn, since no write is queued.
  else if (socket.writableEnded && !socket.writableFinished)
    socket.once('finish', () => abort(socket));
  else socket.resetAndDestroy();
}
