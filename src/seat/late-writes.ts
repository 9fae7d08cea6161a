import type { SegmentedLog } from '../log/segmented-log.ts';
import { decodePayload } from '../wire/internal-raft-request.ts';
import { type Entry, EntryType, type Request } from '../wire/types.ts';
import { isRequestOf } from './request-id.ts';

const READ_BYTES = 256 * 1024;
/** The kinds of requests that count as writes. A transaction that only reads makes no entry. */
const WRITES: ReadonlySet<Request['kind']> = new Set([
  'put',
  'delete-range',
  'txn',
  'auth-enable',
  'auth-disable',
  'user-add',
  'user-delete',
  'user-change-password',
  'user-grant-role',
  'user-revoke-role',
  'role-add',
  'role-delete',
  'role-grant-permission',
  'role-revoke-permission',
]);

/**
 * Counts the entries behind `index` with which clients wrote to the source; undefined when a snapshot has taken
 * their place. Errors: WireError, those of the log's read.
 *
 * @param except members whose requests are left out
 */
export async function countWrites(
  log: Pick<SegmentedLog, 'base' | 'lastIndex' | 'read'>,
  index: number,
  except: readonly bigint[] = [],
): Promise<number | undefined> {
  if (log.base.index > index) return undefined;
  let writes = 0;
  for (let next = index + 1; next <= log.lastIndex; ) {
    const entries = await log.read(next, log.lastIndex, READ_BYTES);
    writes += entries.filter(entry => isWrite(entry, except)).length;
    next += entries.length;
  }
  return writes;
}

function isWrite({ type, data }: Entry, except: readonly bigint[]): boolean {
  if (type !== EntryType.Normal) return false;
  const payload = decodePayload(data, { v2Requests: true });
  if (payload.kind !== 'v3' || !WRITES.has(payload.request.kind)) return false;
  return !except.some(member => isRequestOf(payload.header.id, member));
}
