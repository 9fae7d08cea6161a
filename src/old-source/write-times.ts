import * as z from 'zod';
import { NATURAL } from '../base/util/stored-json.ts';

/**
 * If the last check is older than this, the time of a write that is found now counts as unknown.
 */
const MAX_GAP_MS = 15_000;

/** What is known of clients' writes to a cluster, in Unix milliseconds. etcd records no times. */
export const WRITE_TIMES = z.object({
  /** The last revision that was checked for writes. */
  revision: NATURAL.optional(),
  /** The last write that was seen as it happened. */
  lastMs: NATURAL.optional(),
  /** When a later write was found, which was made while nothing was watching. */
  undatedMs: NATURAL.optional(),
});
export type WriteTimes = Readonly<z.infer<typeof WRITE_TIMES>>;

/** @param checkedMs when this process last checked for writes; undefined if it never has */
export function withWrite(
  times: WriteTimes,
  checkedMs: number | undefined,
  nowMs: number,
): WriteTimes {
  const wasWatching = checkedMs !== undefined && nowMs - checkedMs <= MAX_GAP_MS;
  return wasWatching ? { revision: times.revision, lastMs: nowMs } : { ...times, undatedMs: nowMs };
}
