/** One HTTP/1.1 message, parsed from raw bytes without an HTTP library. */
export interface RawMessage {
  /** `GET /path HTTP/1.1` or `HTTP/1.1 200 OK`. */
  readonly start: string;
  /** In wire order, with lower-case names. Repeated headers are not merged. */
  readonly headers: readonly (readonly [name: string, value: string])[];
  /** The body received so far, without chunk framing. */
  readonly body: Buffer;
}

/** A request and its response. */
export interface Exchange {
  readonly method: string;
  readonly path: string;
  readonly request: RawMessage;
  /** Undefined if no response was received. */
  readonly answer: RawMessage | undefined;
  /** 0 if no response was received. */
  readonly status: number;
}

export function header(message: RawMessage | undefined, name: string): string | undefined {
  return message?.headers.find(([key]) => key === name)?.[1];
}

/**
 * Pairs the requests of one connection with their responses. Throws if the bytes are not HTTP/1.1.
 */
export function readExchanges(sent: Buffer, answered: Buffer): Exchange[] {
  const requests = readMessages(sent);
  const methods = requests.map(({ start }) => start.split(' ')[0] ?? '');
  const responses = readMessages(answered, index => methods[index] !== 'HEAD');
  return requests.map((request, i) => {
    const [method = '', path = ''] = request.start.split(' ');
    const answer = responses[i];
    return { method, path, request, answer, status: Number(answer?.start.split(' ')[1] ?? 0) };
  });
}

/** Parses the messages that one side of a connection sent. Throws if the bytes are not HTTP/1.1. */
export function readMessages(
  bytes: Buffer,
  mayHaveBody: (index: number) => boolean = () => true,
): RawMessage[] {
  const found: RawMessage[] = [];
  for (let at = 0; at < bytes.length;) {
    const end = bytes.indexOf('\r\n\r\n', at);
    if (end < 0) break;
    const [start = '', ...lines] = bytes.toString('latin1', at, end).split('\r\n');
    if (!/^HTTP\/1\.1 \d{3}|^[A-Z]+ \S+ HTTP\/1\.1$/.test(start)) {
      throw new Error(`not an HTTP/1.1 request or status line: ${start}`);
    }
    const headers = lines.map(line => {
      const colon = line.indexOf(':');
      return [line.slice(0, colon).toLowerCase(), line.slice(colon + 1).trim()] as const;
    });
    const status = /^HTTP\/1\.1 (\d{3})/.exec(start)?.[1];
    at = end + 4;
    if (status?.startsWith('1') === true) continue;
    const message = { start, headers, body: Buffer.alloc(0) };
    const isEmpty = status === '204' || status === '304' || !mayHaveBody(found.length);
    const { body, next } = isEmpty
      ? { body: message.body, next: at }
      : readBody(bytes, at, message);
    found.push({ ...message, body });
    at = next;
  }
  return found;
}

function readBody(bytes: Buffer, at: number, message: RawMessage): { body: Buffer; next: number } {
  if (header(message, 'transfer-encoding') === 'chunked') return readChunks(bytes, at);
  const length = header(message, 'content-length');
  const isResponse = message.start.startsWith('HTTP/');
  const next =
    length === undefined
      ? isResponse
        ? bytes.length
        : at
      : Math.min(bytes.length, at + Number(length));
  return { body: bytes.subarray(at, next), next };
}

function readChunks(bytes: Buffer, from: number): { body: Buffer; next: number } {
  const parts: Buffer[] = [];
  for (let at = from; ;) {
    const end = bytes.indexOf('\r\n', at);
    if (end < 0) return { body: Buffer.concat(parts), next: bytes.length };
    const size = Number.parseInt(bytes.toString('latin1', at, end), 16);
    if (Number.isNaN(size)) throw new Error(`invalid chunk size at offset ${at}`);
    parts.push(bytes.subarray(end + 2, end + 2 + size));
    at = end + 2 + size + 2;
    if (size === 0) return { body: Buffer.concat(parts), next: at };
  }
}
