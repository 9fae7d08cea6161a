import { type Finding, ok, unknown, warning } from '../../../base/errors/finding.ts';
import type { Member } from '../../../base/model/changes.ts';
import { pause } from '../../../base/util/pause.ts';
import { formatBytes, formatCount } from '../../../base/util/units.ts';
import type { DatabaseSize, DatabaseSizes } from '../../../mirror/source/database-sizes.ts';
import { assumedQuota, BYTES_PER_WRITE, limitOf } from '../../../mirror/source/transfer-limit.ts';

const CHECK = 'source space';
/** The time over which writes are counted. */
const MEASURE_MS = 1_000;
/** The least bandwidth expected of a link between sites, in bytes a second. */
const SLOW_LINK_BYTES = 10_000_000 / 8;
/** With this share of the quota in use, there is no room for the writes during a snapshot's transfer. */
const NEARLY_FULL = 0.85;

/** How large the members' databases are; the largest tells how large a snapshot is. */
export async function readSizes(
  sizes: Pick<DatabaseSizes, 'read'>,
  members: readonly Member[],
): Promise<readonly DatabaseSize[]> {
  const found = await sizes.read(members);
  return found.toSorted((a, b) => b.usedBytes - a.usedBytes);
}

/** Checks that the members have room to send their snapshot while clients write. Errors: the signal's reason. */
export async function lookAtSourceSpace(
  sizes: Pick<DatabaseSizes, 'read'>,
  members: readonly Member[],
  signal: AbortSignal,
): Promise<Finding> {
  const before = await readSizes(sizes, members);
  const startMs = performance.now();
  await pause(MEASURE_MS, signal);
  const after = await readSizes(sizes, members);
  return judgeSpace(before, after, performance.now() - startMs);
}

/** @param after the fullest first */
export function judgeSpace(
  before: readonly DatabaseSize[],
  after: readonly DatabaseSize[],
  elapsedMs: number,
): Finding {
  const [fullest] = after;
  if (fullest === undefined) {
    return unknown(CHECK, 'no member tells how large its database is, by Status or /metrics');
  }
  const { memberId, bytes, usedBytes, quotaBytes } = fullest;
  const entries = fullest.entries - (before.find(one => one.memberId === memberId)?.entries ?? 0);
  const writes = before.length === 0 ? 0 : Math.round((1_000 * entries) / elapsedMs);
  const quota = assumedQuota(fullest);
  const taken = `the database takes ${formatBytes(usedBytes)}`;
  if (quota === Number.POSITIVE_INFINITY) return ok(CHECK, `${taken}, and has no quota`);
  const assumed = quotaBytes === undefined ? ', which is assumed: no member tells its quota' : '';
  const room = Math.max(0, limitOf(fullest) - usedBytes);
  // Assume at least one write a second: an idle source may be written to while it sends a snapshot.
  const seconds = room / (Math.max(1, writes) * BYTES_PER_WRITE);
  const needed = bytes / Math.max(seconds, 0.001);
  const link = `${((8 * needed) / 1e6).toPrecision(2)} Mbit/s`;
  const pace =
    writes === 0
      ? 'nothing is written just now'
      : `at ${formatCount(writes)} writes a second a snapshot has to come within ${formatCount(Math.floor(seconds))} s`;
  const text = `${taken} of ${formatBytes(quota)}${assumed}; ${pace}`;
  if (usedBytes < NEARLY_FULL * quota && needed < SLOW_LINK_BYTES) return ok(CHECK, text);
  const advice = `over a link of less than ${link} raise --quota-backend-bytes, or seed from a backup file`;
  return warning(CHECK, 'SOURCE_SPACE', `${text}: ${advice}`);
}
