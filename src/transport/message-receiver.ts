import type { IncomingMessage } from 'node:http';
import { BODY_MS, IDLE_MS } from '../base/http/limits.ts';
import { Reader, WireError } from '../etcd/wire/cursor.ts';
import { decodeMessage, decodeMessageHead } from '../etcd/wire/raft-message.ts';
import type { Message, MessageHead } from '../etcd/wire/types.ts';

/** Enough for the leading fields of any message. */
const HEAD_BYTES = 4 * 1024;

/**
 * Reads the bodies of POST /raft, which are bare raft messages. Limits the size of each and the
 * total in flight.
 */
export class MessageReceiver {
  readonly #maxMessageBytes: number;
  readonly #maxInFlightBytes: number;
  #inFlightBytes = 0;

  constructor(maxMessageBytes: number, maxInFlightBytes: number) {
    this.#maxMessageBytes = maxMessageBytes;
    this.#maxInFlightBytes = maxInFlightBytes;
  }

  /**
   * Reads one message. Throws WireError if the body is malformed or too long. Throws other errors
   * if it is interrupted or times out, or if too much data is in flight.
   */
  async receive(request: IncomingMessage): Promise<{ message: Message; bytes: number }> {
    const { body, bytes } = await this.#read(request, this.#maxMessageBytes);
    return { message: decodeMessage(new Reader(body)), bytes };
  }

  /**
   * Like `receive`, for a message that will be dropped. Keeps only the start and discards the rest,
   * because decoding a whole message of tiny fields could take seconds.
   */
  async receiveHead(request: IncomingMessage): Promise<{ message: MessageHead; bytes: number }> {
    const { body, bytes } = await this.#read(request, HEAD_BYTES);
    return { message: decodeMessageHead(new Reader(body)), bytes };
  }

  /**
   * Returns the chunks that contain the first `keptBytes` of the body, and the body's full length.
   */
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
    const timer = setTimeout(
      () => request.destroy(new Error('timed out reading the request body')),
      BODY_MS,
    );
    // Save the socket now: `request.socket` may be unset once the request is aborted.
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
          throw new Error('too many messages in flight');
        }
        chunks.push(chunk);
      }
      if (!request.complete) throw new Error('the request body was interrupted');
      return { body: Buffer.concat(chunks), bytes };
    } finally {
      // Wipe the chunks: passwords are redacted only in the copy, and an interrupted body is never
      // copied.
      for (const chunk of chunks) chunk.fill(0);
      this.#inFlightBytes -= kept;
      clearTimeout(timer);
      socket.setTimeout(0);
    }
  }
}
