import { formatBytes, formatSeconds } from '../base/util/units.ts';
import type { MemberMetrics } from '../etcd/client/member-metrics.ts';

/** A shorter uptime may consist mostly of an import, or of catching up. */
const MIN_UPTIME_SECONDS = 3_600;
const SAMPLE_MS = 1_000;
/** From this rate on, the sample decides a limit, so it is extended to even out bursts. */
const BUSY = { bytesPerSecond: 16 * 1024, extraMs: 4_000 };
const WAL_BYTES = 'etcd_disk_wal_write_bytes_total';

/** How fast a cluster's raft log grows. */
export interface WriteRate {
  readonly bytesPerSecond: number;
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
  if (uptimeOf(oldest) >= MIN_UPTIME_SECONDS) return rateOf(before, uptimeOf(oldest));
  if (wait === undefined) return undefined;

  const startMs = performance.now();
  const sampleAfter = async (ms: number): Promise<WriteRate | undefined> => {
    await wait(ms);
    const after = (await readPages())
      .find(page => page.memberId === oldest.memberId)
      ?.value(WAL_BYTES);
    if (after === undefined || after < before) return undefined;
    return rateOf(after - before, (performance.now() - startMs) / 1_000);
  };
  const first = await sampleAfter(SAMPLE_MS);
  const isBusy = first !== undefined && first.bytesPerSecond >= BUSY.bytesPerSecond;
  return isBusy ? await sampleAfter(BUSY.extraMs) : first;
}

export function isSample({ seconds }: WriteRate): boolean {
  return seconds < MIN_UPTIME_SECONDS;
}

function rateOf(bytes: number, seconds: number): WriteRate {
  return { bytesPerSecond: bytes / seconds, seconds };
}

function uptimeOf(page: MemberMetrics): number {
  const started = page.value('process_start_time_seconds');
  return started === undefined ? 0 : Date.now() / 1_000 - started;
}

export function describeRate({ bytesPerSecond, seconds }: WriteRate): string {
  return `${formatBytes(bytesPerSecond)}/s over the last ${formatSeconds(seconds)}`;
}
