import type { Entry, Message } from '../../etcd/wire/types.ts';

/** etcd's default request timeout, after which no client is waiting. */
const REQUEST_TIMEOUT_MS = 7_000;
const MAX_BYTES = 64 * 1024 * 1024;
/** Charged for each request, so that small ones are bounded too. */
const OVERHEAD_BYTES = 256;

/**
 * A queue of client requests that cannot be passed on yet. Each leaves it at most once, because
 * raft would apply a repeated proposal twice. A request that does not fit is dropped, and its client
 * times out.
 */
export class HeldRequests<T extends Entry | Message> {
  readonly #held: { readonly request: T; readonly atMs: number; readonly bytes: number }[] = [];
  #bytes = 0;

  get isEmpty(): boolean {
    return this.#held.length === 0;
  }

  /** @param atMs the time of arrival, for `dropExpired` */
  add(request: T, atMs = 0): void {
    const bytes = entriesOf(request).reduce((sum, { data }) => sum + data.length, OVERHEAD_BYTES);
    if (this.#bytes + bytes > MAX_BYTES) return;
    this.#held.push({ request: copyOf(request), atMs, bytes });
    this.#bytes += bytes;
  }

  dropExpired(nowMs: number): void {
    this.#takeBefore(this.#held.findIndex(({ atMs }) => nowMs - atMs < REQUEST_TIMEOUT_MS));
  }

  /** Removes and returns the oldest requests, up to the one that reaches `maxBytes`. */
  take(maxBytes = Number.POSITIVE_INFINITY): readonly T[] {
    let count = 0;
    for (let bytes = 0; bytes < maxBytes && count < this.#held.length; count += 1)
      bytes += this.#held[count]?.bytes ?? 0;
    return this.#takeBefore(count);
  }

  /** Passes the requests to `send` in order, until it returns false for one that it has not sent. */
  drain(send: (request: T) => boolean): void {
    this.#takeBefore(this.#held.findIndex(({ request }) => !send(request)));
  }

  /** @param end -1 for all requests */
  #takeBefore(end: number): readonly T[] {
    const taken = this.#held.splice(0, end < 0 ? this.#held.length : end);
    for (const { bytes } of taken) this.#bytes -= bytes;
    return taken.map(({ request }) => request);
  }
}

function entriesOf(request: Entry | Message): readonly Entry[] {
  return 'entries' in request ? request.entries : [request];
}

/** The data of a received entry is a view into the stream's read buffer. */
function copyOf<T extends Entry | Message>(request: T): T {
  return 'entries' in request
    ? { ...request, entries: request.entries.map(copyOf) }
    : { ...request, data: new Uint8Array(request.data) };
}
