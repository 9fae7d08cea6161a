import type { ByteString } from '../../base/model/bytes.ts';
import type { AuthState, StateReader } from '../../base/model/changes.ts';
import type { KeyFilter } from '../../base/model/key-filter.ts';
import type { Checkpoint } from './types.ts';

/** The kinds of data at the destination that count as ours even when no state of ours has them. */
export interface Ownership {
  /** Keys where ours land. */
  readonly keys: boolean;
  readonly leases: boolean;
}

/**
 * Decides whether data that only the destination has may be deleted. Data that a state of ours has is ours, and is
 * deleted. The owner of the rest is unknown: keys and leases count as ours, unless others may have theirs beside them;
 * users and roles never do (`foreignAuth`).
 *
 * @param checkpoint tells whether keys of others were left where ours land
 */
export function ownershipOf(
  filter: KeyFilter,
  checkpoint: Pick<Checkpoint, 'keepsForeign'> | undefined,
): Ownership {
  const keys = checkpoint?.keepsForeign !== true;
  // Whoever has keys that are not replicated may have leases for them.
  return { keys, leases: keys && filter.isIdentity && !filter.sharesKeys };
}

/** Returns true for the lease of a registry's session: nobody but us binds keys to that, whoever else writes there. */
export function isOfSession(
  lease: bigint,
  filter: KeyFilter,
  state: Pick<StateReader, 'getLease'>,
): boolean {
  return filter.sharesKeys && state.getLease(lease) !== undefined;
}

/**
 * Users and roles that stay though the source lacks them: nothing looks for any before the first start, and a
 * destination may have its own.
 *
 * @param there the destination's users and roles
 * @param ours users and roles of an earlier state of ours, which are not foreign
 */
export function foreignAuth(
  there: AuthState,
  source: AuthState,
  ours?: AuthState,
): { readonly users: readonly ByteString[]; readonly roles: readonly ByteString[] } {
  const foreign = (what: 'users' | 'roles'): ByteString[] =>
    [...there[what].keys()].filter(name => !source[what].has(name) && !ours?.[what].has(name));
  return { users: foreign('users'), roles: foreign('roles') };
}
