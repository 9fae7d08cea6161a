import { type ByteString, fromByteString } from '../../../../base/model/bytes.ts';
import type { Applied, StateReader } from '../../../../base/model/changes.ts';
import { FROM_KEY } from '../../../../base/model/ranges.ts';
import type { EtcdClient } from '../../../../etcd/client/etcd-client.ts';
import { toNumber } from '../../../../etcd/client/int64.ts';
import { factsAtMember, type Item } from '../../../../learner/self-check/items.ts';

const MAX_KEYS = 16;

/** A sample of what an entry deletes. */
export interface Deletions {
  readonly keys: readonly ByteString[];
  /** A lease, a user or a role. */
  readonly item: Item | undefined;
}

/** Returns undefined if the entry deletes nothing. */
export function deletionsOf({ changes }: Applied): Deletions | undefined {
  const keys: ByteString[] = [];
  let item: Item | undefined;
  for (const change of changes) {
    if (change.kind === 'delete') keys.push(change.key);
    if (change.kind === 'delete-keys') keys.push(...change.keys.slice(0, MAX_KEYS));
    if (change.kind === 'lease-revoke') item = { kind: 'lease', id: change.id };
    if (change.kind !== 'auth') continue;
    const { mutation } = change;
    if (mutation.kind === 'user-delete') item = { kind: 'user', name: mutation.name };
    if (mutation.kind === 'role-delete') item = { kind: 'role', name: mutation.name };
  }
  return keys.length > 0 || item ? { keys: keys.slice(0, MAX_KEYS), item } : undefined;
}

/**
 * Returns true if the primary still has something that an entry may have deleted. It asks about the
 * present, because the entry's revision may have been compacted. If a later entry has deleted
 * everything, deleting it sooner does no harm.
 *
 * @param before the state before the entry
 */
export async function stillHas(
  client: EtcdClient,
  { keys, item }: Deletions,
  before: StateReader,
): Promise<boolean> {
  // A linearizable read waits until the member has applied the entry. A lookup of a lease does not.
  const reads = (keys.length > 0 ? keys : [FROM_KEY]).map(key => ({
    key: fromByteString(key),
    keys_only: true,
  }));
  const { responses } = await client.readRanges(reads);
  const hasKey = keys.some((key, i) => {
    const [found] = responses[i]?.response_range?.kvs ?? [];
    return found && toNumber(found.create_revision) === before.getKeyHead(key)?.createRevision;
  });
  if (keys.length > 0 || item === undefined) return hasKey;
  return (await factsAtMember(item, client))?.length !== 0;
}
