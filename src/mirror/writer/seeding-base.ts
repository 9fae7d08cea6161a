import type { ByteString } from '../../base/model/bytes.ts';
import type { AuthState } from '../../base/model/changes.ts';
import type { Position } from '../../base/model/position.ts';
import type { ConfirmedState } from './lease-recovery.ts';
import type { Seeding as SeedingMark } from './types.ts';

/** The value of `reached` while no key is reached yet. */
export const NONE = '' as ByteString;

/** The starting point of a seeding. */
interface SeedingBase {
  readonly mark: SeedingMark;
  /** The state that the destination is known to hold; undefined = its keys have to be read. */
  readonly before: ConfirmedState | undefined;
  /**
   * The source's users and roles that the destination has; undefined = they have to be read: an earlier run that broke
   * off may have changed some, or may have begun because they had been left out.
   */
  readonly authBefore: AuthState | undefined;
}

/**
 * Chooses what the snapshot is compared with, and from which key on. The state at the checkpoint describes the
 * destination only if no lease was lost since: keys go with their lease. An earlier run is resumed under the same
 * condition.
 *
 * @param begun how far an earlier run came
 * @param known the state at the destination's checkpoint
 * @param there the destination's leases
 */
export function chooseBase(
  begun: SeedingMark | undefined,
  { position, state }: { readonly position: Position; readonly state: ConfirmedState },
  known: ConfirmedState | undefined,
  there: ReadonlySet<bigint>,
): SeedingBase {
  const start = (base: SeedingMark['base']): SeedingMark => ({ ...position, reached: NONE, base });
  if (begun === undefined) {
    const before = known !== undefined && !hasLost(known, there) ? known : undefined;
    const mark = start(before === undefined ? 'destination' : 'state');
    return { mark, before, authBefore: known?.auth };
  }
  const isSame = begun.index === position.index && begun.term === position.term;
  const before = isSame && begun.base === 'state' ? known : undefined;
  // A run that began with the state took users and roles from it, and the destination's passwords cannot be read.
  const authBefore = before?.auth;
  if (isSame && !hasLost(state, there)) return { mark: begun, before, authBefore };
  return { mark: start('destination'), before: undefined, authBefore };
}

/** Returns true when a lease that has keys in the state is gone at the destination. */
function hasLost(state: ConfirmedState, there: ReadonlySet<bigint>): boolean {
  for (const [id] of state.leases()) {
    if (there.has(id)) continue;
    for (const _ of state.scanAttachments(id)) return true;
  }
  return false;
}
