import type { IncomingMessage } from 'node:http';
import { finished } from 'node:stream/promises';
import type { ErrorCode } from '../base/errors/error-codes.ts';
import { errorText, toSyncerError } from '../base/errors/errors.ts';
import type { Logger } from '../base/logger.ts';
import { pause } from '../base/util/pause.ts';
import { MessageParser } from '../etcd/wire/message-stream.ts';
import { MsgAppParser, type StreamSink } from '../etcd/wire/msgapp-stream.ts';
import type { Message } from '../etcd/wire/types.ts';
import { formatId, type PeerHttp, peerErrorCode, peerHeaders, peerUrl } from './peer-http.ts';
import type { PeerMember, StreamKind, TransportIdentity, TransportStats } from './types.ts';

/** The minimum time from one dial to the next, as in rafthttp. */
const REDIAL_MS = 100;
/**
 * A member responds with 404 until it has applied the addition of the local member. In a switchover
 * clients are waiting for that, so the first such refusals are retried sooner.
 */
const QUICK_REDIAL_MS = 20;
const MAX_QUICK_REDIALS = 15;
/** A stream that the member ends this soon has been replaced by another process's. */
const REPLACED_WITHIN_MS = 250;
/** Longer than an election timeout, within which the members would ignore that process. */
const GIVE_WAY_MS = 3_000;
/** A member that closes a stream twice within this time is worth a warning. */
const REPEATED_CLOSE_MS = 60_000;
/** rafthttp ConnReadTimeout, which spans three link heartbeats. */
const READ_TIMEOUT_MS = 5_000;
/**
 * Reading yields to the event loop after this many bytes of entries. Otherwise Node.js reads up to
 * 2 MiB per turn during a catch-up, and passing the entries on, which takes several turns, starves.
 * A much smaller slice would tie receiving to applying, and leave entries only at the source.
 */
const READ_SLICE_BYTES = 256 * 1_024;
/**
 * The pause between slices while the local disk is behind. Reading cannot stop, because a member
 * drops a stream that is blocked for 5 s.
 */
const SLOW_READ_MS = 40;
const MAX_ERROR_BODY_BYTES = 1_024;
const ERROR_BODY_TIMEOUT_MS = 2_000;
/**
 * Number of distinct failures remembered, so that each is logged only once while the stream is
 * down.
 */
const MAX_REPORTED = 16;

export interface StreamReaderOptions {
  readonly kind: StreamKind;
  readonly member: PeerMember;
  readonly identity: TransportIdentity;
  readonly http: PeerHttp;
  readonly version: () => string;
  readonly stats: TransportStats;
  readonly logger: Logger;
  /** True if entries should be read more slowly. */
  readonly isCongested: () => boolean;
  /** Called with the member's reported version each time the stream opens. */
  readonly onVersion: (version: unknown) => void;
  readonly onMessage: (message: Message) => void;
  /** Called when part of an append has arrived. */
  readonly onPartialAppend: () => void;
  readonly onRemoved: () => void;
  /**
   * Called when the stream times out, or another request has found its path dead. The streams that
   * the member dialed are then presumed dead too.
   */
  readonly onPathFailed: () => void;
  /** Called after each attempt, with its HTTP status if it got one. */
  readonly onDialed?: (status: number | undefined) => void;
  readonly onOpened: () => void;
  readonly onLost: (lifetimeMs: number) => void;
  /**
   * True if another process may need this member ID. A member keeps one stream per ID, so if both
   * kept dialing, neither would receive anything.
   */
  readonly givesWay?: boolean;
}

/**
 * Dials one rafthttp stream (msgapp or message) to an etcd member, and decodes the raft messages
 * that arrive on it. Reconnects until it is stopped or the member reports that the local member ID
 * was removed from the cluster.
 */
export class StreamReader {
  readonly #options: StreamReaderOptions;
  readonly #abort = new AbortController();
  readonly #reported = new Set<string>();
  #isOpen = false;
  #isOnFallback = false;
  #url: string | undefined;
  #quickRedials = 0;
  #givesWayUntilMs = 0;
  #closedMs = Number.NEGATIVE_INFINITY;
  #lastError: string | undefined;
  #heardMs: number | undefined;

  constructor(options: StreamReaderOptions) {
    this.#options = options;
  }

  get isOpen(): boolean {
    return this.#isOpen;
  }

  /** The URL of the open stream, or else the one that was dialed last. */
  get url(): string {
    return this.#url ?? this.#options.member.peerUrls[0] ?? '';
  }

  /** The member's best URL, while the stream is open on another. */
  get preferredUrl(): string | undefined {
    const { http, member } = this.#options;
    return this.#isOpen ? http.paths.preferredTo(member, this.url) : undefined;
  }

  get lastError(): string | undefined {
    return this.#lastError;
  }

  /** When data last arrived, by performance.now(). */
  get heardMs(): number | undefined {
    return this.#heardMs;
  }

  async run(): Promise<void> {
    const { signal } = this.#abort;
    while (!signal.aborted) {
      const dialedMs = performance.now();
      const status = await this.#dial(signal);
      if (!signal.aborted) this.#options.onDialed?.(status);
      const isQuick = status === 404 && this.#quickRedials < MAX_QUICK_REDIALS;
      if (isQuick) this.#quickRedials += 1;
      const nextMs = dialedMs + (isQuick ? QUICK_REDIAL_MS : REDIAL_MS);
      const pauseMs = Math.max(nextMs, this.#givesWayUntilMs) - performance.now();
      // `pause` rejects only on abort, which the loop checks.
      await pause(pauseMs, signal).catch(() => undefined);
    }
  }

  stop(): void {
    this.#abort.abort();
  }

  /** Returns the response's status once it has ended; undefined if there was no response. */
  async #dial(signal: AbortSignal): Promise<number | undefined> {
    const { http, identity, kind, member, version, stats } = this.#options;
    const path = `/raft/stream/${kind}/${formatId(identity.memberId)}`;
    const headers = { ...peerHeaders(identity, version()), 'X-Raft-To': formatId(member.id) };
    stats.dials += 1;
    try {
      this.#url = await http.urlOf(member, identity.clusterId);
      signal.throwIfAborted();
      const response = await http.stream(peerUrl(this.#url, path), headers, signal);
      if (response.statusCode === 200) await this.#read(response);
      else this.#onRefused(response.statusCode ?? 0, await readErrorBody(response));
      return response.statusCode;
    } catch (cause) {
      const { code, message } = toSyncerError(cause);
      this.#reportFailure(code, message);
      return undefined;
    }
  }

  async #read(response: IncomingMessage): Promise<void> {
    const { kind, isCongested, onPartialAppend, onOpened, onVersion, onLost, onPathFailed, stats } =
      this.#options;
    const { http, member } = this.#options;
    const openedMs = performance.now();
    let hasMoved = false;
    const unsubscribe = http.paths.onChange((id, url, hasFailed) => {
      if (id !== member.id || url === this.url) return;
      hasMoved = true;
      if (hasFailed) onPathFailed();
      response.destroy();
    });
    this.#logPath();
    this.#isOpen = true;
    this.#lastError = undefined;
    this.#reported.clear();
    onOpened();
    onVersion(response.headers['x-server-version']);
    const parser = this.#createParser();
    let unpausedBytes = 0;
    response.socket.setKeepAlive(true, READ_TIMEOUT_MS);
    // Wipe the socket's chunk, which up to 3.4 may hold a password. Node.js has already copied it
    // into the body.
    response.socket.on('data', (chunk: Buffer) => chunk.fill(0));
    response.socket.setTimeout(READ_TIMEOUT_MS, () => {
      http.paths.avoid(member, this.url);
      onPathFailed();
      response.destroy(new Error(`no data received for ${READ_TIMEOUT_MS} ms`));
    });
    try {
      // Use `data` events: an async iterator concatenates chunks and leaves the originals in memory
      // unwiped.
      response.on('data', (chunk: Buffer) => {
        this.#heardMs = performance.now();
        stats.receivedBytes += chunk.length;
        try {
          parser.feed(chunk);
          if (parser instanceof MsgAppParser && parser.isWithinMessage) onPartialAppend();
        } catch (error) {
          response.destroy(error as Error);
        }
        unpausedBytes += chunk.length;
        if (kind !== 'msgapp' || unpausedBytes < READ_SLICE_BYTES) return;
        unpausedBytes = 0;
        response.pause();
        if (isCongested()) setTimeout(() => response.resume(), SLOW_READ_MS);
        else setImmediate(() => response.resume());
      });
      await finished(response);
      if (this.#options.givesWay && performance.now() - openedMs < REPLACED_WITHIN_MS)
        this.#givesWayUntilMs = performance.now() + GIVE_WAY_MS;
      this.#reportClose();
    } catch (error) {
      if (!hasMoved) this.#reportFailure('PEER_UNREACHABLE', errorText(error));
    } finally {
      unsubscribe();
      response.destroy();
      this.#isOpen = false;
      stats.lostStreams += 1;
      onLost(performance.now() - openedMs);
    }
  }

  /** Every member has a message stream, so only that one logs. */
  #logPath(): void {
    const { kind, http, member, logger } = this.#options;
    const [url, preferred] = [this.url, http.paths.preferredTo(member, this.url)];
    if (kind !== 'message' || this.#isOnFallback === (preferred !== undefined)) return;
    this.#isOnFallback = preferred !== undefined;
    const peer = formatId(member.id);
    if (this.#isOnFallback)
      logger.warn({ peer, url, preferred }, 'using a fallback path to a member');
    else logger.info({ peer, url }, 'returned to the preferred path to a member');
  }

  #createParser(): MessageParser | MsgAppParser {
    const { kind, member, identity, onMessage, stats } = this.#options;
    const sink: StreamSink = {
      message: message => {
        stats.receivedMessages += 1;
        onMessage(message);
      },
      linkHeartbeat: () => undefined,
    };
    return kind === 'msgapp'
      ? new MsgAppParser(member.id, identity.memberId, sink)
      : new MessageParser(sink);
  }

  #onRefused(status: number, body: string): void {
    const code = peerErrorCode(status, body);
    const { http, member } = this.#options;
    // The address may belong to another server. A member that just lags says that it lacks the sender.
    if (!body.includes('sender not found'))
      http.paths.avoid(member, this.url, body.includes('to field mismatch'));
    this.#reportFailure(code, `status ${status}: ${body.trim()}`);
    if (code !== 'PEER_REMOVED') return;
    // Removal is permanent: an ID is never reused.
    this.stop();
    this.#options.onRemoved();
  }

  /** A healthy member closes its streams whenever it installs a snapshot. */
  #reportClose(): void {
    const isRepeated = performance.now() - this.#closedMs < REPEATED_CLOSE_MS;
    this.#closedMs = performance.now();
    this.#reportFailure('PEER_UNREACHABLE', 'closed by the member', isRepeated ? 'warn' : 'info');
  }

  /**
   * Logs each distinct failure once while the stream is down. A dead member would otherwise flood
   * the log.
   */
  #reportFailure(code: ErrorCode, reason: string, level: 'warn' | 'info' = 'warn'): void {
    const { logger, kind, member } = this.#options;
    if (this.#abort.signal.aborted) return;
    this.#lastError = reason;
    if (this.#reported.has(reason) || this.#reported.size >= MAX_REPORTED) return;
    this.#reported.add(reason);
    logger[level](
      { ...(level === 'warn' && { code }), peer: formatId(member.id), stream: kind, reason },
      'stream disconnected, reconnecting',
    );
  }
}

/** Reads the start of an error response's body, or as much of it as arrives in time. */
async function readErrorBody(response: IncomingMessage): Promise<string> {
  const timer = setTimeout(
    () => response.destroy(new Error('timed out reading the error response')),
    ERROR_BODY_TIMEOUT_MS,
  );
  let text = '';
  try {
    for await (const chunk of response) {
      text += (chunk as Buffer).toString('utf8');
      if (text.length > MAX_ERROR_BODY_BYTES) break;
    }
  } catch (error) {
    return text === '' ? errorText(error) : text;
  } finally {
    clearTimeout(timer);
    response.destroy();
  }
  return text.slice(0, MAX_ERROR_BODY_BYTES);
}
