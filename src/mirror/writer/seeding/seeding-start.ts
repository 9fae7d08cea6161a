import type { ByteString } from '../../../base/model/bytes.ts';
import type { AuthState } from '../../../base/model/changes.ts';
import type { Position } from '../../../base/model/position.ts';
import { causeOf } from '../../../checkpoint/stage.ts';
import type { SeedingProgress } from '../../../checkpoint/types.ts';
import type { ConfirmedState } from '../leases/lease-recovery.ts';

/*
 * Seeding brings the destination to a snapshot by writing the difference. For that it must know
 * what the destination holds now: preferably from the state, otherwise by reading all its keys. The
 * checkpoint records that choice and the last key `reached`, so that an interrupted seeding can
 * resume.
 */

/** The value of `reached` before the first key. */
export const NO_KEY = '' as ByteString;

/** The starting point of a seeding. */
interface SeedingStart {
  readonly progress: SeedingProgress;
  /** The state that the destination is known to hold; undefined if its keys must be read. */
  readonly before: ConfirmedState | undefined;
  /**
   * The source's users and roles that the destination is known to have; undefined if they must be
   * read. They must be read after most interruptions: the earlier attempt may have changed some, or
   * its purpose may have been to copy users and roles that were not replicated until then.
   */
  readonly authBefore: AuthState | undefined;
}

/**
 * Chooses what to compare the snapshot with, and the key to start from. The state describes the
 * destination only if no lease was lost there since, because keys are deleted with their lease. An
 * interrupted seeding is resumed under the same condition.
 *
 * @param interrupted the progress record of an earlier attempt
 * @param checkpointState the state as of the last entry that the destination has
 * @param existingLeases the destination's leases
 * @param isInDoubt true if the destination may differ from the source. The state may then be right although
 *   the destination is not, as when another process computed what was written.
 */
export function chooseSeedingStart(
  interrupted: SeedingProgress | undefined,
  { position, state }: { readonly position: Position; readonly state: ConfirmedState },
  checkpointState: ConfirmedState | undefined,
  existingLeases: ReadonlySet<bigint>,
  isInDoubt = false,
): SeedingStart {
  const start = (base: SeedingProgress['base']): SeedingProgress => ({
    ...position,
    reached: NO_KEY,
    base,
  });
  if (interrupted === undefined) {
    const before =
      checkpointState !== undefined && !isInDoubt && !hasLostLease(checkpointState, existingLeases)
        ? checkpointState
        : undefined;
    const progress = start(before === undefined ? 'destination' : 'state');
    return { progress, before, authBefore: checkpointState?.auth };
  }
  const isSameSnapshot = interrupted.index === position.index && interrupted.term === position.term;
  const before = isSameSnapshot && interrupted.base === 'state' ? checkpointState : undefined;
  // A resumed run that started from the state also takes users and roles from it, since the
  // destination's passwords cannot be read.
  const authBefore = before?.auth;
  const mayResume = isSameSnapshot && !(isInDoubt && interrupted.base === 'state');
  if (mayResume && !hasLostLease(state, existingLeases))
    return { progress: interrupted, before, authBefore };
  return { progress: start('destination'), before: undefined, authBefore };
}

/** Carries over why the comparison is made. `since` says nothing about another position's keys. */
export function withCause(
  progress: SeedingProgress,
  interrupted: SeedingProgress | undefined,
): SeedingProgress {
  const { undo, succession, index, since, discarded } = interrupted ?? {};
  const caused = { ...progress, ...causeOf(interrupted) };
  if (!undo || succession !== undefined) return caused;
  return { ...caused, undo, discarded, since: index === progress.index ? since : undefined };
}

/** Returns true if a lease that has keys in the state is missing at the destination. */
function hasLostLease(state: ConfirmedState, existingLeases: ReadonlySet<bigint>): boolean {
  for (const [id] of state.leases()) {
    if (existingLeases.has(id)) continue;
    for (const _ of state.scanAttachments(id)) return true;
  }
  return false;
}
