import { connect, type Socket } from 'node:net';

// RFC 9113.
const PREFACE = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n';
const HEADER_BYTES = 9;
const Frame = { Data: 0, Headers: 1, Reset: 3, Settings: 4, Ping: 6, WindowUpdate: 8 } as const;
const Flag = { Ack: 1, EndStream: 1, EndHeaders: 4 } as const;
const INITIAL_WINDOW_SIZE = 4;
const DEFAULT_WINDOW = 65_535;
const RECEIVE_WINDOW = 2 ** 30;
const MAX_FRAME_BYTES = 16_384;
/** The compressed flag and length that precede a gRPC message. */
const PREFIX_BYTES = 5;

interface Call {
  readonly chunks: Buffer[];
  readonly resolve: (response: Buffer) => void;
  readonly reject: (error: Error) => void;
}

/**
 * Makes small unary gRPC calls by writing HTTP/2 frames directly. With node:http2, the client
 * needs more CPU time for a put than etcd does, and filling a backlog would take most of a run.
 * Response headers are not decoded, so a failed call has no reason.
 */
export class PipelinedCalls {
  readonly #socket: Socket;
  readonly #calls = new Map<number, Call>();
  /** Requests that wait for the connection's send window. */
  readonly #waiting: { readonly frames: Buffer; readonly bytes: number }[] = [];
  #window = DEFAULT_WINDOW;
  #nextId = 1;
  #unread = Buffer.alloc(0);

  constructor(url: string) {
    const { hostname: host, port } = new URL(url);
    this.#socket = connect({ host, port: Number(port), noDelay: true });
    this.#socket.on('data', (chunk: Buffer) => this.#read(chunk));
    let cause: unknown;
    this.#socket.on('error', error => {
      cause = error;
    });
    this.#socket.on('close', () => {
      for (const call of this.#calls.values()) call.reject(new Error('disconnected', { cause }));
    });
    const settings = Buffer.concat([Buffer.of(0, INITIAL_WINDOW_SIZE), uint32(RECEIVE_WINDOW)]);
    this.#socket.write(PREFACE);
    this.#socket.write(frame(Frame.Settings, 0, 0, settings));
    this.#socket.write(frame(Frame.WindowUpdate, 0, 0, uint32(RECEIVE_WINDOW)));
  }

  close(): void {
    this.#socket.destroy();
  }

  /** Stops reading responses, as a client that hangs does. */
  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  async call(path: string, request: Uint8Array): Promise<Buffer> {
    const bytes = PREFIX_BYTES + request.length;
    if (bytes > MAX_FRAME_BYTES) throw new Error(`${path}: the request does not fit one frame`);
    if (this.#socket.destroyed) throw new Error('disconnected');
    const id = this.#nextId;
    this.#nextId += 2;
    const message = Buffer.concat([Buffer.of(0), uint32(request.length), request]);
    const frames = Buffer.concat([
      frame(Frame.Headers, Flag.EndHeaders, id, headersFor(path)),
      frame(Frame.Data, Flag.EndStream, id, message),
    ]);
    if (this.#waiting.push({ frames, bytes }) === 1) setImmediate(() => this.#flush());
    return await new Promise((resolve, reject) => {
      this.#calls.set(id, { chunks: [], resolve, reject });
    });
  }

  #flush(): void {
    const ready: Buffer[] = [];
    for (const { frames, bytes } of this.#waiting) {
      if (bytes > this.#window) break;
      this.#window -= bytes;
      ready.push(frames);
    }
    this.#waiting.splice(0, ready.length);
    if (ready.length > 0) this.#socket.write(Buffer.concat(ready));
  }

  #read(chunk: Buffer): void {
    let bytes = Buffer.concat([this.#unread, chunk]);
    let dataBytes = 0;
    while (bytes.length >= HEADER_BYTES) {
      const end = HEADER_BYTES + bytes.readUIntBE(0, 3);
      if (bytes.length < end) break;
      const [type, flags, id] = [bytes.readUInt8(3), bytes.readUInt8(4), bytes.readUInt32BE(5)];
      if (type === Frame.Data) dataBytes += end - HEADER_BYTES;
      if (id === 0) this.#onConnectionFrame(type, flags, bytes.subarray(HEADER_BYTES, end));
      else this.#onCallFrame(type, flags, id, bytes.subarray(HEADER_BYTES, end));
      bytes = bytes.subarray(end);
    }
    this.#unread = bytes;
    if (dataBytes > 0) this.#socket.write(frame(Frame.WindowUpdate, 0, 0, uint32(dataBytes)));
    this.#flush();
  }

  #onConnectionFrame(type: number, flags: number, payload: Buffer): void {
    if (type === Frame.WindowUpdate) this.#window += payload.readUInt32BE(0);
    if (flags & Flag.Ack) return;
    if (type === Frame.Ping) this.#socket.write(frame(type, Flag.Ack, 0, payload));
    if (type === Frame.Settings) this.#socket.write(frame(type, Flag.Ack, 0, Buffer.alloc(0)));
  }

  #onCallFrame(type: number, flags: number, id: number, payload: Buffer): void {
    const call = this.#calls.get(id);
    if (type === Frame.Data) call?.chunks.push(payload);
    const isLast = type === Frame.Reset || (type === Frame.Headers && flags & Flag.EndStream);
    if (call === undefined || !isLast) return;
    this.#calls.delete(id);
    // A unary call has a response message only if it has succeeded.
    if (call.chunks.length === 0) call.reject(new Error('etcd has rejected a request'));
    else call.resolve(Buffer.concat(call.chunks).subarray(PREFIX_BYTES));
  }
}

function frame(type: number, flags: number, id: number, payload: Buffer): Buffer {
  const bytes = Buffer.allocUnsafe(HEADER_BYTES + payload.length);
  bytes.writeUIntBE(payload.length, 0, 3);
  bytes.writeUInt8(type, 3);
  bytes.writeUInt8(flags, 4);
  bytes.writeUInt32BE(id, 5);
  payload.copy(bytes, HEADER_BYTES);
  return bytes;
}

/** Literal HPACK fields (RFC 7541, section 6.2.2). Names and values must be under 127 bytes. */
function headersFor(path: string): Buffer {
  const fields = [
    [':method', 'POST'],
    [':scheme', 'http'],
    [':path', path],
    [':authority', 'etcd'],
    ['content-type', 'application/grpc'],
  ] as const;
  const literals = fields.map(([name, value]) => `\0${withLength(name)}${withLength(value)}`);
  return Buffer.from(literals.join(''), 'latin1');
}

function withLength(text: string): string {
  return String.fromCharCode(text.length) + text;
}

function uint32(value: number): Buffer {
  const bytes = Buffer.allocUnsafe(4);
  bytes.writeUInt32BE(value);
  return bytes;
}
