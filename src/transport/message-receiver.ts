import type { IncomingMessage } from 'node:http';
import { BODY_MS, IDLE_MS } from '../base/http/limits.ts';
import { Reader, WireError } from '../etcd/wire/cursor.ts';
import { decodeMessage, decodeMessageHead } from '../etcd/wire/raft-message.ts';
import type { Message, MessageHead } from '../etcd/wire/types.ts';

/** More than the head of a message takes. */
const HEAD_BYTES = 4 * 1024;

/** The bodies of POST /raft: bare messages, bounded each and together. */
export class MessageReceiver {
  readonly #maxMessageBytes: number;
  readonly #maxInFlightBytes: number;
  #inFlightBytes = 0;

  constructor(maxMessageBytes: number, maxInFlightBytes: number) {
    this.#maxMessageBytes = maxMessageBytes;
    this.#maxInFlightBytes = maxInFlightBytes;
  }

  /**
   * Reads one body. Errors: WireError when it is no message or too long; others when it broke off,
   * took too long, or too much is being received at once.
   */
  async receive(request: IncomingMessage): Promise<{ message: Message; bytes: number }> {
    const { body, bytes } = await this.#read(request, this.#maxMessageBytes);
    return { message: decodeMessage(new Reader(body)), bytes };
  }

  /**
   * Like `receive`, for a message that is not acted on: only its beginning is kept, the rest is read and dropped.
   * Decoding a whole message of tiny fields would take seconds.
   */
  async receiveHead(request: IncomingMessage): Promise<{ message: MessageHead; bytes: number }> {
    const { body, bytes } = await this.#read(request, HEAD_BYTES);
    return { message: decodeMessageHead(new Reader(body)), bytes };
  }

  /** The chunks that hold the first `keptBytes` of a body, and how long it was. */
  async #read(
    request: IncomingMessage,
    keptBytes: number,
  ): Promise<{ body: Uint8Array; bytes: number }> {
    if (Number(request.headers['content-length'] ?? 0) > this.#maxMessageBytes) {
      throw new WireError('message is too long', 0);
    }
    const chunks: Buffer[] = [];
    let bytes = 0;
    let kept = 0;
    const timer = setTimeout(() => request.destroy(new Error('the body takes too long')), BODY_MS);
    // Kept here: `request.socket` may be gone once the request is broken off.
    const { socket } = request;
    socket.setTimeout(IDLE_MS);
    try {
      for await (const chunk of request as AsyncIterable<Buffer>) {
        bytes += chunk.length;
        if (bytes > this.#maxMessageBytes) throw new WireError('message is too long', bytes);
        if (kept >= keptBytes) continue;
        kept += chunk.length;
        this.#inFlightBytes += chunk.length;
        if (this.#inFlightBytes > this.#maxInFlightBytes) {
          throw new Error('too many messages at once');
        }
        chunks.push(chunk);
      }
      if (!request.complete) throw new Error('the body was broken off');
      return { body: Buffer.concat(chunks), bytes };
    } finally {
      // Wipe the chunks: passwords are later overwritten only in the copy, and a body that broke off has none.
      for (const chunk of chunks) chunk.fill(0);
      this.#inFlightBytes -= kept;
      clearTimeout(timer);
      socket.setTimeout(0);
    }
  }
}
