import { once } from 'node:events';
import { createReadStream } from 'node:fs';
import { chmod, mkdir, rm, stat } from 'node:fs/promises';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { errorText, SyncerError } from '../../../base/errors/errors.ts';
import type { Logger } from '../../../base/logger.ts';
import { lackOfRoom } from '../../../base/util/files.ts';
import { withTimeout } from '../../../base/util/pause.ts';
import type { Route } from '../../../server/http/routes.ts';
import type { DataDir } from '../../../storage/data-dir/data-dir.ts';
import type { SettledEntries } from '../../../storage/data-dir/resolved-entries.ts';
import type { SegmentedLog } from '../../../storage/log/segmented-log.ts';
import type { State } from '../../../storage/state/state.ts';
import {
  endFrame,
  entriesFrame,
  type FeedPositions,
  partFrame,
  positionsFrame,
} from './feed-frames.ts';

export const LOG_PATH = '/ha/log';
export const STATE_PATH = '/ha/state';

const READ_BYTES = 512 * 1024;
const PART_BYTES = 1024 * 1024;
/** Positions are sent no more often than this, and at least every BEAT_MS. */
const POSITIONS_MS = 50;
const BEAT_MS = 500;
/** A standby that takes nothing for so long is given up. */
const STUCK_MS = 10_000;
/** How long standbys get to receive the rest of the log when we stop. */
const FINISH_MS = 2_000;
const MAX_STANDBYS = 16;
/** How long the log after a copy of the state is kept, while the standby writes the copy to its disk. */
const INSTALL_MS = 60_000;

interface LogFeedOptions {
  readonly log: SegmentedLog;
  readonly state: State;
  readonly dataDir: DataDir;
  readonly positions: () => FeedPositions;
  readonly logger: Logger;
}

/** A standby that is being fed. */
interface Follower {
  next: number;
  wake: () => void;
  readonly done: Promise<void>;
}

/**
 * The writer's side of warm standbys: sends each the log from where it stands, committed entries first and,
 * when we end, all that we acknowledged; and a copy of the state to one whose entries are gone here.
 */
export class LogFeed {
  readonly #options: LogFeedOptions;
  readonly #followers = new Set<Follower>();
  /** The indexes of the copies of the state that are being sent or installed. */
  readonly #copies = new Set<{ readonly index: number }>();
  #isCopying = false;
  #isEnding = false;

  constructor(options: LogFeedOptions) {
    this.#options = options;
  }

  get standbys(): number {
    return this.#followers.size;
  }

  /** Entries up to here are wanted by no standby any more. */
  get unneededUpTo(): number {
    let least = Number.POSITIVE_INFINITY;
    for (const { index } of this.#copies) least = Math.min(least, index);
    for (const { next } of this.#followers) least = Math.min(least, next - 1);
    return least;
  }

  /** Entries were committed or confirmed. */
  notify(): void {
    for (const { wake } of this.#followers) wake();
  }

  /** Gives all standbys the rest of the log, which must not grow any more, and ends their streams. */
  async finish(): Promise<void> {
    this.#isEnding = true;
    this.notify();
    const all = Promise.all([...this.#followers].map(({ done }) => done));
    await Promise.race([all, new Promise(resolve => setTimeout(resolve, FINISH_MS).unref())]);
  }

  /**
   * Streams the log behind the position in the query, until the standby or we end.
   * Errors: STANDBY_BEHIND when entries are gone here that the standby lacks, STANDBY_EARLY when we lack some
   * that it has.
   */
  async sendLog(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { log, logger } = this.#options;
    const query = new URL(request.url ?? '', 'http://localhost').searchParams;
    const [from, term] = [natural(query.get('from')), natural(query.get('term'))];
    const { commit } = this.#options.positions();
    if (this.#isEnding || this.#followers.size >= MAX_STANDBYS || from > commit) {
      throw new SyncerError('STANDBY_EARLY', `the writer stands at entry ${commit}`);
    }
    if (from < log.base.index || log.termAt(from) !== term) {
      const text = `the writer's log begins behind entry ${log.base.index}, or has another ${from}`;
      throw new SyncerError('STANDBY_BEHIND', text);
    }
    let end: () => void = () => undefined;
    const follower: Follower = {
      next: from + 1,
      wake: () => undefined,
      done: new Promise(resolve => {
        end = resolve;
      }),
    };
    this.#followers.add(follower);
    logger.info({ index: from, address: request.socket.remoteAddress }, 'a standby follows');
    try {
      begin(response);
      await this.#feed(follower, response);
    } catch (error) {
      logger.info({ reason: errorText(error) }, 'a standby follows no more');
      response.destroy();
    } finally {
      this.#followers.delete(follower);
      end();
    }
  }

  /**
   * Streams the state as it is in the store. Errors: STANDBY_EARLY while the log does not begin where it is, or the disk
   * has no room for a copy.
   */
  async sendState(_: IncomingMessage, response: ServerResponse): Promise<void> {
    const { state, log, dataDir, logger } = this.#options;
    await this.#requireRoom();
    const { index } = state.confirmed;
    if (this.#isCopying || this.#isEnding || log.base.index > index) {
      throw new SyncerError('STANDBY_EARLY', 'the writer cannot copy its state just now');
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
      logger.info({ index, bytes: size }, 'sending a copy of the state to a standby');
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

  /** Errors: STANDBY_EARLY. */
  async #requireRoom(): Promise<void> {
    const { state, dataDir } = this.#options;
    const lack = await lackOfRoom(dataDir.path, await state.copyBytes());
    if (lack === undefined) return;
    throw new SyncerError('STANDBY_EARLY', `the writer has no room to copy its state: ${lack}`);
  }

  /** Copies the state to `dir`. A large one takes minutes, so empty parts tell the standby that it is still coming. */
  async #copyState(dir: string, response: ServerResponse): Promise<string> {
    begin(response);
    const beat = setInterval(() => response.write(partFrame(Buffer.alloc(0))), BEAT_MS);
    try {
      return await this.#options.state.copyTo(dir);
    } finally {
      clearInterval(beat);
    }
  }

  async #feed(follower: Follower, response: ServerResponse): Promise<void> {
    const { log, positions } = this.#options;
    response.on('close', () => follower.wake());
    let told = '';
    let held: string | undefined = '';
    let settled: SettledEntries | undefined;
    let toldAtMs = 0;
    while (!response.destroyed) {
      const isLast = this.#isEnding;
      const { settled: nowSettled, ...now } = positions();
      const limit = isLast ? log.durableIndex : now.commit;
      if (limit >= follower.next) {
        const entries = await log.read(follower.next, limit, READ_BYTES);
        await this.#write(response, entriesFrame(entries));
        follower.next += entries.length;
      }
      const text = JSON.stringify(now);
      const sinceMs = performance.now() - toldAtMs;
      if ((text !== told && sinceMs >= POSITIONS_MS) || sinceMs >= BEAT_MS) {
        const nowHeld = JSON.stringify(now.held);
        const { held: _, ...rest } = now;
        const news = {
          ...(nowHeld === held ? rest : now),
          ...(nowSettled === settled ? {} : { settled: nowSettled }),
        };
        await this.#write(response, positionsFrame(news));
        [told, held, settled, toldAtMs] = [text, nowHeld, nowSettled, performance.now()];
      }
      if (limit >= follower.next) continue;
      if (isLast) {
        await this.#write(response, Buffer.concat([positionsFrame(positions()), endFrame()]));
        response.end();
        return;
      }
      if (this.#isEnding || positions().commit >= follower.next) continue;
      await woken(follower, text === told ? BEAT_MS : POSITIONS_MS);
    }
  }

  async #write(response: ServerResponse, frame: Buffer): Promise<void> {
    if (response.destroyed) throw new Error('it has gone');
    if (response.write(frame)) return;
    const abort = new AbortController();
    const signal = withTimeout(abort.signal, STUCK_MS);
    try {
      await Promise.race([
        once(response, 'drain', { signal }),
        once(response, 'close', { signal }).then(() => {
          throw new Error('it has gone');
        }),
      ]);
    } finally {
      abort.abort();
    }
  }
}

/** Sends the headers of a response whose body consists of feed frames. */
function begin(response: ServerResponse): void {
  response.writeHead(200, {
    'Content-Type': 'application/octet-stream',
    'Cache-Control': 'no-store',
  });
  response.flushHeaders();
}

async function woken(follower: Follower, ms: number): Promise<void> {
  await new Promise<void>(resolve => {
    const timer = setTimeout(resolve, ms);
    follower.wake = () => {
      clearTimeout(timer);
      resolve();
    };
  });
  follower.wake = () => undefined;
}

function natural(text: string | null): number {
  if (text !== null && /^\d{1,15}$/.test(text)) return Number(text);
  throw new SyncerError('HTTP_REQUEST', 'from and term must be numbers');
}

/** The routes of the writer's feed; `feed` returns undefined while we do not write. */
export function feedRoutes(feed: () => LogFeed | undefined): readonly Route[] {
  const present = (): LogFeed => {
    const found = feed();
    if (found === undefined) throw new SyncerError('STANDBY_EARLY', 'this replica does not write');
    return found;
  };
  return [
    {
      method: 'GET',
      path: LOG_PATH,
      access: 'operator',
      handle: (request, response) => present().sendLog(request, response),
    },
    {
      method: 'GET',
      path: STATE_PATH,
      access: 'operator',
      handle: (request, response) => present().sendState(request, response),
    },
  ];
}
