import { decodePayload } from '../../etcd/wire/internal-raft-request.ts';
import { kindsWith } from '../../etcd/wire/request-traits.ts';
import { EntryType, type Request } from '../../etcd/wire/types.ts';
import type { SegmentedLog } from '../../storage/log/segmented-log.ts';
import { isRequestOf } from '../membership/request-id.ts';

/*
 * Finds the client writes in a raft log after a given index. A promotion uses this to tell whether
 * the source is still being written to, and how many writes came too late to be replicated.
 */

const READ_BYTES = 256 * 1024;
/** Request kinds that count as writes. Read-only transactions never enter the log. */
export const WRITES: ReadonlySet<Request['kind']> = kindsWith('write');

/**
 * Counts the client writes in the log after `index`. Returns undefined if a snapshot has replaced
 * those entries.
 *
 * @param except members whose requests are not counted
 * @param isInScope leaves out other tenants' writes
 */
export async function countWrites(
  log: Pick<SegmentedLog, 'base' | 'lastIndex' | 'read'>,
  index: number,
  except: readonly bigint[] = [],
  kinds = WRITES,
  isInScope: (request: Request) => boolean = () => true,
): Promise<number | undefined> {
  if (log.base.index > index) return undefined;
  let writes = 0;
  for await (const request of requestsAfter(log, index, log.lastIndex, except)) {
    if (kinds.has(request.kind) && isInScope(request)) writes += 1;
  }
  return writes;
}

/**
 * Yields the requests in the entries after `index` up to `last`, skipping those proposed by the
 * members in `except`.
 */
export async function* requestsAfter(
  log: Pick<SegmentedLog, 'read'>,
  index: number,
  last: number,
  except: readonly bigint[],
): AsyncGenerator<Request> {
  for (let next = index + 1; next <= last;) {
    const entries = await log.read(next, last, READ_BYTES);
    for (const { type, data } of entries) {
      if (type !== EntryType.Normal) continue;
      const payload = decodePayload(data, { v2Requests: true });
      if (payload.kind !== 'v3') continue;
      if (!except.some(member => isRequestOf(payload.header.id, member))) yield payload.request;
    }
    next += entries.length;
  }
}
