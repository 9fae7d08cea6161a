import { once } from 'node:events';
import { createReadStream } from 'node:fs';
import { chmod, mkdir, rm, stat } from 'node:fs/promises';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { errorText, SyncerError } from '../../../../base/errors/errors.ts';
import type { Logger } from '../../../../base/logger.ts';
import { remoteAddressOf } from '../../../../base/net/addresses.ts';
import { diskSpaceShortage } from '../../../../base/util/files.ts';
import { withTimeout } from '../../../../base/util/pause.ts';
import {
  endFrame,
  entriesFrame,
  type FeedPositions,
  partFrame,
  positionsFrame,
} from '../../../../learner/ha/feed-frames.ts';
import type { Route } from '../../../../server/http/routes.ts';
import type { ResolvedEntries } from '../../../../storage/data-dir/chosen-readings.ts';
import type { DataDir } from '../../../../storage/data-dir/data-dir.ts';
import type { SegmentedLog } from '../../../../storage/log/segmented-log.ts';
import type { State } from '../../../../storage/state/state.ts';

/*
 * The active instance's side of the HTTP feed under --ha; feed-client.ts is the other side.
 * PASSIVE_WAITING tells a passive instance to retry later, and PASSIVE_BEHIND to fetch a copy of the
 * state.
 */

export const LOG_PATH = '/ha/log';
export const STATE_PATH = '/ha/state';

const READ_BYTES = 512 * 1024;
const PART_BYTES = 1024 * 1024;
/**
 * Progress updates (`FeedPositions`) are sent at most this often, and at least every HEARTBEAT_MS.
 */
const POSITIONS_MS = 50;
const HEARTBEAT_MS = 500;
/** A passive instance that reads nothing for this long is disconnected. */
const STUCK_MS = 10_000;
/** How long passive instances have to receive the rest of the log at shutdown. */
const FINISH_MS = 2_000;
const MAX_FOLLOWERS = 16;
/**
 * How long the entries after a state copy are retained while the passive instance installs the
 * copy.
 */
const INSTALL_MS = 60_000;

interface LogFeedOptions {
  readonly log: SegmentedLog;
  readonly state: State;
  readonly dataDir: DataDir;
  readonly positions: () => FeedPositions;
  readonly logger: Logger;
}

/** A connected passive instance. `next` is the index of the next entry to send to it. */
interface PassiveConnection {
  next: number;
  wake: () => void;
  readonly done: Promise<void>;
}

/**
 * Keeps passive instances up to date, so that a takeover needs no snapshot from the source. It
 * streams committed entries to each from its own position. At shutdown it also sends the
 * uncommitted entries that the learner acknowledged to the leader, which a successor needs to
 * resume the learner. An instance that needs entries that were already trimmed gets a copy of the
 * state instead.
 */
export class LogFeed {
  readonly #options: LogFeedOptions;
  readonly #connections = new Set<PassiveConnection>();
  /** Indexes of the state copies that are being sent or installed. */
  readonly #copies = new Set<{ readonly index: number }>();
  #isCopying = false;
  #isFinishing = false;

  constructor(options: LogFeedOptions) {
    this.#options = options;
  }

  get followerCount(): number {
    return this.#connections.size;
  }

  /** No passive instance needs the entries up to this index. */
  get unneededUpTo(): number {
    let lowest = Number.POSITIVE_INFINITY;
    for (const { index } of this.#copies) lowest = Math.min(lowest, index);
    for (const { next } of this.#connections) lowest = Math.min(lowest, next - 1);
    return lowest;
  }

  /**
   * Wakes the streams. Call when the source has committed, or the destination confirmed, more
   * entries.
   */
  notify(): void {
    for (const { wake } of this.#connections) wake();
  }

  /**
   * Sends the rest of the log to all passive instances and ends their streams. The log must have
   * stopped growing.
   */
  async finish(): Promise<void> {
    this.#isFinishing = true;
    this.notify();
    const all = Promise.all([...this.#connections].map(({ done }) => done));
    await Promise.race([all, new Promise(resolve => setTimeout(resolve, FINISH_MS).unref())]);
  }

  /**
   * Streams the log after the position in the query until either side stops. Throws PASSIVE_BEHIND
   * if the passive instance needs entries that were trimmed, and PASSIVE_WAITING if it is ahead of
   * this instance or cannot be served right now.
   */
  async sendLog(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { log, logger } = this.#options;
    const query = new URL(request.url ?? '', 'http://localhost').searchParams;
    const [from, term] = [parseNatural(query.get('from')), parseNatural(query.get('term'))];
    const { commit } = this.#options.positions();
    if (this.#isFinishing || this.#connections.size >= MAX_FOLLOWERS || from > commit) {
      throw new SyncerError(
        'PASSIVE_WAITING',
        `the active instance, at entry ${commit}, cannot send its log right now`,
      );
    }
    if (from < log.base.index || log.termAt(from) !== term) {
      const text = `the active instance's log starts after entry ${log.base.index}, or has a different term at entry ${from}`;
      throw new SyncerError('PASSIVE_BEHIND', text);
    }
    const { promise: done, resolve: end } = Promise.withResolvers<void>();
    const connection: PassiveConnection = { next: from + 1, wake: () => undefined, done };
    this.#connections.add(connection);
    logger.info(
      { index: from, address: remoteAddressOf(request.socket) },
      'passive instance connected',
    );
    try {
      sendHeaders(response);
      await this.#streamTo(connection, response);
    } catch (error) {
      logger.info({ reason: errorText(error) }, 'passive instance disconnected');
      response.destroy();
    } finally {
      this.#connections.delete(connection);
      end();
    }
  }

  /**
   * Streams a copy of the state store. Throws PASSIVE_WAITING if the log does not reach back to the
   * state's index, or the disk has no space for a copy.
   */
  async sendState(_: IncomingMessage, response: ServerResponse): Promise<void> {
    const { state, log, dataDir, logger } = this.#options;
    await this.#requireSpace();
    const { index } = state.confirmed;
    if (this.#isCopying || this.#isFinishing || log.base.index > index) {
      throw new SyncerError(
        'PASSIVE_WAITING',
        'the active instance cannot copy its state right now',
      );
    }
    const dir = dataDir.stateCopy;
    const copy = { index };
    this.#copies.add(copy);
    this.#isCopying = true;
    try {
      await rm(dir, { recursive: true, force: true });
      await mkdir(dir, { mode: 0o700 });
      const file = await this.#copyState(dir, response);
      await chmod(file, 0o600);
      const { size } = await stat(file);
      logger.info({ index, bytes: size }, 'sending a copy of the state to a passive instance');
      for await (const part of createReadStream(file, { highWaterMark: PART_BYTES })) {
        await this.#write(response, partFrame(part as Buffer));
      }
      await this.#write(response, endFrame());
      response.end();
    } finally {
      this.#isCopying = false;
      setTimeout(() => this.#copies.delete(copy), INSTALL_MS).unref();
      await rm(dir, { recursive: true, force: true });
    }
  }

  async #requireSpace(): Promise<void> {
    const { state, dataDir } = this.#options;
    const shortage = await diskSpaceShortage(dataDir.path, await state.copyBytes());
    if (shortage === undefined) return;
    throw new SyncerError(
      'PASSIVE_WAITING',
      `the active instance lacks the disk space to copy its state: ${shortage}`,
    );
  }

  /** Copies the state to `dir`. That can take minutes, so empty parts are sent as keepalives. */
  async #copyState(dir: string, response: ServerResponse): Promise<string> {
    sendHeaders(response);
    const heartbeat = setInterval(() => response.write(partFrame(Buffer.alloc(0))), HEARTBEAT_MS);
    try {
      return await this.#options.state.copyTo(dir);
    } finally {
      clearInterval(heartbeat);
    }
  }

  async #streamTo(connection: PassiveConnection, response: ServerResponse): Promise<void> {
    const { log, positions } = this.#options;
    response.on('close', () => connection.wake());
    let sentJson = '';
    let sentHeldAuthJson: string | undefined = '';
    let settled: ResolvedEntries | undefined;
    let sentAtMs = 0;
    while (!response.destroyed) {
      const isLast = this.#isFinishing;
      const { settled: chosenReadings, ...current } = positions();
      const limit = isLast ? log.durableIndex : current.commit;
      if (limit >= connection.next) {
        const entries = await log.read(connection.next, limit, READ_BYTES);
        await this.#write(response, entriesFrame(entries));
        connection.next += entries.length;
      }
      const text = JSON.stringify(current);
      const sinceMs = performance.now() - sentAtMs;
      if ((text !== sentJson && sinceMs >= POSITIONS_MS) || sinceMs >= HEARTBEAT_MS) {
        const heldAuthJson = JSON.stringify(current.held);
        const { held: _, ...rest } = current;
        const update = {
          ...(heldAuthJson === sentHeldAuthJson ? rest : current),
          ...(chosenReadings === settled ? {} : { settled: chosenReadings }),
        };
        await this.#write(response, positionsFrame(update));
        [sentJson, sentHeldAuthJson, settled, sentAtMs] = [
          text,
          heldAuthJson,
          chosenReadings,
          performance.now(),
        ];
      }
      if (limit >= connection.next) continue;
      if (isLast) {
        await this.#write(response, Buffer.concat([positionsFrame(positions()), endFrame()]));
        response.end();
        return;
      }
      if (this.#isFinishing || positions().commit >= connection.next) continue;
      await waitForWake(connection, text === sentJson ? HEARTBEAT_MS : POSITIONS_MS);
    }
  }

  async #write(response: ServerResponse, frame: Buffer): Promise<void> {
    if (response.destroyed) throw new Error('the connection was closed');
    if (response.write(frame)) return;
    const abort = new AbortController();
    const signal = withTimeout(abort.signal, STUCK_MS);
    try {
      await Promise.race([
        once(response, 'drain', { signal }),
        once(response, 'close', { signal }).then(() => {
          throw new Error('the connection was closed');
        }),
      ]);
    } finally {
      abort.abort();
    }
  }
}

function sendHeaders(response: ServerResponse): void {
  response.writeHead(200, {
    'Content-Type': 'application/octet-stream',
    'Cache-Control': 'no-store',
  });
  response.flushHeaders();
}

async function waitForWake(connection: PassiveConnection, ms: number): Promise<void> {
  await new Promise<void>(resolve => {
    const timer = setTimeout(resolve, ms);
    connection.wake = () => {
      clearTimeout(timer);
      resolve();
    };
  });
  connection.wake = () => undefined;
}

function parseNatural(text: string | null): number {
  if (text !== null && /^\d{1,15}$/.test(text)) return Number(text);
  throw new SyncerError('HTTP_REQUEST', 'from and term must be non-negative integers');
}

/**
 * Returns the feed's HTTP routes. `feed` returns undefined while this instance is not the active
 * one.
 */
export function feedRoutes(feed: () => LogFeed | undefined): readonly Route[] {
  const activeFeed = (): LogFeed => {
    const found = feed();
    if (found === undefined)
      throw new SyncerError('PASSIVE_WAITING', 'this instance is not active');
    return found;
  };
  return [
    {
      method: 'GET',
      path: LOG_PATH,
      access: 'operator',
      handle: (request, response) => activeFeed().sendLog(request, response),
    },
    {
      method: 'GET',
      path: STATE_PATH,
      access: 'operator',
      handle: (request, response) => activeFeed().sendState(request, response),
    },
  ];
}
