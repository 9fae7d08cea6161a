import type { ByteString } from '../model/bytes.ts';
import type { AuthState } from '../model/changes.ts';
import type { Position } from '../model/position.ts';
import type { ConfirmedState } from './lease-recovery.ts';
import type { Seeding as SeedingMark } from './types.ts';

/** No key is reached yet. */
export const NONE = '' as ByteString;

/** What a seeding begins with. */
interface SeedingBase {
  readonly mark: SeedingMark;
  /** What the destination is compared with; undefined = with what it is found to hold. */
  readonly before: ConfirmedState | undefined;
  /**
   * The source's users and roles that are there; undefined = to be read: an earlier run that broke off may have changed
   * some, or begun because they had been left out.
   */
  readonly authBefore: AuthState | undefined;
}

/**
 * What the destination is compared with, and from where on. The state at the checkpoint says what it holds only if no
 * lease was lost since: keys go with their lease. What an earlier run has done counts under the same condition.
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
  // One that began with the state took them from there, and what passwords are there nobody can read.
  const authBefore = before?.auth;
  if (isSame && !hasLost(state, there)) return { mark: begun, before, authBefore };
  return { mark: start('destination'), before: undefined, authBefore };
}

/** Whether a lease that binds keys, as far as the state knows, is gone at the destination. */
function hasLost(state: ConfirmedState, there: ReadonlySet<bigint>): boolean {
  for (const [id] of state.leases()) {
    if (there.has(id)) continue;
    for (const _ of state.scanAttachments(id)) return true;
  }
  return false;
}
