import { startTask } from '../../base/tasks.ts';
import { pause } from '../../base/util/pause.ts';
import { formatTime } from '../../base/util/units.ts';
import { reachOf, type SliceHeader } from '../../history/archive/format/header.ts';
import { findNewestSlice, readHeader } from '../../history/archive/objects.ts';
import { REST_MS } from '../../history/archive/ship/shipping.ts';
import type { Store } from '../../history/archive/stores/store.ts';
import { STALE_SECONDS } from '../../server/status/archive.ts';

const POLL_MS = 1_000;
const STALE_MS = STALE_SECONDS * 1_000;

interface Expectation {
  /** The primary's revision, if the archive did not have it. */
  readonly lacks: number | undefined;
  readonly intervalMs: number;
  /** How long to wait for a slice that is due. */
  readonly waitMs: number;
}

/**
 * Returns why the archive is stale, if it is. One that lacks writes must get another slice in time, and
 * that of an idle primary must still have a recent slice.
 *
 * @param head the newest slice when the check began
 */
export async function whyStale(
  store: Store,
  head: SliceHeader,
  { lacks, intervalMs, waitMs }: Expectation,
  signal: AbortSignal,
): Promise<string | undefined> {
  const isBehind = lacks !== undefined;
  const maxAgeMs = Math.max(intervalMs, isBehind ? 0 : REST_MS) + STALE_MS;
  const isFresh = (slice: SliceHeader): boolean =>
    Date.now() - reachOf(slice) <= maxAgeMs && (!isBehind || slice.number > head.number);
  const untilMs = performance.now() + (isBehind ? intervalMs + Math.min(waitMs, STALE_MS) : 0);
  using _ = startTask("waiting for the archive's next slice");
  for (let newest = head; ; await pause(POLL_MS, signal)) {
    const found = await findNewestSlice(store, newest.number, signal);
    if (found !== undefined) newest = await readHeader(store, found.number, signal);
    if (isFresh(newest)) return undefined;
    if (performance.now() < untilMs) continue;
    const end = formatTime(new Date(reachOf(newest)).toISOString());
    const missing = isBehind ? `, and lacks the primary's revision ${lacks}` : '';
    return `the archive is stale: it ends at ${end}${missing}. Run \`etcd-syncer status\` on the service's host to see why`;
  }
}
