import { Reader, WireError } from './cursor.ts';
import { decodeEntry } from './entry.ts';
import { FrameBuffer } from './frame-buffer.ts';
import { decodeMessage, message } from './raft-message.ts';
import type { Entry, Message } from './types.ts';
import { MessageType } from './types.ts';

/*
 * The msgapp stream (etcd rafthttp/msgappv2_codec.go). Integers are big-endian.
 *
 *   0                                                link heartbeat
 *   2 u64 length, Message a full MsgApp; sets the stream's term and index
 *   1  u64 n, n x { u64 length, Entry }, u64 commit  a MsgApp that continues the previous one
 *
 * In type 1, term and logTerm are the stream's term, and index is the stream's index, which then
 * advances by n.
 */

/** etcd's own limit on the size of a message (rafthttp readBytesLimit). */
export const MAX_FRAME_BYTES = 512 * 1024 * 1024;

/**
 * A type 1 frame that announces more entries is treated as hostile. etcd's frames hold up to about
 * 16,000.
 */
const MAX_FRAME_ENTRIES = 1 << 20;

type Phase =
  | { readonly kind: 'type' }
  | { readonly kind: 'message-length' }
  | { readonly kind: 'message'; readonly length: number }
  | { readonly kind: 'count' }
  | { readonly kind: 'entry-length' }
  | { readonly kind: 'entry'; readonly length: number }
  | { readonly kind: 'commit' };

const TYPE: Phase = { kind: 'type' };
const ENTRY_LENGTH: Phase = { kind: 'entry-length' };
const COMMIT: Phase = { kind: 'commit' };

/** Receives the parser's output. A link heartbeat only signals that the peer is alive. */
export interface StreamSink {
  message(message: Message): void;
  linkHeartbeat(): void;
}

/**
 * Incremental parser for a msgapp stream. Use one per connection, because frames refer to the
 * previous message.
 */
export class MsgAppParser {
  readonly #from: bigint;
  readonly #to: bigint;
  readonly #sink: StreamSink;
  readonly #limit: number;
  readonly #buffer = new FrameBuffer();
  #phase: Phase = TYPE;
  #term = 0;
  #index = 0;
  #remaining = 0;
  #frameBytes = 0;
  #entries: Entry[] = [];

  /**
   * Type 1 frames omit the sender and the recipient, so the parser fills them in.
   *
   * @param from ID of the member that was dialed
   * @param to ID of the local member
   * @param limit maximum frame size in bytes, checked before the frame is buffered
   */
  constructor(from: bigint, to: bigint, sink: StreamSink, limit = MAX_FRAME_BYTES) {
    this.#from = from;
    this.#to = to;
    this.#sink = sink;
    this.#limit = limit;
  }

  /** True while a message is only partly received. */
  get isWithinMessage(): boolean {
    return this.#phase !== TYPE;
  }

  /**
   * Parses all complete frames and buffers the rest. Throws WireError, after which the connection
   * must be closed.
   */
  feed(chunk: Uint8Array): void {
    this.#buffer.push(chunk);
    while (this.#next()) {}
  }

  #next(): boolean {
    const buffer = this.#buffer;
    const phase = this.#phase;
    switch (phase.kind) {
      case 'type': {
        const byte = buffer.take(1)?.[0];
        if (byte === undefined) return false;
        this.#startFrame(byte);
        return true;
      }
      case 'message-length': {
        const length = buffer.takeLength(this.#limit, 'message length');
        if (length === undefined) return false;
        this.#phase = { kind: 'message', length };
        return true;
      }
      case 'message': {
        const bytes = buffer.take(phase.length);
        if (bytes === undefined) return false;
        this.#emitFullMessage(bytes);
        return true;
      }
      case 'count': {
        const count = buffer.takeLength(MAX_FRAME_ENTRIES, 'entry count');
        if (count === undefined) return false;
        this.#remaining = count;
        this.#phase = count === 0 ? COMMIT : ENTRY_LENGTH;
        return true;
      }
      case 'entry-length': {
        const length = buffer.takeLength(this.#limit - this.#frameBytes, 'entry length');
        if (length === undefined) return false;
        this.#frameBytes += length;
        this.#phase = { kind: 'entry', length };
        return true;
      }
      case 'entry': {
        const reader = buffer.takeReader(phase.length);
        if (reader === undefined) return false;
        this.#entries.push(decodeEntry(reader));
        this.#remaining -= 1;
        this.#phase = this.#remaining === 0 ? COMMIT : ENTRY_LENGTH;
        return true;
      }
      case 'commit': {
        const commit = buffer.takeLength(Number.MAX_SAFE_INTEGER, 'commit index');
        if (commit === undefined) return false;
        this.#emitContinuation(commit);
        return true;
      }
    }
  }

  #startFrame(type: number): void {
    this.#frameBytes = 0;
    if (type === 0) this.#sink.linkHeartbeat();
    else if (type === 1) this.#phase = { kind: 'count' };
    else if (type === 2) this.#phase = { kind: 'message-length' };
    else throw new WireError(`unknown msgapp frame type ${type}`, 0);
  }

  #emitFullMessage(bytes: Uint8Array): void {
    const decoded = decodeMessage(new Reader(bytes));
    this.#phase = TYPE;
    this.#term = decoded.term;
    this.#index = decoded.entries.at(-1)?.index ?? decoded.index;
    this.#sink.message(decoded);
  }

  #emitContinuation(commit: number): void {
    const entries = this.#entries;
    const index = this.#index;
    this.#entries = [];
    this.#phase = TYPE;
    this.#index += entries.length;
    this.#sink.message(
      message({
        type: MessageType.App,
        from: this.#from,
        to: this.#to,
        term: this.#term,
        logTerm: this.#term,
        index,
        entries,
        commit,
      }),
    );
  }
}

/**
 * The only byte that etcd-syncer writes on a msgapp stream that it serves as a learner. Anything
 * else can panic a member.
 */
export const MSGAPP_LINK_HEARTBEAT: Uint8Array = new Uint8Array([0]);
