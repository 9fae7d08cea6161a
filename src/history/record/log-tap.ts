import { link, rm, stat, writeFile } from 'node:fs/promises';
import type { Position } from '../../base/model/position.ts';
import { makeDirectory, syncDirectory } from '../../base/util/files.ts';
import { aligned, pause } from '../../base/util/pause.ts';
import { unlessMissing } from '../../base/util/unless-missing.ts';
import type { Storage } from '../../storage/data-dir/storage.ts';
import type { LogObserver, Segment } from '../../storage/log/segment.ts';
import { lowerTimes } from '../store/future-times.ts';
import { listTimelines, pathOf, type TimelineFolder } from '../store/layout.ts';
import { hasSnapshot } from '../store/retention.ts';
import { factsFile, type Mistake } from '../store/source-facts.ts';
import { type Switchover, switchoverFile } from '../store/switchover.ts';
import { type TimeMark, TimeMarkWriter } from '../store/time-marks.ts';
import { Arrivals } from './arrivals.ts';

const FLUSH_MS = 100;
/** Time for the last entries of a segment to be committed. */
const COMMIT_MS = 500;

/** A log to record, and the source that fills it. */
export interface RecordedLog extends Pick<Storage, 'log' | 'snapshots'> {
  /** Set for a log that src/watch/record fills. */
  readonly kind?: 'watch';
  readonly settled?: Storage['settled'];
  readonly clusterId: bigint;
  /** In seconds. */
  readonly minLeaseTtl: number;
  /** Returns the members' etcd versions; none if they are unknown. */
  readonly versions: () => Promise<readonly string[]>;
  /**
   * Saves a snapshot of the source in `dir`, and returns its path. Returns undefined if the log has
   * begun again from that snapshot instead.
   */
  readonly download: (
    dir: string,
    maxBytes: number,
    signal: AbortSignal,
  ) => Promise<string | undefined>;
}

interface OpenTimeline {
  readonly dir: string;
  times: TimeMarkWriter;
  /** True if the timeline starts with the cluster's first entry, and that has yet to arrive. */
  awaitsFirstEntry: boolean;
}

/**
 * Records one log into timelines. It hard-links each segment, so no entry is copied, and writes the
 * time marks. Its file operations run in the order of the log's events. If one fails, recording
 * stops until the next `start`, and the log never sees the error.
 */
export class LogTap implements LogObserver {
  readonly source: RecordedLog;
  /** Wrong results of the log's entries, until the timeline has stored them. */
  readonly mistakes: Mistake[] = [];
  readonly #root: string;
  readonly #onFailed: (error: unknown) => void;
  readonly #switchover: () => Switchover | undefined;
  #timer: NodeJS.Timeout | undefined;
  #arrivals: Arrivals;
  #timeline: OpenTimeline | undefined;
  #queue = Promise.resolve();
  #isClosed = false;

  /** @param switchover returns the latest one that is known */
  constructor(
    root: string,
    source: RecordedLog,
    onFailed: (error: unknown) => void,
    switchover: () => Switchover | undefined,
  ) {
    this.#switchover = switchover;
    this.source = source;
    this.#root = root;
    this.#onFailed = onFailed;
    this.#arrivals = new Arrivals(this.#commit);
    source.log.observer = this;
  }

  /** The folder of the timeline that is being recorded. */
  get dir(): string | undefined {
    return this.#timeline?.dir;
  }

  get lastMark(): TimeMark | undefined {
    return this.#timeline?.times.last;
  }

  get awaitsFirstEntry(): boolean {
    return this.#timeline?.awaitsFirstEntry === true;
  }

  get isCurrent(): boolean {
    return this.#arrivals.isCurrent(Date.now());
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Continues the log's timeline if it has one, and otherwise begins a new one. */
  start(): void {
    if (this.#isClosed) return;
    this.stop();
    const { base, durableSegments } = this.source.log;
    const commit = this.#commit;
    this.#enqueue(() => this.#open(durableSegments, base, commit));
  }

  stop(): void {
    this.#flush();
    this.#enqueue(() => this.#close());
  }

  /** Starts new files, and returns a mark from which on a base needs none of the earlier ones. */
  async beginPart(signal: AbortSignal): Promise<TimeMark | undefined> {
    this.source.log.endSegment();
    await pause(COMMIT_MS, signal);
    this.#withTimeline(async timeline => {
      const { index, timeMs } = timeline.times.last;
      await timeline.times.close();
      timeline.times = await TimeMarkWriter.open(pathOf.times(timeline.dir, index), index, timeMs);
    });
    await this.#queue;
    return this.#timeline?.times.last;
  }

  /** Links the pending snapshot at `index` into the timeline. */
  async addReceived(index: number): Promise<void> {
    this.#flush();
    this.#withTimeline(async ({ dir, times }) => {
      const pending = this.source.snapshots.find(index);
      if (pending === undefined) return;
      const timeMs = Math.max(await arrivalMsOf(pending.file), times.last.timeMs);
      await unlessMissing(link(pending.file, pathOf.received(dir, index, timeMs)));
    });
    await this.#queue;
  }

  /** Replaces the times after `nowMs` in all timelines, and continues from that time. */
  async lowerTimes(nowMs: number): Promise<void> {
    this.#flush();
    this.#withTimeline(async timeline => {
      const { index } = timeline.times.last;
      await timeline.times.close();
      await lowerTimes(await listTimelines(this.#root), nowMs);
      timeline.times = await TimeMarkWriter.open(pathOf.times(timeline.dir, index), index, nowMs);
    });
    await this.#queue;
  }

  onContact(msSinceCaughtUp: number | undefined): void {
    const nowMs = Date.now();
    this.#arrivals.contact(
      msSinceCaughtUp === undefined ? undefined : nowMs - msSinceCaughtUp,
      nowMs,
    );
    this.#flushSoon();
  }

  onCommit(index: number): void {
    this.#arrivals.commit(index, Date.now());
    this.#flushSoon();
  }

  onSegment(segment: Segment): void {
    this.#withTimeline(({ dir }) => linkSegments([segment], dir));
  }

  onReset(base: Position): void {
    this.stop();
    this.#arrivals = new Arrivals(base.index);
    this.#enqueue(() => this.#open([], base, base.index));
  }

  onClose(): void {
    this.#isClosed = true;
    clearTimeout(this.#timer);
    this.stop();
  }

  idle(): Promise<void> {
    return this.#queue;
  }

  get #commit(): number {
    const { hardState, durableIndex } = this.source.log;
    return Math.min(hardState.commit, durableIndex);
  }

  /** Repeats while marks wait for their entries to be durable. */
  #flushSoon(): void {
    if (this.#isClosed || !this.#arrivals.hasMarks) return;
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined;
      this.#flush();
      this.#flushSoon();
    }, aligned(FLUSH_MS)).unref();
  }

  #flush(): void {
    const marks = this.#arrivals.take(this.source.log.durableIndex);
    if (marks.length === 0) return;
    this.#withTimeline(async timeline => {
      await timeline.times.append(marks);
      await addEmptyBase(timeline);
    });
  }

  async #open(segments: readonly Segment[], base: Position, commit: number): Promise<void> {
    const timelines = await listTimelines(this.#root);
    const { continued, shared } = await findContinued(timelines, segments);
    const dir = continued?.dir ?? (await this.#create(timelines.at(-1)));
    await linkSegments(segments.slice(shared), dir);
    const needsBase = continued === undefined || !hasSnapshot(continued);
    const pending = needsBase ? this.source.snapshots.find(base.index) : undefined;
    const previous = timelines.findLast(hasSnapshot);
    const beganMs = pending ? await arrivalMsOf(pending.file, previous?.endMs) : Date.now();
    const timeMs = Math.max(beganMs, continued?.endMs ?? 0);
    // A killed process may have marked a commit that it had not written to the log.
    const index = Math.max(commit, continued?.lastIndex ?? 0);
    const times = await TimeMarkWriter.open(pathOf.times(dir, index), index, timeMs);
    this.#timeline = { dir, times, awaitsFirstEntry: needsBase && base.index === 0 };
    await addEmptyBase(this.#timeline);
    if (!needsBase) return;
    if (pending) await unlessMissing(link(pending.file, pathOf.received(dir, base.index, timeMs)));
    else await this.#storeSwitchover(dir, base, previous, timeMs);
    await syncDirectory(dir);
  }

  /** Does nothing unless the log begins exactly where a switchover from `previous` left off. */
  async #storeSwitchover(
    dir: string,
    base: Position,
    previous: TimelineFolder | undefined,
    timeMs: number,
  ): Promise<void> {
    const switchover = this.#switchover();
    if (switchover === undefined || previous === undefined) return;
    const { from, to, members } = switchover;
    const beginsThere =
      to.clusterId === this.source.clusterId && to.index === base.index && to.term === base.term;
    if (!beginsThere || previous.clusterId !== from.clusterId || previous.lastIndex > from.index)
      return;
    const file = switchoverFile(pathOf.switchover(dir, to.index, from.index, timeMs));
    await file.write({ fromTerm: from.term, members });
  }

  async #create(newest: TimelineFolder | undefined): Promise<string> {
    const { kind, clusterId, minLeaseTtl } = this.source;
    const replacesNewest = newest !== undefined && !hasSnapshot(newest);
    if (replacesNewest) await rm(newest.dir, { recursive: true, force: true });
    const id = (newest?.id ?? 0) + (replacesNewest ? 0 : 1);
    const dir = pathOf.timeline(this.#root, id, clusterId);
    await makeDirectory(dir);
    await factsFile(dir).write({
      ...(kind && { source: kind }),
      min_lease_ttl: minLeaseTtl,
      eras: [],
      readings: [],
    });
    return dir;
  }

  async #close(): Promise<void> {
    const timeline = this.#timeline;
    this.#timeline = undefined;
    await timeline?.times.close();
  }

  #withTimeline(work: (timeline: OpenTimeline) => Promise<void>): void {
    this.#enqueue(async () => {
      if (this.#timeline !== undefined) await work(this.#timeline);
    });
  }

  #enqueue(work: () => Promise<void>): void {
    this.#queue = this.#queue.then(work).catch(async (error: unknown) => {
      this.#onFailed(error);
      await this.#close().catch(this.#onFailed);
    });
  }
}

/**
 * Returns when a snapshot's last byte arrived, but no time in the future. The clock would also count
 * its verification, a stalled disk or a restart, during which the source has accepted more writes.
 */
export async function arrivalMsOf(file: string, earliestMs = 0): Promise<number> {
  const writtenMs = (await unlessMissing(stat(file)))?.mtimeMs ?? Number.POSITIVE_INFINITY;
  return Math.min(Math.max(Math.ceil(writtenMs), earliestMs), Date.now());
}

/** A switchover that is resumed opens the old source's log again, after the new source's. */
async function findContinued(
  timelines: readonly TimelineFolder[],
  segments: readonly Segment[],
): Promise<{ continued: TimelineFolder | undefined; shared: number }> {
  for (const continued of timelines.slice(-2).reverse()) {
    const shared = await countShared(continued, segments);
    if (shared > 0) return { continued, shared };
  }
  return { continued: undefined, shared: 0 };
}

/**
 * Counts the log's segments up to the timeline's last one; 0 if the log no longer has it, or if the
 * timeline cannot be read. A shared file proves that both hold the same history, which indexes and
 * cluster IDs do not: a restored source reuses them.
 */
async function countShared(
  timeline: TimelineFolder,
  segments: readonly Segment[],
): Promise<number> {
  const last = timeline.segments.at(-1);
  const position = segments.findIndex(({ number }) => number === last?.number);
  const segment = segments[position];
  if (last === undefined || segment === undefined) return 0;
  const inodeOf = async (path: string): Promise<bigint> => (await stat(path, { bigint: true })).ino;
  if ((await inodeOf(last.path)) !== (await inodeOf(segment.path))) return 0;
  const [facts] = await Promise.allSettled([factsFile(timeline.dir).read()]);
  return facts.status === 'fulfilled' && facts.value !== undefined ? position + 1 : 0;
}

async function linkSegments(segments: readonly Segment[], dir: string): Promise<void> {
  for (const { path, number, base } of segments)
    await link(path, pathOf.segment(dir, number, base.index));
  await syncDirectory(dir);
}

/** Only entry 1 shows that the cluster began without data: a restored one sends a snapshot. */
async function addEmptyBase(timeline: OpenTimeline): Promise<void> {
  const { index, timeMs } = timeline.times.last;
  if (!timeline.awaitsFirstEntry || index === 0) return;
  await writeFile(pathOf.base(timeline.dir, { index: 0, revision: 1, timeMs }), '', {
    mode: 0o600,
  });
  await syncDirectory(timeline.dir);
  timeline.awaitsFirstEntry = false;
}
