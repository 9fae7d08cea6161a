import { ROOT } from '../base/model/auth.ts';
import { type ByteString, utf8ToByteString } from '../base/model/bytes.ts';
import type { AuthState, StateReader } from '../base/model/changes.ts';
import type { KeyFilter } from '../base/model/key-filter.ts';
import { ownsAllKeys } from '../checkpoint/scope.ts';
import type { Checkpoint } from '../checkpoint/types.ts';
import type { Deletable } from './auth-scope.ts';

/*
 * Decides what replication may delete at the destination. Data is "foreign" if it does not belong
 * to this pair, but to a client or another etcd-syncer.
 */

/** The policy for keys that the destination already holds before the first write. */
export type OnNonempty = 'refuse' | 'merge' | 'prune';

/**
 * The part of the configuration that applies when the checkpoint is acquired. Other code passes it
 * on without reading it.
 */
export interface NonemptyRules {
  readonly onNonempty: OnNonempty;
  /** `Policy.sourceEndpoints`, if a failback has reversed the configured direction. */
  readonly reversedFrom?: readonly string[] | undefined;
  /** True if the data directory has seen a primary record of this pair, which the clusters may have lost. */
  readonly hasSeenPromotion?: () => Promise<boolean>;
}

/** The kinds of destination data that belong to this pair even if no local state contains them. */
export interface Ownership {
  /** Keys in the replicated ranges. */
  readonly keys: boolean;
  readonly leases: boolean;
}

/**
 * Decides whether data that exists only at the destination may be deleted. Data that a local state
 * contains belongs to this pair, and can always be deleted. For the rest the owner is unknown: keys
 * and leases count as this pair's unless the destination is shared, and users and roles never do
 * (see `foreignAuth`).
 *
 * @param checkpoint records whether foreign keys were kept in the replicated ranges
 */
export function ownershipOf(
  filter: KeyFilter,
  checkpoint: Pick<Checkpoint, 'policy'> | undefined,
): Ownership {
  return ownershipWith(filter, ownsAllKeys(checkpoint));
}

/** Returns what the pair owns once it has acquired the checkpoint, for code that only reads. */
export function ownershipUnder(
  found: Checkpoint | undefined,
  filter: KeyFilter,
  { onNonempty }: NonemptyRules,
): Ownership {
  return ownershipWith(filter, !keepsForeign(found, onNonempty));
}

function ownershipWith(filter: KeyFilter, keys: boolean): Ownership {
  // If a filter is set or key names are shared, others may write to the destination too, and a
  // lease may be theirs.
  return { keys, leases: keys && filter.isIdentity && !filter.sharesKeys };
}

/**
 * Returns true if keys that exist only at the destination may be foreign and must be kept. That
 * holds from a start with `merge` until a start with `prune`.
 *
 * @param found the destination's checkpoint
 */
export function keepsForeign(
  found: Pick<Checkpoint, 'policy'> | undefined,
  mode: OnNonempty,
): boolean {
  return mode === 'merge' || (mode !== 'prune' && found?.policy.keepsForeign === true);
}

/**
 * When a service registry is replicated, returns true for a lease that stands for one of the
 * source's sessions. Only this pair binds keys to it, even at a shared destination.
 */
export function isSessionLease(
  lease: bigint,
  filter: KeyFilter,
  state: Pick<StateReader, 'getLease'>,
): boolean {
  return filter.sharesKeys && state.getLease(lease) !== undefined;
}

/**
 * Returns the users and roles that are kept although the source lacks them. The first start does
 * not check for existing ones, and a destination may have its own.
 *
 * @param existing the destination's users and roles
 * @param owned the users and roles of an earlier local state, which are not foreign
 */
export function foreignAuth(
  existing: AuthState,
  source: AuthState,
  owned?: Deletable,
): { readonly users: readonly ByteString[]; readonly roles: readonly ByteString[] } {
  const foreign = (kind: 'users' | 'roles'): ByteString[] =>
    [...existing[kind].keys()].filter(name => !source[kind].has(name) && !owned?.[kind].has(name));
  return { users: foreign('users'), roles: foreign('roles') };
}

export interface AuthRules {
  /** The user that etcd-syncer writes as. It may exist, and have roles, at the destination only. */
  readonly ownUser: string | undefined;
  /**
   * --dest-keep-users: users managed at the destination, even if the source has users of the same
   * name.
   */
  readonly keptUsers: readonly string[];
}

/**
 * Returns the users and roles that exist only at the destination, which an operator or a failback may
 * remove. Excludes those that the destination needs: root, etcd-syncer's user, the kept users, and
 * all their roles.
 */
export function removableAuth(
  source: AuthState,
  destination: AuthState,
  { ownUser, keptUsers }: AuthRules,
): ReturnType<typeof foreignAuth> {
  const needed = ownUser === undefined ? keptUsers : [ownUser, ...keptUsers];
  const users = new Set([ROOT, ...needed.map(utf8ToByteString)]);
  const roles = new Set([...users].flatMap(name => destination.users.get(name)?.roles ?? []));
  const foreign = foreignAuth(destination, source);
  return {
    users: foreign.users.filter(name => !users.has(name)),
    roles: foreign.roles.filter(name => name !== ROOT && !roles.has(name)),
  };
}

/** What a failback deletes at the old source, if it is within the pair's scope. */
export function deletedByFailback(
  source: AuthState,
  destination: AuthState,
  rules: AuthRules,
): Deletable {
  const { users, roles } = removableAuth(source, destination, rules);
  return { users: new Set(users), roles: new Set(roles) };
}

/** True if other clients may write within the replicated ranges. */
export function sharesRanges(
  { sharesKeys }: Pick<KeyFilter, 'sharesKeys'>,
  checkpoint: Checkpoint | undefined,
): boolean {
  return sharesKeys || !ownsAllKeys(checkpoint);
}
