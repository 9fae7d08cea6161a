import { type Finding, ok, unknown, warning } from '../../base/errors/finding.ts';
import type { Member } from '../../base/model/changes.ts';
import { pause } from '../../base/util/pause.ts';
import { formatBytes, formatCount } from '../../base/util/units.ts';
import type { DatabaseSize, DatabaseSizes } from '../../download/database-sizes.ts';
import { assumedQuota, BYTES_PER_WRITE, transferSizeLimit } from '../../download/transfer-limit.ts';

const CHECK = 'source space';
/** Interval over which the write rate is measured. */
const MEASURE_MS = 1_000;
/** The lowest bandwidth expected between sites, in bytes per second. */
const SLOW_LINK_BYTES = 10_000_000 / 8;
/**
 * Above this fraction of the quota, there is no room for the writes that arrive during a snapshot
 * transfer.
 */
const NEARLY_FULL = 0.85;

/**
 * Returns the members' database sizes, largest first. The largest is the expected size of a
 * snapshot.
 */
export async function readSizes(
  sizes: Pick<DatabaseSizes, 'read'>,
  members: readonly Member[],
): Promise<readonly DatabaseSize[]> {
  const found = await sizes.read(members);
  return found.toSorted((a, b) => b.usedBytes - a.usedBytes);
}

/**
 * Checks that a member can send a snapshot under the current write load without exceeding its
 * quota. The transfer keeps a read transaction open, so the database cannot reuse freed pages and
 * grows with every write until the transfer ends.
 */
export async function checkSourceSpace(
  sizes: Pick<DatabaseSizes, 'read'>,
  members: readonly Member[],
  signal: AbortSignal,
): Promise<Finding> {
  const before = await readSizes(sizes, members);
  const startMs = performance.now();
  await pause(MEASURE_MS, signal);
  const after = await readSizes(sizes, members);
  return evaluateSpace(before, after, performance.now() - startMs);
}

/**
 * Estimates the write rate from two samples, and from it the bandwidth that a snapshot needs to
 * finish before the database is full.
 *
 * @param after sorted largest first
 */
export function evaluateSpace(
  before: readonly DatabaseSize[],
  after: readonly DatabaseSize[],
  elapsedMs: number,
): Finding {
  const [fullest] = after;
  if (fullest === undefined) {
    return unknown(CHECK, 'no member reports its database size through Status or /metrics');
  }
  const { memberId, bytes, usedBytes, quotaBytes } = fullest;
  const earlier = before.find(size => size.memberId === memberId);
  if (earlier === undefined)
    return unknown(CHECK, 'the write rate is not known, because a member answered only once');
  const writes = Math.round((1_000 * (fullest.entries - earlier.entries)) / elapsedMs);
  const quota = assumedQuota(fullest);
  const usage = `the database uses ${formatBytes(usedBytes)}`;
  if (quota === Number.POSITIVE_INFINITY) return ok(CHECK, `${usage} and has no quota`);
  const assumed = quotaBytes === undefined ? ' (assumed, because no member reports its quota)' : '';
  const headroom = Math.max(0, transferSizeLimit(fullest) - usedBytes);
  // Assume at least one write per second, because an idle source may receive writes during the
  // transfer.
  const seconds = headroom / (Math.max(1, writes) * BYTES_PER_WRITE);
  const neededBytesPerSecond = bytes / Math.max(seconds, 0.001);
  const link = `${((8 * neededBytesPerSecond) / 1e6).toPrecision(2)} Mbit/s`;
  const load =
    writes === 0
      ? 'the primary is currently idle'
      : `at ${formatCount(writes)} writes per second, a snapshot must transfer within ${formatCount(Math.floor(seconds))} s`;
  const text = `${usage} of ${formatBytes(quota)}${assumed}; ${load}`;
  if (usedBytes < NEARLY_FULL * quota && neededBytesPerSecond < SLOW_LINK_BYTES)
    return ok(CHECK, text);
  const advice = `if the link is slower than ${link}, raise --quota-backend-bytes or seed from a backup file`;
  return warning(CHECK, 'SOURCE_SPACE', `${text}: ${advice}`);
}
