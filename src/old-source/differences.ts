import { isDeepStrictEqual } from 'node:util';
import { utf8ToByteString } from '../base/model/bytes.ts';
import type { Role, User } from '../base/model/changes.ts';
import type { SavedData } from '../status/switchover-status.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { toBigInt } from '../etcd/client/int64.ts';
import { isCompacted } from '../etcd/client/is-compacted.ts';
import { readAuth } from '../etcd/client/read-auth.ts';
import type { SnapshotFile } from '../storage/snapshot/snapshot-file.ts';

const ANY_KEY = Uint8Array.of(0);

/**
 * Compares what has no revisions, between the old source's snapshot and the promoted cluster.
 * Passwords cannot be read, so they are not compared.
 */
export async function compareWithPromoted(
  snapshot: Pick<SnapshotFile, 'meta' | 'leases'>,
  promoted: EtcdClient,
): Promise<Pick<SavedData, 'leases' | 'users' | 'roles' | 'cancels_watches'>> {
  const { auth, revision } = snapshot.meta;
  const kept = new Set((await promoted.leases()).leases.map(({ ID }) => toBigInt(ID)));
  let leases = 0;
  for await (const batch of snapshot.leases())
    leases += batch.filter(([id]) => !kept.has(id)).length;
  const { users: all, roles } = await readAuth(promoted);
  // etcd-syncer may have a login at the promoted cluster only.
  const own = utf8ToByteString(promoted.user ?? '');
  const users = new Map([...all].filter(([name]) => name !== own || auth.users.has(name)));
  return {
    leases,
    users: countDifferent(auth.users, users, (user: User) => user.roles),
    roles: countDifferent(auth.roles, roles, permissionsOf),
    // A member that installs a snapshot cancels the watches whose next revision is compacted.
    cancels_watches: await isCompacted(promoted, ANY_KEY, revision + 1),
  };
}

function countDifferent<Key, Value>(
  some: ReadonlyMap<Key, Value>,
  others: ReadonlyMap<Key, Value>,
  contentOf: (value: Value) => unknown,
): number {
  return [...new Set([...some.keys(), ...others.keys()])].filter(key => {
    const [one, other] = [some.get(key), others.get(key)];
    if (one === undefined || other === undefined) return true;
    return !isDeepStrictEqual(contentOf(one), contentOf(other));
  }).length;
}

function permissionsOf({ name, permissions }: Role): readonly string[] {
  // For this role, etcd reports a permission that it does not store.
  if (name === 'root') return [];
  return permissions.map(each => JSON.stringify([each.permType, each.key, each.rangeEnd])).sort();
}
