import type {
  Applied,
  AuthMutation,
  Change,
  Outcome,
  Permission,
  User,
} from '../../src/base/model/changes.ts';
import { describeKeys, quote } from '../../src/etcd/wire/describe.ts';

const PERMISSION_NAMES = ['read', 'write', 'readwrite'];
const ALARM_NAMES = ['none', 'nospace', 'corrupt'];

/**
 * Describes an applied entry on one line: the outcome, then the changes in order. Shows only the
 * length of a value, and only whether a password is set.
 */
export function describeApplied({ outcome, changes }: Applied): string {
  return [describeOutcome(outcome), ...changes.map(describeChange)].join('; ');
}

function describeOutcome(outcome: Outcome): string {
  switch (outcome.kind) {
    case 'applied':
    case 'none':
    case 'left-out':
      return outcome.kind;
    case 'refused':
      return `refused: ${outcome.reason}`;
    case 'ambiguous':
      return `ambiguous: as ${outcome.taken}, unlike ${outcome.readings.join(' and ')}`;
  }
}

/** Describes one change, without secrets. */
export function describeChange(change: Change): string {
  switch (change.kind) {
    case 'put': {
      const { createRevision, modRevision, version, lease, value } = change.record;
      const leaseText = lease === 0n ? '' : ` lease=${hex(lease)}`;
      return `put ${quote(change.key)} create=${createRevision} mod=${modRevision} version=${version}${leaseText} (${value.length} bytes)${describePreviousLease(change)}`;
    }
    case 'delete':
      return `delete ${quote(change.key)}${describePreviousLease(change)}`;
    case 'delete-keys': {
      const { keys } = change;
      return `delete ${keys.length} keys from ${quote(keys[0] ?? '')} to ${quote(keys.at(-1) ?? '')}`;
    }
    case 'revision':
    case 'compact':
      return `${change.kind} ${change.revision}`;
    case 'lease-grant':
    case 'lease-ttl':
      return `${change.kind} ${hex(change.id)} ttl=${change.ttl}`;
    case 'lease-revoke':
      return `lease-revoke ${hex(change.id)}`;
    case 'lease-checkpoint':
      return `lease-checkpoint ${hex(change.id)} remaining=${change.remainingTtl}`;
    case 'auth':
      return `${describeMutation(change.mutation)} auth-revision=${change.auth.revision}`;
    case 'alarms': {
      const { alarms, runtimeApplier } = change.alarms;
      const list = alarms.map(
        ({ memberId, type }) => `${hex(memberId)}:${ALARM_NAMES[type] ?? type}`,
      );
      return `alarms [${list.join(' ')}] applier=${runtimeApplier}`;
    }
    case 'membership': {
      const { members, removed, clusterVersion } = change.membership;
      const list = [...members.values()].map(
        ({ id, name, peerUrls, isLearner }) =>
          `${hex(id)}=${name}@${peerUrls.join(',')}${isLearner ? ' (learner)' : ''}`,
      );
      return `members [${list.join(' ')}] removed [${[...removed].map(hex).join(' ')}] version=${clusterVersion}`;
    }
  }
}

function describePreviousLease({ previousLease }: { readonly previousLease: bigint }): string {
  return previousLease === 0n ? '' : ` was bound to ${hex(previousLease)}`;
}

function describeMutation(mutation: AuthMutation): string {
  switch (mutation.kind) {
    case 'enable':
    case 'disable':
      return `auth-${mutation.kind}`;
    case 'user-add':
    case 'user-change-password':
      return `${mutation.kind} ${quote(mutation.user.name)} password=${describePassword(mutation.user)}`;
    case 'user-delete':
    case 'role-add':
    case 'role-delete':
      return `${mutation.kind} ${quote(mutation.name)}`;
    case 'user-grant-role':
    case 'user-revoke-role':
      return `${mutation.kind} ${quote(mutation.user)} ${quote(mutation.role)}`;
    case 'role-grant-permission':
      return `${mutation.kind} ${quote(mutation.name)} ${describePermission(mutation.permission)}`;
    case 'role-revoke-permission':
      return `${mutation.kind} ${quote(mutation.name)} ${describeKeys(mutation.key, mutation.rangeEnd)}`;
  }
}

function describePassword({ password }: User): string {
  if (password === 'unknown') return 'unknown';
  return password.length === 0 ? 'none' : 'set';
}

/** Describes a permission by its type and key range. */
export function describePermission({ permType, key, rangeEnd }: Permission): string {
  return `${PERMISSION_NAMES[permType] ?? permType} ${describeKeys(key, rangeEnd)}`;
}

function hex(id: bigint): string {
  return BigInt.asUintN(64, id).toString(16);
}
