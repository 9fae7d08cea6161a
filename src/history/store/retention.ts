import {
  awaitedSwitchover,
  filesAfter,
  type ReceivedFile,
  type StoredFile,
  type TimelineFolder,
} from './layout.ts';

/*
 * Decides what the history keeps. A "part" is a base with the entries up to the next base. Giving
 * up the oldest part only deletes files, so it works at once, and on a full disk.
 */

/** More than the free space at which the log considers its disk short (disk-share.ts). */
const RESERVE_BYTES = 768 * 1024 ** 2;
/** A part covers at most this share of the retention period, and of the size limit. */
const PART_OF_PERIOD = 1 / 2;
const PART_OF_LIMIT = 1 / 4;
/** In a long period a part can end after this time, so that a recent write needs no replay of weeks. */
export const SHORT_PART_MS = 24 * 3_600_000;
/** The next base must then cost no more than this, which is a fraction of the smallest write. */
const BASE_BYTES_PER_ENTRY = 32;
/** The most that the history holds, just before its oldest part expires. */
export const KEPT_PERIODS = 1 + PART_OF_PERIOD;
export const KEPT_BASES = KEPT_PERIODS / PART_OF_PERIOD + 1;
/** The only part may exceed the limit by this factor while its successor is being made. */
const MAX_OVERRUN = 2;
/** Deleting a history below this share of the free space would not help replication. */
const NEGLIGIBLE_SHARE = 1 / 200;

/** A shorter time says too little about the write rate. */
const MIN_OBSERVED_MS = 10 * 60_000;

export interface Limits {
  readonly retentionMs: number;
  readonly maxBytes: number;
}

export interface Usage {
  readonly timelines: readonly TimelineFolder[];
  /** Without the segments that the log still needs, which the history keeps for free. */
  readonly bytes: number;
  readonly freeBytes: number;
  /** The size of the snapshots that replication is receiving or loading. */
  readonly snapshotBytes: number;
  /** True if the next base could not be made for lack of space. */
  readonly lacksRoom: boolean;
  readonly nowMs: number;
  /** A part that ended before this time has expired. A clock that is ahead does not advance it. */
  readonly cutoffMs: number;
}

export interface Removal {
  readonly timeline: TimelineFolder;
  readonly reason: 'useless' | 'expired' | 'limit' | 'disk';
}

/** The free space that the history leaves to replication, which may need to load a snapshot. */
export function reserveBytes(databaseBytes: number): number {
  return RESERVE_BYTES + 2 * databaseBytes;
}

export function databaseBytes(timelines: readonly TimelineFolder[]): number {
  return snapshotsOf(timelines).at(-1)?.bytes ?? 0;
}

/** The bases that a full period needs come on top, so that a large database cannot displace the writes. */
export function sizeLimit(timelines: readonly TimelineFolder[], maxBytes: number): number {
  return maxBytes + sizeOf(snapshotsOf(timelines).slice(-KEPT_BASES));
}

/** Estimates how much more disk the history will need to cover its whole period; 0 if it has enough. */
export function diskShortfall(
  { timelines, freeBytes, snapshotBytes }: Usage,
  { retentionMs, maxBytes }: Limits,
): number {
  const database = databaseBytes(timelines);
  const writes = Math.min(maxBytes, KEPT_PERIODS * retentionMs * bytesPerMs(timelines.at(-1)));
  const needed = KEPT_BASES * database + writes + reserveBytes(database);
  const held = sizeOf([...snapshotsOf(timelines), ...timelines.flatMap(each => each.segments)]);
  return Math.max(0, Math.ceil(needed - held - snapshotBytes - freeBytes));
}

function bytesPerMs(timeline: TimelineFolder | undefined): number {
  const base = timeline?.bases[0];
  if (timeline === undefined || base === undefined) return 0;
  const observedMs = timeline.endMs - base.timeMs;
  const written = sizeOf(timeline.segments.filter(({ index }) => index >= base.index));
  return observedMs < MIN_OBSERVED_MS ? 0 : written / observedMs;
}

function snapshotsOf(timelines: readonly TimelineFolder[]): StoredFile[] {
  return timelines.flatMap(({ bases, received }) => [...bases, ...received]);
}

export function sizeOf(files: readonly StoredFile[]): number {
  return files.reduce((sum, { bytes }) => sum + bytes, 0);
}

/** True if the timeline has a base, or can get one without the source. */
export function hasSnapshot({ bases, received, switchover }: TimelineFolder): boolean {
  return bases.length + received.length > 0 || switchover !== undefined;
}

/** Returns the timeline whose oldest part must go, if there is one. */
export function nextRemoval(usage: Usage, { maxBytes }: Limits): Removal | undefined {
  const { timelines, bytes, freeBytes, snapshotBytes, lacksRoom, cutoffMs } = usage;
  const useless =
    timelines.slice(0, -1).find(each => !hasSnapshot(each)) ??
    timelines.find((each, i) => wasRolledBack(each, timelines[i - 1]));
  if (useless !== undefined) return { timeline: useless, reason: 'useless' };
  const [timeline] = timelines;
  if (timeline === undefined) return undefined;

  // The newest part never expires: after the loss of the source, it is all that there is.
  const isOnlyPart = timelines.flatMap(({ bases }) => bases).length <= 1;
  const endMs = timeline.bases[1]?.timeMs ?? timeline.endMs;
  if (!isOnlyPart && endMs < cutoffMs) return { timeline, reason: 'expired' };
  const database = databaseBytes(timelines);
  // A snapshot that is using the reserve needs no second one.
  const isDiskShort = freeBytes < reserveBytes(Math.max(0, database - snapshotBytes));
  const isNegligible = bytes < NEGLIGIBLE_SHARE * freeBytes;
  if ((isDiskShort && !isNegligible) || (lacksRoom && !isOnlyPart))
    return { timeline, reason: 'disk' };
  const limit = sizeLimit(timelines, isOnlyPart ? MAX_OVERRUN * maxBytes : maxBytes);
  return bytes > limit ? { timeline, reason: 'limit' } : undefined;
}

/** True if nothing can be restored once the oldest part is gone. */
export function isLastPart(timelines: readonly TimelineFolder[]): boolean {
  const [oldest, ...later] = timelines;
  return (oldest?.bases.length ?? 0) <= 1 && snapshotsOf(later).length === 0;
}

/** Returns a switchover that can no longer lead to a base, because the timeline before it is gone. */
export function orphanedSwitchover([oldest]: readonly TimelineFolder[]): StoredFile | undefined {
  return oldest && awaitedSwitchover(oldest);
}

/** True if a switchover began the timeline, but the old source went on instead of the new one. */
function wasRolledBack(
  { switchover, lastIndex }: TimelineFolder,
  previous: TimelineFolder | undefined,
): boolean {
  if (switchover === undefined || previous === undefined) return false;
  return lastIndex <= switchover.index && previous.lastIndex > switchover.fromIndex;
}

/**
 * Returns the index after which a timeline's entries are of use.
 *
 * @param awaitsBase true if a snapshot with an unknown index may be on its way
 */
export function firstIndexOf(
  { bases, received, switchover, segments }: TimelineFolder,
  awaitsBase: boolean,
): number {
  const first = bases[0] ?? received[0] ?? switchover;
  if (first !== undefined) return first.index;
  if (awaitsBase || segments[0]?.index === 0) return 0;
  // A base that is downloaded later will be newer than what the log has trimmed.
  return segments.find(({ isShared }) => isShared)?.index ?? 0;
}

/** Returns the segments and time files that hold nothing after entry `index`. */
export function filesUpTo({ segments, times }: TimelineFolder, index: number): StoredFile[] {
  return [segments, times].flatMap(files => files.slice(0, -filesAfter(files, index).length));
}

/** True if the timeline should begin a new part. */
export function isBaseDue(
  { bases, segments, lastIndex }: TimelineFolder,
  nowMs: number,
  { retentionMs, maxBytes }: Limits,
): boolean {
  const base = bases.at(-1);
  if (base === undefined || lastIndex <= base.index) return false;
  const ageMs = nowMs - base.timeMs;
  return (
    ageMs >= PART_OF_PERIOD * retentionMs ||
    (ageMs >= SHORT_PART_MS && base.bytes <= BASE_BYTES_PER_ENTRY * (lastIndex - base.index)) ||
    sizeOf(filesAfter(segments, base.index)) >= PART_OF_LIMIT * maxBytes
  );
}

/** A slower seeding is waiting for the link or the standby, and leaves this host idle. */
const SEEDED_BYTES_PER_MS = 120_000;

/**
 * A received snapshot has a second link while the standby is seeded from it. Copying it then would
 * take CPU and disk from the seeding, so the import waits until the file should have been sent.
 */
export function isImportDue({ isShared, bytes, timeMs }: ReceivedFile, nowMs: number): boolean {
  return !isShared || Math.abs(nowMs - timeMs) >= bytes / SEEDED_BYTES_PER_MS;
}
