import { type BoundSocket, type OnReadOpts, Socket } from 'node:net';

/** Each direction of each connection owns one. Most of etcd's messages fit. */
const SMALL_BYTES = 2 * 1024;
const LARGE_BYTES = 64 * 1024;
const LARGE_BUFFERS = 128;
/** What a client may send before a member has accepted. A handshake fits into the free part. */
const HELD_BYTES = { free: 4 * 1024, each: 2 * 1024 * 1024, all: 16 * 1024 * 1024 };
/** The memory that a held read takes besides its bytes. */
const READ_OVERHEAD_BYTES = 128;

/** A fixed number of large buffers, which pumps borrow during a bulk transfer. */
export class BufferPool {
  /** The bytes that all pumps are holding beyond their free part. */
  heldBytes = 0;
  readonly #free: Buffer[] = Array.from({ length: LARGE_BUFFERS }, () =>
    Buffer.allocUnsafeSlow(LARGE_BYTES),
  );

  borrow(): Buffer | undefined {
    return this.#free.pop();
  }

  giveBack(buffer: Buffer): void {
    this.#free.push(buffer);
  }
}

/** For the direction that is read before its receiver is connected. */
export interface HoldListener {
  /** Sees the first read. If it returns false, nothing is forwarded. */
  readonly admits: (firstBytes: Buffer) => boolean;
  /** The pump has stopped reading, and so would not see the end of the connection. */
  readonly onFull: () => void;
}

/**
 * Moves the bytes of one direction. It reads again only when the kernel has taken the last read, so
 * a peer that does not read needs no more buffers. `pipe` would queue 128 KiB or more for each.
 */
export class Pump {
  /** The option for the socket that is read. */
  readonly onread: OnReadOpts = {
    buffer: () => this.#large ?? this.#small,
    callback: (length, buffer) => this.#read(length, buffer),
  };
  readonly #small = Buffer.allocUnsafe(SMALL_BYTES);
  readonly #pool: BufferPool;
  readonly #count: (bytes: number) => void;
  #large: Buffer | undefined;
  readonly #listener: HoldListener | undefined;
  #isAdmitted: boolean;
  /** The reads that wait for `start`, and the memory that they take. */
  #held: { readonly reads: Buffer[]; bytes: number } | undefined;
  #from!: Socket;
  #to: Socket | undefined;

  constructor(pool: BufferPool, count: (bytes: number) => void, listener?: HoldListener) {
    this.#count = count;
    this.#pool = pool;
    this.#listener = listener;
    this.#isAdmitted = listener === undefined;
  }

  start(from: Socket, to: Socket): void {
    this.#from = from;
    this.#to = to;
    if (this.#held !== undefined) {
      const bytes = Buffer.concat(this.#held.reads.splice(0));
      this.#count(bytes.length);
      from.pause();
      to.write(bytes, () => {
        this.dropHeld();
        from.resume();
      });
    }
    if (from.readableEnded) to.end();
    else from.on('end', () => to.end());
  }

  dropHeld(): void {
    this.#pool.heldBytes -= beyondFree(this.#held?.bytes ?? 0);
    this.#held = undefined;
  }

  /** Must be called once both sockets are closed. */
  release(): void {
    if (this.#large !== undefined) this.#pool.giveBack(this.#large);
    this.#large = undefined;
  }

  /** Returns false to stop reading. */
  #read(length: number, buffer: Uint8Array): boolean {
    this.#isAdmitted ||= this.#listener?.admits(this.#small.subarray(0, length)) === true;
    if (!this.#isAdmitted) return false;
    return this.#to === undefined ? this.#hold(length) : this.#forward(this.#to, length, buffer);
  }

  #hold(length: number): boolean {
    this.#held ??= { reads: [], bytes: 0 };
    const held = this.#held;
    const before = beyondFree(held.bytes);
    held.reads.push(Buffer.copyBytesFrom(this.#small, 0, length));
    held.bytes += length + READ_OVERHEAD_BYTES;
    this.#pool.heldBytes += beyondFree(held.bytes) - before;
    const limit = this.#pool.heldBytes < HELD_BYTES.all ? HELD_BYTES.each : HELD_BYTES.free;
    if (held.bytes > limit) this.#listener?.onFull();
    return held.bytes <= limit;
  }

  #forward(to: Socket, length: number, buffer: Uint8Array): boolean {
    this.#count(length);
    // A full buffer means that more is waiting.
    const isFull = length === buffer.length;
    const spent = isFull ? undefined : this.#large;
    this.#large = isFull ? (this.#large ?? this.#pool.borrow()) : undefined;

    to.write(buffer.subarray(0, length), () => {
      if (spent !== undefined) this.#pool.giveBack(spent);
      if (isQueued) this.#from.resume();
    });
    const isQueued = to.writableLength > 0;
    return !isQueued;
  }
}

function beyondFree(heldBytes: number): number {
  return Math.max(0, heldBytes - HELD_BYTES.free);
}

/**
 * Moves a paused, accepted connection to a socket that reads into the pump's buffers. A server has
 * no `onread` option, so this passes the handle on, in the way that the server itself does.
 */
export function readThrough({ onread }: Pump, accepted: Socket): Socket {
  const owner = accepted as Socket & { _handle: BoundSocket | null };
  const options = { handle: owner._handle ?? undefined, onread, allowHalfOpen: true };
  owner._handle = null;
  accepted.destroy();
  return new Socket(options);
}
