import type { ByteString } from '../../base/model/bytes.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { unlessDenied } from '../../etcd/client/grpc-errors.ts';
import { toId } from '../../etcd/client/int64.ts';
import { type AuthItem, digestOf, itemsOf, readAuthStore } from './auth-items.ts';
import type { LeftoverRecord } from './leftover-record.ts';

/* Finds the additions to a standby that no revision records. */

export function nameItems(users: readonly ByteString[], roles: readonly ByteString[]): AuthItem[] {
  return [
    ...users.map((user): AuthItem => ({ kind: 'user', user })),
    ...roles.map((role): AuthItem => ({ kind: 'role', role })),
  ];
}

/** Returns what remains of the items that the undo kept; undefined if the login may not read them. */
export async function findKeptAuth(
  client: EtcdClient,
  { auth }: LeftoverRecord,
): Promise<AuthItem[] | undefined> {
  if (auth.length === 0) return [];
  const kept = new Set(auth);
  const existing = await unlessDenied(readAuthStore(client));
  return existing && itemsOf(existing).filter(item => kept.has(digestOf(item)));
}

/** Returns the other users and roles that are newer than the rehearsal, including replicated ones. */
export async function findNewNames(
  client: EtcdClient,
  { names, auth }: LeftoverRecord,
): Promise<AuthItem[]> {
  if (names === undefined) return [];
  const known = new Set([...names, ...auth]);
  const existing = await unlessDenied(Promise.all([client.userNames(), client.roleNames()]));
  return existing ? nameItems(...existing).filter(item => !known.has(digestOf(item))) : [];
}

/** Returns their IDs in hex; undefined if the login may not list members. */
export async function listLearners(client: EtcdClient): Promise<string[] | undefined> {
  const list = await unlessDenied(client.memberList());
  return list?.members.filter(({ isLearner }) => isLearner).map(({ ID }) => toId(ID).toString(16));
}

export async function findNewLearners(
  client: EtcdClient,
  { learners: known }: Pick<LeftoverRecord, 'learners'> = {},
): Promise<string[]> {
  if (known === undefined) return [];
  return (await listLearners(client))?.filter(id => !known.includes(id)) ?? [];
}
