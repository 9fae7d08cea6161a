import { formatBytes } from '../../base/util/units.ts';
import type { DatabaseSize } from './database-sizes.ts';

const MIB = 1024 * 1024;
/** --quota-backend-bytes of a member without the flag. */
const DEFAULT_QUOTA_BYTES = 2 * 1024 * MIB;
/** Share of the quota that is left for what writes take until the sender has noticed the end of the connection. */
const RESERVE = 0.05;
const REACTION_MS = 4_000;
/** Rates that were measured for a shorter time than this are not trusted. */
const MEASURED_MS = 5_000;
/** The factor by which an estimate has to exceed the free space before a transfer is ended that might have succeeded. */
const CERTAINTY = 2;
/** Bytes by which an overwrite grows the database while a snapshot is sent: all pages that it changes are written anew. */
export const BYTES_PER_WRITE = 8 * 1024;
/** How much a database that we can't see may grow by estimate: a quarter of the default quota. */
const UNSEEN_ROOM_BYTES = DEFAULT_QUOTA_BYTES / 4;

/** How far a snapshot's transfer was at a moment, and how large the sender's database. */
export interface TransferSample {
  readonly atMs: number;
  readonly receivedBytes: number;
  readonly size: Pick<DatabaseSize, 'bytes' | 'usedBytes' | 'quotaBytes'>;
}

/** The sample when no member tells its size: only how much the source has written since the transfer began is known. */
export function unseenSample(atMs: number, receivedBytes: number, writes: number): TransferSample {
  const grownBytes = writes * BYTES_PER_WRITE;
  const quotaBytes = UNSEEN_ROOM_BYTES / (1 - RESERVE);
  return { atMs, receivedBytes, size: { bytes: 0, usedBytes: grownBytes, quotaBytes } };
}

/** The quota, or what is taken for it where the member does not tell: etcd's default, unless the database is larger. */
export function assumedQuota({
  bytes,
  quotaBytes,
}: Pick<DatabaseSize, 'bytes' | 'quotaBytes'>): number {
  return quotaBytes ?? Math.max(DEFAULT_QUOTA_BYTES, bytes / (1 - 2 * RESERVE));
}

/** How much the database may take before a transfer has to end. */
export function limitOf(size: Pick<DatabaseSize, 'bytes' | 'quotaBytes'>): number {
  return assumedQuota(size) * (1 - RESERVE);
}

/**
 * Returns the reason to break off a snapshot: the sender's database would reach its quota, after which the source takes
 * no writes. A snapshot is sent from one read transaction, so pages freed meanwhile are not reused. undefined = it may go
 * on.
 *
 * @param samples all samples of one transfer, the oldest first
 * @param nowMs later than the last sample when the member has stopped answering
 */
export function judgeTransfer(
  samples: readonly TransferSample[],
  nowMs: number,
): string | undefined {
  const first = samples[0];
  const last = samples.at(-1);
  if (first === undefined || last === undefined) return undefined;
  const before = samples.findLast(({ atMs }) => last.atMs - atMs >= REACTION_MS) ?? first;
  const aheadMs = nowMs - last.atMs + REACTION_MS;
  // Watch both sizes: a file that grew earlier has free pages, yet may grow anyway because they are scattered.
  const isFull = (['usedBytes', 'bytes'] as const).some(what => {
    const rate = Math.max(growthRate(first, last, what), growthRate(before, last, what));
    return rate > 0 && last.size[what] + rate * aheadMs >= limitOf(last.size);
  });
  const rate = growthRate(first, last, 'usedBytes');
  const figures = `its database takes ${formatBytes(last.size.usedBytes)} of ${formatBytes(assumedQuota(last.size))}, and ${formatBytes(1_000 * rate)} more each second while it sends`;
  if (isFull) return figures;
  const elapsedMs = last.atMs - first.atMs;
  const leftBytes = first.size.bytes - last.receivedBytes;
  if (elapsedMs < MEASURED_MS || leftBytes <= 0) return undefined;
  const leftMs = (leftBytes * elapsedMs) / Math.max(1, last.receivedBytes - first.receivedBytes);
  if (rate * leftMs <= CERTAINTY * (limitOf(last.size) - last.size.usedBytes)) return undefined;
  return `${figures}, which would take ${Math.round(leftMs / 1_000)} s more`;
}

/** Bytes a millisecond; 0 when it shrinks. */
function growthRate(from: TransferSample, to: TransferSample, what: 'usedBytes' | 'bytes'): number {
  if (to.atMs <= from.atMs) return 0;
  return Math.max(0, (to.size[what] - from.size[what]) / (to.atMs - from.atMs));
}
