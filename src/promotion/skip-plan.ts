import { formatCount, formatSeconds } from '../base/util/units.ts';
import type { PromotionRequest } from './types.ts';

/*
 * Decides how many revisions a replica's failover skips, and how: with one raft entry each, or with
 * a snapshot, whose cost depends only on the database. For `promote` and for /status. Pure.
 */

/** A source that failed without warning may have issued this many that were never replicated. */
export const MIN_SKIPPED_REVISIONS = 1_000;
/** The most that a snapshot skips. A later snapshot can rely on this bound to overtake it. */
export const MAX_JUMP = 1_000_000_000;
/** A lost source may have become this much busier than it ever was. */
export const RATE_MARGIN = 2;
/** A snapshot's revision is fixed before it is sent, and a higher one takes no longer. */
const SNAPSHOT_ALLOWANCE_SECONDS = 3_600;
/** Entries are added to a running skip once its estimate is this old. */
const SLOW_PROMOTION_SECONDS = 10;
/** Entries precede a snapshot too, because it may fail. */
const ENTRIES_BEFORE_JUMP = 100_000;
/** This many entries take a few seconds, and little of the quota. */
const FEW_ENTRIES = 200_000;
/** This many are worth the wait if they leave the watches alone. */
const MANY_ENTRIES = 1_000_000;
/** The members need minutes for this many, and compactions on the way. */
const MAX_ENTRIES = 10_000_000;
/** What an entry takes of the quota until the next compaction. */
const ENTRY_BYTES = 100;
const SHARE_OF_ROOM = 0.25;
/** Assumed speeds. That of a snapshot includes downloading, sending and loading it. */
const ENTRIES_PER_SECOND = 40_000;
const SNAPSHOT_BYTES_PER_SECOND = 30_000_000;
/**
 * An old source that returns takes one revision for each lease that expires there. Its watchers can
 * continue after a failback only if those revisions were skipped too.
 */
const EXPIRY_REVISIONS = 10_000;
/** What --standby-only skips by default. The maximum covers an hour at twice 1,000 writes per second. */
const UNKNOWN_LOSS = { min: 100_000, max: 7_200_000 };

export type SkipOptions = Partial<
  Pick<PromotionRequest, 'keepWatches' | 'skipCompaction' | 'bumpMargin'>
>;

export interface Outage {
  readonly seconds: number;
  /** The source's peak rate before it, in entries per second. */
  readonly rate: number;
  /** See `estimateLostRevisions`. */
  readonly lead?: number;
}

interface StandbySize {
  readonly databaseBytes?: number | undefined;
  readonly quotaBytes?: number | undefined;
}

export interface SkipPlan {
  /** The revisions that entries skip. */
  readonly written: number;
  /** The revisions that a snapshot skips after those. */
  readonly jump: number;
  /** The rest of the estimate. The standby will reuse these revisions. */
  readonly excess: number;
}

/** Why a skip leaves clients in need of a restart. */
export type SkipEffect = 'falls-short' | 'cancels-idle-watches';

/**
 * Estimates the revisions that a lost source has issued since etcd-syncer was last caught up: twice
 * its peak rate, in entries per second, multiplied by that time.
 *
 * @param lead how far it is ahead according to its client ports. It may still be taking writes.
 */
export function estimateLostRevisions(rate = 0, silentSeconds = 0, lead = 0): number {
  const observed = MIN_SKIPPED_REVISIONS + RATE_MARGIN * Math.max(0, lead);
  return Math.max(observed, Math.ceil(RATE_MARGIN * rate * (silentSeconds + 1)));
}

export function planSkip(lost: number, options: SkipOptions, size: StandbySize): SkipPlan {
  const wanted = lost + (options.skipCompaction ? EXPIRY_REVISIONS : 0);
  const limit = entryLimit(options, size);
  const needsSnapshot = lost > limit && !options.keepWatches;
  const written = needsSnapshot ? ENTRIES_BEFORE_JUMP : Math.min(wanted, limit);
  const jump = needsSnapshot ? Math.min(wanted - written, MAX_JUMP) : 0;
  return { written, jump, excess: Math.max(0, lost - written - jump) };
}

/** True if clients may keep revisions or watches of the source after such a failover. */
export function mayMislead({ excess }: SkipPlan, options: SkipOptions): boolean {
  return excess > 0 || options.keepWatches === true || options.skipCompaction === true;
}

/** Returns what a snapshot that is sent now should skip, to be ahead when clients can switch. */
export function jumpToCover({ rate, seconds }: Outage): number {
  return Math.min(MAX_JUMP, estimateLostRevisions(rate, seconds + SNAPSHOT_ALLOWANCE_SECONDS));
}

/**
 * Returns how many revisions entries have yet to skip. That is more than `owed` if the failover has
 * been slow since it was planned, and entries can still cover the whole outage.
 */
export function extendEntries(
  { skipped, owed }: { readonly skipped: number; readonly owed: number },
  { rate, seconds }: Outage,
  options: SkipOptions,
  size: StandbySize,
): number {
  const { written, jump, excess } = planSkip(estimateLostRevisions(rate, seconds), options, size);
  const isSlow = written - skipped - owed > RATE_MARGIN * rate * SLOW_PROMOTION_SECONDS;
  return isSlow && jump + excess === 0 ? written - skipped : owed;
}

function entryLimit(
  { keepWatches, skipCompaction }: SkipOptions,
  { databaseBytes = 0, quotaBytes = 0 }: StandbySize,
): number {
  const breakEven = (databaseBytes / SNAPSHOT_BYTES_PER_SECOND) * ENTRIES_PER_SECOND;
  const worthwhile = Math.max(breakEven, keepWatches || skipCompaction ? MANY_ENTRIES : 0);
  const fitting = (SHARE_OF_ROOM * (quotaBytes - databaseBytes)) / ENTRY_BYTES;
  return Math.max(FEW_ENTRIES, Math.floor(Math.min(worthwhile, fitting)));
}

/** Returns undefined if that depends on the database's size, which is unknown. */
export function secondsToSkip(
  { written, jump }: SkipPlan,
  { databaseBytes }: StandbySize,
  cancelsWatches = false,
): number | undefined {
  const bytes = jump > 0 || cancelsWatches ? databaseBytes : 0;
  if (bytes === undefined) return undefined;
  return Math.ceil(written / ENTRIES_PER_SECOND + bytes / SNAPSHOT_BYTES_PER_SECOND);
}

/**
 * For --standby-only, which knows neither the rate nor the time. Without --bump-revision, it assumes
 * that the source has at most doubled its revision.
 *
 * @param seenRevision the last one that a gateway has seen at the source
 */
export function planStandbyOnlySkip(
  revision: number,
  options: SkipOptions,
  seenRevision = 0,
): Omit<SkipPlan, 'excess'> {
  const { bumpMargin, keepWatches } = options;
  const { min, max } = UNKNOWN_LOSS;
  const assumed = bumpMargin || (keepWatches ? min : Math.max(min, Math.min(revision, max)));
  const known = seenRevision - revision + MIN_SKIPPED_REVISIONS;
  const total = Math.max(
    assumed,
    Math.min(known, keepWatches ? maxWrittenBump(options) : MAX_JUMP),
  );
  const limit = bumpMargin ? MANY_ENTRIES : FEW_ENTRIES;
  const written = keepWatches || total <= limit ? total : ENTRIES_BEFORE_JUMP;
  return { written, jump: total - written };
}

/** Returns undefined if so few entries cause no noticeable wait. */
export function warnOfEntries(written: number): string | undefined {
  if (written <= FEW_ENTRIES) return undefined;
  const duration = formatSeconds(Math.ceil(written / ENTRIES_PER_SECOND));
  return `the skip writes ${formatCount(written)} raft entries, which takes about ${duration}, or several times that on busy members`;
}

/** The highest --bump-revision that --standby-only can reach without a snapshot. */
export function maxWrittenBump({ skipCompaction }: SkipOptions): number {
  return skipCompaction ? MANY_ENTRIES : MAX_ENTRIES;
}

/** etcd checks every watch against the last compaction when it installs a snapshot. */
export const CANCELS_IDLE_WATCHES =
  "the snapshot that skips revisions cancels watches at the standby that have had no event since the primary's last compaction: restart their clients unless they list again";

export const COST_OF_JUMP =
  "That takes about as long as seeding the standby, and needs root at its client port and twice the database's size on disk";
