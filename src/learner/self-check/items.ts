import { ROOT } from '../../base/model/auth.ts';
import { type ByteString, EMPTY_BYTES, toByteString } from '../../base/model/bytes.ts';
import type { Alarm, LeaseRecord, Permission, StateReader } from '../../base/model/changes.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { toBigInt, toNumber } from '../../etcd/client/int64.ts';
import { describeKeys, quote } from '../../etcd/wire/describe.ts';
import { listMembers } from '../membership/source-members.ts';

/*
 * Leases, users, roles, alarms and members have no revision, so they can only be read as they are
 * now. Each is described by a set of facts, which are equal wherever the item is equal.
 */

/** What one small request can read. */
export type Item =
  | { readonly kind: 'leases' | 'auth-revision' | 'auth-enabled' | 'alarms' | 'members' }
  | { readonly kind: 'lease'; readonly id: bigint }
  | { readonly kind: 'user' | 'role'; readonly name: ByteString };

/** Noun phrases, such as `lease 694d`. */
export type Facts = readonly string[];

/** A longer list of leases is not a small response. */
export const MAX_LISTED_LEASES = 2_000;
/**
 * A member raises a short TTL to one and a half election timeouts, which is at most this many seconds.
 * That depends on its flags rather than on the entry, so a repair would not last.
 */
const MAX_MINIMUM_TTL = 75;
const PERMISSION_TYPES = ['read', 'write', 'readwrite'];

/** Returns undefined if the item is too large to request. */
export function factsInState(
  item: Item,
  state: StateReader & { leases(): Iterable<readonly [bigint, LeaseRecord]> },
): Facts | undefined {
  const { auth, alarms, membership } = state;
  switch (item.kind) {
    case 'leases': {
      const facts: string[] = [];
      for (const [id] of state.leases())
        if (facts.push(leaseFact(id)) > MAX_LISTED_LEASES) return undefined;
      return facts;
    }
    case 'lease':
      return leaseFacts(item.id, state.getLease(item.id)?.ttl);
    case 'auth-revision':
      return authRevisionFacts(auth.revision);
    case 'auth-enabled':
      return authEnabledFacts(auth.enabled);
    case 'user':
      return userFacts(item.name, auth.users.get(item.name)?.roles);
    case 'role':
      return roleFacts(item.name, auth.roles.get(item.name)?.permissions);
    case 'alarms':
      return alarms.alarms.map(alarmFact);
    case 'members':
      return [...membership.members.values()].map(memberFact);
  }
}

/** Returns undefined if the server cannot tell. */
export async function factsAtMember(item: Item, client: EtcdClient): Promise<Facts | undefined> {
  switch (item.kind) {
    case 'leases':
      return (await client.leases()).leases.map(({ ID }) => leaseFact(toBigInt(ID)));
    case 'lease': {
      const { grantedTTL } = await client.leaseTimeToLive(item.id, false);
      return leaseFacts(item.id, toNumber(grantedTTL) || undefined);
    }
    case 'auth-revision': {
      const status = await client.authStatus();
      return status && authRevisionFacts(status.revision);
    }
    case 'auth-enabled': {
      const status = await client.authStatus();
      return status && authEnabledFacts(status.enabled);
    }
    case 'user':
      return userFacts(item.name, await client.userRoles(item.name));
    case 'role': {
      const permissions = (await client.rolePermissions(item.name))?.map(each => ({
        permType: each.permType ?? 0,
        key: toByteString(each.key ?? EMPTY_BYTES),
        rangeEnd: toByteString(each.range_end ?? EMPTY_BYTES),
      }));
      return roleFacts(item.name, permissions);
    }
    case 'alarms':
      return (await client.alarms()).map(alarmFact);
    case 'members': {
      const { members } = await listMembers(client);
      // A grpc-proxy lists only itself, without an ID.
      return members.some(({ id }) => id === 0n) ? undefined : members.map(memberFact);
    }
  }
}

/**
 * Describes each fact on which the primary disagrees with a copy that was read both `before` and
 * `after` the primary. A fact that changed in between proves nothing.
 */
export function findDisagreements(
  primary: Facts,
  copy: { readonly name: string; readonly before: Facts; readonly after: Facts },
): string[] {
  const atPrimary = new Set(primary);
  const after = new Set(copy.after);
  const atAnyTime = new Set([...copy.before, ...after]);
  const missing = primary.filter(fact => !atAnyTime.has(fact));
  const extra = copy.before.filter(fact => after.has(fact) && !atPrimary.has(fact));
  return [
    ...missing.map(fact => `the primary has ${fact}, but ${copy.name} does not`),
    ...extra.map(fact => `${copy.name} has ${fact}, but the primary does not`),
  ];
}

export function authRevisionFacts(revision: number): Facts {
  return [`auth revision ${revision}`];
}

function authEnabledFacts(isEnabled: boolean): Facts {
  return isEnabled ? ['authentication enabled'] : [];
}

function leaseFact(id: bigint): string {
  return `lease ${BigInt.asUintN(64, id).toString(16)}`;
}

function leaseFacts(id: bigint, ttl: number | undefined): Facts {
  if (ttl === undefined) return [];
  return [ttl > MAX_MINIMUM_TTL ? `${leaseFact(id)} with a TTL of ${ttl} s` : leaseFact(id)];
}

function userFacts(name: ByteString, roles: readonly ByteString[] | undefined): Facts {
  const user = `user ${quote(name)}`;
  return roles ? [user, ...roles.map(role => `${user} with role ${quote(role)}`)] : [];
}

/** etcd reports a fixed permission for the root role, whatever it was granted. */
function roleFacts(name: ByteString, permissions: readonly Permission[] | undefined): Facts {
  if (permissions === undefined) return [];
  const role = `role ${quote(name)}`;
  const granted = (name === ROOT ? [] : permissions).map(({ permType, key, rangeEnd }) => {
    const type = PERMISSION_TYPES[permType] ?? `type ${permType}`;
    return `${role} with ${type} permission on ${describeKeys(key, rangeEnd)}`;
  });
  return [role, ...granted];
}

function alarmFact({ memberId, type }: Alarm): string {
  return `an alarm of type ${type} for member ${memberId.toString(16)}`;
}

function memberFact({ id, isLearner }: { id: bigint; isLearner: boolean }): string {
  return `${isLearner ? 'learner' : 'voting member'} ${id.toString(16)}`;
}
