import type { ByteString } from '../../src/base/model/bytes.ts';
import type { Change } from '../../src/base/model/changes.ts';

/** A key being attached to a lease, or detached from it, in the lessor's map. */
export interface AttachmentChange {
  readonly lease: bigint;
  readonly key: ByteString;
  readonly attached: boolean;
}

/**
 * Returns the effect of a change on the lessor's map (mvcc storeTxnWrite put and delete). A put
 * detaches the key from its previous lease and attaches it to the record's lease. A delete detaches
 * it. `delete-keys` is not handled, because it does not carry the keys' previous leases.
 */
export function attachmentChanges(change: Change): readonly AttachmentChange[] {
  if (change.kind !== 'put' && change.kind !== 'delete') return [];
  const { key, previousLease } = change;
  const lease = change.kind === 'put' ? change.record.lease : 0n;
  if (lease === previousLease) return [];
  const changes: AttachmentChange[] = [];
  if (previousLease !== 0n) changes.push({ lease: previousLease, key, attached: false });
  if (lease !== 0n) changes.push({ lease, key, attached: true });
  return changes;
}
