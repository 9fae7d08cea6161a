import { type OnReadOpts, Socket } from 'node:net';

/** Each direction of each connection owns one. Most of etcd's messages fit. */
const SMALL_BYTES = 2 * 1024;
const LARGE_BYTES = 64 * 1024;
const LARGE_BUFFERS = 128;

/** A fixed number of large buffers, which pumps borrow during a bulk transfer. */
export class BufferPool {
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
  #admits: ((firstBytes: Buffer) => boolean) | undefined;
  /** The length of a read that waits in the small buffer for `start`. */
  #heldBytes = 0;
  #from!: Socket;
  #to: Socket | undefined;

  /** @param admits sees the first read. If it returns false, nothing is forwarded. */
  constructor(
    pool: BufferPool,
    count: (bytes: number) => void,
    admits?: (firstBytes: Buffer) => boolean,
  ) {
    this.#count = count;
    this.#pool = pool;
    this.#admits = admits;
  }

  start(from: Socket, to: Socket): void {
    this.#from = from;
    this.#to = to;
    if (from.readableEnded) to.end();
    else from.on('end', () => to.end());
    if (this.#heldBytes === 0) return;
    this.#count(this.#heldBytes);
    to.write(this.#small.subarray(0, this.#heldBytes), () => from.resume());
  }

  /** Must be called once both sockets are closed. */
  release(): void {
    if (this.#large !== undefined) this.#pool.giveBack(this.#large);
    this.#large = undefined;
  }

  /** Returns false to stop reading. */
  #read(length: number, buffer: Uint8Array): boolean {
    if (this.#admits?.(this.#small.subarray(0, length)) === false) return false;
    this.#admits = undefined;
    if (this.#to !== undefined) return this.#forward(this.#to, length, buffer);
    this.#heldBytes = length;
    return false;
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

/**
 * Moves a paused, accepted connection to a socket that reads into the pump's buffers. A server has
 * no `onread` option, so this passes the handle on, in the way that the server itself does.
 */
export function readThrough({ onread }: Pump, accepted: Socket): Socket {
  const owner = accepted as Socket & { _handle: unknown };
  const options = { handle: owner._handle, onread, allowHalfOpen: true };
  owner._handle = null;
  accepted.destroy();
  return new Socket(options);
}
