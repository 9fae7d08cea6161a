import { randomUUID } from 'node:crypto';
import { SyncerError } from '../../base/errors/errors.ts';
import { RequestError, readJson } from '../../base/http/reply.ts';
import type { Logger } from '../../base/logger.ts';
import { Condition } from '../../base/util/condition.ts';
import { SerialQueue } from '../../base/util/serial-queue.ts';
import type { Route } from '../../server/http/routes.ts';
import type { DataDir } from '../../storage/data-dir/data-dir.ts';
import type { SegmentedLog } from '../../storage/log/segmented-log.ts';
import { readSharedFiles, type SharedFiles } from '../records/shared-files.ts';
import type { CommitGate, SessionProgress } from '../session/commit-gate.ts';
import {
  encodeUpdate,
  FEED_PATH,
  FEED_REQUEST,
  POLL_MS,
  type Poll,
  type Update,
} from './feed-format.ts';

const READ_BYTES = 4 * 1024 * 1024;
/** How long a passive instance may take to acknowledge an update before it is left behind. */
const ACK_TIMEOUT_MS = 1_000;
/** After that, it is not waited for during this time, so that a slow one causes few pauses. */
const PENALTY_MS = 10_000;
/** A source that has just started reports a low commit index for a moment. */
const AHEAD_MS = 5_000;
const MAX_FOLLOWERS = 16;

interface FeedOptions {
  readonly log: SegmentedLog;
  readonly dataDir: DataDir;
  readonly logger: Logger;
}

interface Follower {
  /** What it has acknowledged. */
  index: number;
  version: number;
  /** True if entries and files wait for it. */
  isSynchronous: boolean;
  penaltyUntilMs: number;
  /** Since when it has had entries that this instance lacks. */
  aheadSinceMs?: number | undefined;
  /** Runs between a response and the next request. */
  timer?: NodeJS.Timeout;
}

/**
 * The active instance's side of the feed (feed-format.ts): serves the log and the shared files.
 * Replication is semi-synchronous. A passive instance that has caught up gets each entry and each
 * file before it takes effect, unless it needs more than ACK_TIMEOUT_MS. It then has everything
 * that the standby's members have, and can take over even if the source is dead.
 */
export class Feed implements CommitGate {
  readonly #options: FeedOptions;
  /** Tells this feed's file versions from those of an earlier one. */
  readonly #id = randomUUID();
  readonly #followers = new Map<string, Follower>();
  readonly #changed = new Condition();
  #commit = 0;
  #files: SharedFiles = {};
  #version = 0;
  /** One read at a time, so that a higher version never has older contents. */
  readonly #reads = new SerialQueue();
  #includesRecord = false;
  #isClosed = false;
  #session: SessionProgress | undefined;

  constructor(options: FeedOptions) {
    this.#options = options;
  }

  get followerCount(): number {
    return [...this.#followers.values()].filter(({ isSynchronous }) => isSynchronous).length;
  }

  /** The last offered entry that no passive instance is waited for. */
  get acknowledged(): number {
    let lowest = this.#commit;
    for (const { isSynchronous, index } of this.#followers.values())
      if (isSynchronous) lowest = Math.min(lowest, index);
    return lowest;
  }

  attach(session: SessionProgress): void {
    this.#session = session;
  }

  offer(index: number): void {
    if (index <= this.#commit) return;
    this.#commit = index;
    this.#changed.notify();
  }

  includeRecord(): void {
    this.#includesRecord = true;
  }

  /** Resolves once the passive instances have stored everything, or have been left behind. */
  async shareFiles(): Promise<void> {
    const version = await this.#reads.run(async () => {
      this.#files = await readSharedFiles(this.#options.dataDir, this.#includesRecord);
      return ++this.#version;
    });
    this.#changed.notify();
    const hasFiles = (each: Follower): boolean => !each.isSynchronous || each.version >= version;
    const isShared = (): boolean => [...this.#followers.values()].every(hasFiles);
    // Files follow the entries, so a passive instance with a backlog needs several updates.
    await this.#changed.until(isShared, { timeoutMs: 2 * ACK_TIMEOUT_MS });
  }

  close(): void {
    this.#isClosed = true;
    for (const { timer } of this.#followers.values()) clearTimeout(timer);
    this.#followers.clear();
    this.#changed.notify();
  }

  /** Waits up to POLL_MS for something new. Throws PASSIVE_WAITING if it cannot serve the request. */
  async poll(request: Poll): Promise<Update> {
    const { log } = this.#options;
    // Any passive instance would count as caught up, and entries would then wait for a cold one.
    if (this.#commit === 0)
      throw new SyncerError('PASSIVE_WAITING', 'the active instance has no entries to send yet');
    const follower = this.#follower(request.follower);
    clearTimeout(follower.timer);
    try {
      // A passive instance may be ahead after a takeover. Its log is checked once this one is not.
      const isReset = (): boolean =>
        request.index <= this.#commit
          ? log.termAt(request.index) !== request.term
          : this.#isAheadOfSource(follower);
      follower.aheadSinceMs =
        request.index > this.#commit ? (follower.aheadSinceMs ?? performance.now()) : undefined;
      const [id, version] = request.version.split('/');
      follower.version = id === this.#id ? Number(version) : -1;
      follower.index = isReset() ? 0 : request.index;
      this.#acknowledge();
      const hasNews = (): boolean =>
        this.#isClosed || this.#commit > request.index || this.#version !== follower.version;
      await this.#changed.until(hasNews, { timeoutMs: POLL_MS });
      if (this.#isClosed) throw notActive();
      return await this.#update(follower, request, isReset());
    } finally {
      clearTimeout(follower.timer);
      const leaveBehind = (): void => this.#leaveBehind(request.follower, follower);
      if (!this.#isClosed) follower.timer = setTimeout(leaveBehind, ACK_TIMEOUT_MS).unref();
    }
  }

  /** Its log is then from before a restore, and must not count as a copy of this one. */
  #isAheadOfSource({ aheadSinceMs }: Follower): boolean {
    const { agoMs } = this.#session?.caughtUp() ?? {};
    if (aheadSinceMs === undefined || agoMs === undefined) return false;
    return performance.now() - agoMs > aheadSinceMs + AHEAD_MS;
  }

  async #update(follower: Follower, request: Poll, isReset: boolean): Promise<Update> {
    const { log, logger } = this.#options;
    const [commit, files, version, { base }] = [this.#commit, this.#files, this.#version, log];
    const from = isReset ? base.index : request.index;
    const entries = from < commit ? await log.read(from + 1, commit, READ_BYTES) : [];
    // The record refers to entries, so files are sent only with the end of the log.
    const isComplete = from + entries.length >= commit;
    if (isComplete && !follower.isSynchronous && performance.now() >= follower.penaltyUntilMs) {
      follower.isSynchronous = true;
      logger.info({ index: commit }, 'a passive instance has caught up');
    }
    const caughtUp = this.#session?.caughtUp();
    return {
      format: 1,
      base,
      isReset,
      commit,
      confirmed: this.#session?.confirmed() ?? 0,
      entries,
      files: isComplete && version !== follower.version ? files : {},
      version: isComplete ? `${this.#id}/${version}` : request.version,
      ...(isComplete && caughtUp && { caughtUp }),
    };
  }

  #follower(id: string): Follower {
    if (this.#isClosed) throw notActive();
    const known = this.#followers.get(id);
    if (known !== undefined) return known;
    if (this.#followers.size >= MAX_FOLLOWERS)
      throw new SyncerError(
        'PASSIVE_WAITING',
        'the active instance has too many passive instances',
      );
    const follower = { index: 0, version: -1, isSynchronous: false, penaltyUntilMs: 0 };
    this.#followers.set(id, follower);
    return follower;
  }

  #leaveBehind(id: string, follower: Follower): void {
    if (follower.isSynchronous)
      this.#options.logger.warn('a passive instance is not responding; continuing without it');
    follower.isSynchronous = false;
    follower.penaltyUntilMs = performance.now() + PENALTY_MS;
    follower.timer = setTimeout(() => this.#followers.delete(id), PENALTY_MS).unref();
    this.#acknowledge();
  }

  #acknowledge(): void {
    this.#changed.notify();
    this.#session?.onAcknowledged();
  }
}

/** @param feedOf returns undefined while this instance is not active for that source */
export function feedRoute(feedOf: (sourceId: bigint) => Feed | undefined): Route {
  return {
    method: 'POST',
    path: FEED_PATH,
    access: 'operator',
    handle: async (request, response) => {
      const poll = FEED_REQUEST.safeParse(await readJson(request)).data;
      if (poll === undefined) throw new RequestError(400, 'the request is not a valid poll');
      const update = await feedOf(poll.source)?.poll(poll);
      if (update === undefined) throw notActive();
      response.writeHead(200, { 'Content-Type': 'application/octet-stream' });
      response.end(encodeUpdate(update));
    },
  };
}

function notActive(): SyncerError {
  return new SyncerError('PASSIVE_WAITING', 'this instance is not active');
}
