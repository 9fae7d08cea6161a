import { formatBytes, formatSeconds } from '../base/util/units.ts';
import type { MemberMetrics } from '../etcd/client/member-metrics.ts';

/** A shorter uptime may consist mostly of an import, or of catching up. */
const MIN_UPTIME_SECONDS = 3_600;
const SAMPLE_MS = 1_000;
/** From this rate on, the sample decides a limit, so it is extended to even out bursts. */
const BUSY = { bytesPerSecond: 16 * 1024, extraMs: 4_000 };
const WAL_BYTES = 'etcd_disk_wal_write_bytes_total';
/** Despite its name, this is the commit index, which does not start at 0 with the process. */
const COMMIT_INDEX = 'etcd_server_proposals_committed_total';
/** Since the process started. Most entries are one put, so this is an estimate. */
const PUTS = 'etcd_mvcc_put_total';

/** How fast a cluster's raft log grows. */
export interface WriteRate {
  readonly bytesPerSecond: number;
  /** undefined if the members do not tell. */
  readonly entriesPerSecond?: number | undefined;
  /** The length of the interval that it is the average of. */
  readonly seconds: number;
}

/**
 * Returns the average since the start of the member that has run longest. If all are new, it samples
 * the time that `wait` takes. Returns undefined if no member serves its metrics.
 *
 * @param wait undefined to return undefined instead of sampling
 */
export async function measureWriteRate(
  readPages: () => Promise<readonly MemberMetrics[]>,
  wait: ((ms: number) => Promise<void>) | undefined,
): Promise<WriteRate | undefined> {
  const [oldest] = (await readPages()).toSorted((a, b) => uptimeOf(b) - uptimeOf(a));
  const before = oldest?.value(WAL_BYTES);
  if (oldest === undefined || before === undefined) return undefined;
  if (uptimeOf(oldest) >= MIN_UPTIME_SECONDS)
    return rateOf(before, oldest.value(PUTS), uptimeOf(oldest));
  if (wait === undefined) return undefined;

  const startMs = performance.now();
  const sampleAfter = async (ms: number): Promise<WriteRate | undefined> => {
    await wait(ms);
    const page = (await readPages()).find(each => each.memberId === oldest.memberId);
    const after = page?.value(WAL_BYTES);
    if (after === undefined || after < before) return undefined;
    const [from, to] = [oldest.value(COMMIT_INDEX), page?.value(COMMIT_INDEX)];
    const entries = from && to && to - from;
    return rateOf(after - before, entries, (performance.now() - startMs) / 1_000);
  };
  const first = await sampleAfter(SAMPLE_MS);
  const isBusy = first !== undefined && first.bytesPerSecond >= BUSY.bytesPerSecond;
  return isBusy ? await sampleAfter(BUSY.extraMs) : first;
}

export function isSample({ seconds }: WriteRate): boolean {
  return seconds < MIN_UPTIME_SECONDS;
}

function rateOf(bytes: number, entries: number | undefined, seconds: number): WriteRate {
  return {
    bytesPerSecond: bytes / seconds,
    entriesPerSecond: entries && entries / seconds,
    seconds,
  };
}

function uptimeOf(page: MemberMetrics): number {
  const started = page.value('process_start_time_seconds');
  return started === undefined ? 0 : Date.now() / 1_000 - started;
}

export function describeRate({ bytesPerSecond, seconds }: WriteRate): string {
  return `${formatBytes(bytesPerSecond)}/s over the last ${formatSeconds(seconds)}`;
}
