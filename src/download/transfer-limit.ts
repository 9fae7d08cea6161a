import { formatBytes } from '../base/util/units.ts';
import type { DatabaseSize } from './database-sizes.ts';

/*
 * While an etcd member sends a snapshot, its database cannot reuse freed pages, and grows with
 * every write. These functions decide when to abort the transfer, so that it never pushes the
 * source over its quota.
 */

const MIB = 1024 * 1024;
/** etcd's default --quota-backend-bytes. */
const DEFAULT_QUOTA_BYTES = 2 * 1024 * MIB;
/**
 * Fraction of the quota reserved for the writes that arrive before the sender notices the closed
 * connection.
 */
const RESERVE_FRACTION = 0.05;
/**
 * How far ahead the database's growth is projected, to allow for the time until an abort takes
 * effect. The recent growth rate is measured over the same span.
 */
const REACTION_MS = 4_000;
/** Rates measured over a shorter time than this are not trusted. */
const MIN_MEASURED_MS = 5_000;
/**
 * The factor by which projected growth must exceed the free space before a transfer that might
 * still succeed is aborted.
 */
const OVERSHOOT_FACTOR = 2;
/**
 * Database growth per overwrite while a snapshot is being sent, since every changed page is copied.
 */
export const BYTES_PER_WRITE = 8 * 1024;
/**
 * The estimated growth allowed for a database whose size is unknown: a quarter of the default
 * quota.
 */
const ESTIMATED_ROOM_BYTES = DEFAULT_QUOTA_BYTES / 4;

/** The progress of a snapshot transfer, and the size of the sender's database, at one moment. */
export interface TransferSample {
  readonly atMs: number;
  readonly receivedBytes: number;
  readonly size: Pick<DatabaseSize, 'bytes' | 'usedBytes' | 'quotaBytes'>;
}

/**
 * Builds a sample when no member reports its size, from the number of source writes since the
 * transfer started.
 */
export function estimatedSample(
  atMs: number,
  receivedBytes: number,
  writes: number,
): TransferSample {
  const grownBytes = writes * BYTES_PER_WRITE;
  const quotaBytes = ESTIMATED_ROOM_BYTES / (1 - RESERVE_FRACTION);
  return { atMs, receivedBytes, size: { bytes: 0, usedBytes: grownBytes, quotaBytes } };
}

/**
 * Returns the reported quota. If there is no report, assumes etcd's default, unless the database is
 * already larger than that allows.
 */
export function assumedQuota({
  bytes,
  quotaBytes,
}: Pick<DatabaseSize, 'bytes' | 'quotaBytes'>): number {
  return quotaBytes ?? Math.max(DEFAULT_QUOTA_BYTES, bytes / (1 - 2 * RESERVE_FRACTION));
}

/** Returns the database size at which a transfer must be aborted. */
export function transferSizeLimit(size: Pick<DatabaseSize, 'bytes' | 'quotaBytes'>): number {
  return assumedQuota(size) * (1 - RESERVE_FRACTION);
}

/**
 * Returns the reason to abort a snapshot transfer, or undefined if it may continue. A snapshot is
 * sent from one read transaction, so pages freed in the meantime are not reused. The sender's
 * database could reach its quota, after which the source rejects all writes.
 *
 * @param samples all samples of one transfer, oldest first
 * @param nowMs later than the last sample if the member has stopped responding
 */
export function transferAbortReason(
  samples: readonly TransferSample[],
  nowMs: number,
): string | undefined {
  const first = samples[0];
  const last = samples.at(-1);
  if (first === undefined || last === undefined) return undefined;
  const recent = samples.findLast(({ atMs }) => last.atMs - atMs >= REACTION_MS) ?? first;
  const aheadMs = nowMs - last.atMs + REACTION_MS;
  // Check both sizes. A file that grew earlier has free pages, but may still grow because they are
  // scattered.
  const isFull = (['usedBytes', 'bytes'] as const).some(what => {
    const rate = Math.max(growthRate(first, last, what), growthRate(recent, last, what));
    return rate > 0 && last.size[what] + rate * aheadMs >= transferSizeLimit(last.size);
  });
  const rate = growthRate(first, last, 'usedBytes');
  const figures = `its database uses ${formatBytes(last.size.usedBytes)} of ${formatBytes(assumedQuota(last.size))}, and grows by ${formatBytes(1_000 * rate)} per second during the transfer`;
  if (isFull) return figures;
  const elapsedMs = last.atMs - first.atMs;
  const leftBytes = first.size.bytes - last.receivedBytes;
  // A transfer that has stopped is not too slow: it ends as stalled, and is started again.
  const isMoving = last.receivedBytes > recent.receivedBytes;
  if (elapsedMs < MIN_MEASURED_MS || leftBytes <= 0 || !isMoving) return undefined;
  const leftMs = (leftBytes * elapsedMs) / Math.max(1, last.receivedBytes - first.receivedBytes);
  if (rate * leftMs <= OVERSHOOT_FACTOR * (transferSizeLimit(last.size) - last.size.usedBytes))
    return undefined;
  return `${figures}, which would need another ${Math.round(leftMs / 1_000)} s`;
}

/** Returns the growth in bytes per millisecond, or 0 if the database shrank. */
function growthRate(from: TransferSample, to: TransferSample, what: 'usedBytes' | 'bytes'): number {
  if (to.atMs <= from.atMs) return 0;
  return Math.max(0, (to.size[what] - from.size[what]) / (to.atMs - from.atMs));
}
