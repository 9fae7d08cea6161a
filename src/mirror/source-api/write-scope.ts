import { type ByteString, prefixEnd } from '../../base/model/bytes.ts';
import type { Applied } from '../../base/model/changes.ts';
import type { KeyFilter } from '../../base/model/key-filter.ts';
import { FROM_KEY, isSingleKey } from '../../base/model/ranges.ts';
import type { Request, RequestOp } from '../../etcd/wire/types.ts';

/*
 * Tells the writes that a pair replicates from those of the source's other tenants, which neither
 * block a promotion nor are lost by it. Pure.
 */

/** Returns a replicated key that an entry has changed, if there is one. */
export function replicatedKeyOf({ changes }: Applied, filter: KeyFilter): ByteString | undefined {
  const isReplicated = (key: ByteString): boolean => filter.map(key) !== undefined;
  for (const change of changes) {
    if ((change.kind === 'put' || change.kind === 'delete') && isReplicated(change.key))
      return change.key;
    const deleted = change.kind === 'delete-keys' ? change.keys.find(isReplicated) : undefined;
    if (deleted !== undefined) return deleted;
  }
  return undefined;
}

/** For a write that has not been applied. Both branches of a transaction count, and so does auth. */
export function mayBeReplicated(request: Request | RequestOp, filter: KeyFilter): boolean {
  switch (request.kind) {
    case 'put':
      return filter.map(request.key) !== undefined;
    case 'delete-range':
      return isSingleKey(request.rangeEnd)
        ? filter.map(request.key) !== undefined
        : overlaps(request.key, request.rangeEnd, filter);
    case 'txn':
      return [...request.success, ...request.failure].some(op => mayBeReplicated(op, filter));
    default:
      return request.kind !== 'range' && request.kind !== 'none';
  }
}

function overlaps(key: ByteString, rangeEnd: ByteString, filter: KeyFilter): boolean {
  const isOpen = rangeEnd === FROM_KEY;
  const isExcluded = filter.selection.excludePrefixes.some(
    prefix => key.startsWith(prefix) && !isOpen && rangeEnd <= (prefixEnd(prefix) ?? rangeEnd),
  );
  return (
    !isExcluded &&
    filter.sourcePrefixes.some(
      prefix => (isOpen || rangeEnd > prefix) && (key < prefix || key.startsWith(prefix)),
    )
  );
}
