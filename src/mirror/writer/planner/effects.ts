import type { Applied, Change, StateReader } from '../../../base/model/changes.ts';
import type { KeyFilter } from '../../../base/model/key-filter.ts';
import type { Position, SourceEntry } from '../../../base/model/position.ts';
import { renamedAuth, renamedMutation } from '../../../ownership/renamed-auth.ts';
import type { Effect, EntryEffects } from '../types.ts';

/**
 * Translates the changes that an entry made at the source into its "effects": the changes to make
 * at the destination. Keys are filtered and renamed. Leases are granted regardless of the filter,
 * because a replicated key may be bound to any of them later.
 *
 * @param state the source's data before the entry
 * @param entry the entry as it appears in the source's log
 */
export function effectsOf(
  position: Position,
  applied: Applied,
  filter: KeyFilter,
  state: Pick<StateReader, 'getLease' | 'revision' | 'auth'>,
  entry?: SourceEntry,
): EntryEffects {
  let { revision } = state;
  const effects: Effect[] = [];
  // Leases granted by this same entry: some sources report a lease together with the first key bound to it.
  let granted: bigint[] | undefined;
  for (const change of applied.changes) {
    if (change.kind === 'lease-grant') granted = [...(granted ?? []), change.id];
    if (change.kind === 'revision') ({ revision } = change);
    const effect = effectOf(change, filter, state, granted);
    if (effect !== undefined) effects.push(effect);
  }
  const all = { position, revision, effects, entry };
  // `range` lets one DeleteRange replace many single deletes. It covers the same keys at the
  // destination only if keys are neither filtered nor renamed.
  return applied.range === undefined || !filter.isIdentity ? all : { ...all, range: applied.range };
}

/**
 * A key-value may refer to a lease that no longer exists. The destination would always refuse that
 * lease, so the key is written without one.
 */
function liveLease(
  id: bigint,
  state: Pick<StateReader, 'getLease'>,
  granted: readonly bigint[] | undefined,
): bigint {
  return id !== 0n && (state.getLease(id) !== undefined || granted?.includes(id) === true)
    ? id
    : 0n;
}

/**
 * Translates one change. Returns undefined if it does not affect the destination.
 *
 * `filter.sharesKeys` means that the destination's own clients may write the same keys, as in a
 * service registry. The effect then carries `expectedLease`, the lease that the key had at the
 * source before the change, so that the writer can leave a key on another client's lease alone.
 */
function effectOf(
  change: Change,
  filter: KeyFilter,
  state: Pick<StateReader, 'getLease' | 'auth'>,
  granted: readonly bigint[] | undefined,
): Effect | undefined {
  switch (change.kind) {
    case 'put': {
      const key = filter.map(change.key);
      if (key === undefined) return undefined;
      const { value, lease } = change.record;
      const put = { kind: 'put', key, value, lease: liveLease(lease, state, granted) } as const;
      return filter.sharesKeys ? { ...put, expectedLease: change.previousLease } : put;
    }
    case 'delete': {
      const key = filter.map(change.key);
      if (key === undefined) return undefined;
      return filter.sharesKeys
        ? { kind: 'delete', key, expectedLease: liveLease(change.previousLease, state, granted) }
        : { kind: 'delete', key };
    }
    case 'delete-keys': {
      const keys = change.keys.map(key => filter.map(key)).filter(key => key !== undefined);
      if (keys.length === 0) return undefined;
      return filter.sharesKeys
        ? {
            kind: 'delete-keys',
            keys,
            expectedLease: liveLease(change.previousLease ?? 0n, state, granted),
          }
        : { kind: 'delete-keys', keys };
    }
    case 'lease-grant':
      return { kind: 'lease-grant', id: change.id, ttl: change.ttl };
    case 'lease-revoke':
      return { kind: 'lease-revoke', id: change.id };
    case 'compact':
      return { kind: 'compact', revision: change.revision };
    case 'auth': {
      const after = renamedAuth(change.auth, filter);
      const mutation = renamedMutation(change.mutation, after, filter);
      return mutation && { kind: 'auth', mutation, before: state.auth, after };
    }
    case 'revision':
    case 'lease-checkpoint':
    case 'lease-ttl':
    case 'alarms':
    case 'membership':
      return undefined;
  }
}
