import type { ServerResponse } from 'node:http';
import { encodeMessageFrame, MESSAGE_LINK_HEARTBEAT } from '../etcd/wire/message-stream.ts';
import { MSGAPP_LINK_HEARTBEAT } from '../etcd/wire/msgapp-stream.ts';
import type { Message } from '../etcd/wire/types.ts';
import type { StreamKind } from './types.ts';

/** rafthttp ConnReadTimeout / 3. */
const LINK_HEARTBEAT_MS = 1_667;
/** Limit on unsent bytes. A member that has stopped reading is treated as gone. */
const MAX_BUFFERED_BYTES = 8 * 1024 * 1024;

/**
 * A stream that a member dialed and etcd-syncer writes to. A learner has no appends to send, so on
 * a msgapp stream it writes only the heartbeat byte. A malformed frame there would make the member
 * panic.
 */
export class ServedStream {
  readonly #kind: StreamKind;
  readonly #response: ServerResponse;
  readonly #timer: NodeJS.Timeout;

  constructor(
    kind: StreamKind,
    response: ServerResponse,
    onClosed: (stream: ServedStream) => void,
  ) {
    this.#kind = kind;
    this.#response = response;
    this.#timer = setInterval(() => {
      response.write(kind === 'msgapp' ? MSGAPP_LINK_HEARTBEAT : MESSAGE_LINK_HEARTBEAT);
    }, LINK_HEARTBEAT_MS);
    response.once('close', () => {
      clearInterval(this.#timer);
      onClosed(this);
    });
    // A socket error is always followed by `close`.
    response.on('error', () => undefined);
  }

  get hasRoom(): boolean {
    return this.#response.writableLength < MAX_BUFFERED_BYTES / 2;
  }

  /** Writes a message. Returns false if this stream cannot carry it. */
  send(message: Message): boolean {
    if (this.#kind !== 'message' || this.#response.destroyed) return false;
    if (this.#response.writableLength > MAX_BUFFERED_BYTES) {
      this.destroy();
      return false;
    }
    this.#response.write(encodeMessageFrame(message));
    return true;
  }

  /** Writes pre-encoded frames. The leader in replica mode uses this for appends. */
  write(frames: Uint8Array): void {
    if (!this.#response.destroyed) this.#response.write(frames);
  }

  /** Makes the member dial again, without counting this peer as inactive meanwhile. */
  end(): void {
    clearInterval(this.#timer);
    this.#response.end();
  }

  destroy(): void {
    clearInterval(this.#timer);
    this.#response.destroy();
  }
}
