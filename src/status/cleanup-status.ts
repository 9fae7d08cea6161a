import { formatSeconds } from '../base/util/units.ts';
import { RECENT_WRITE_MS } from './old-source-status.ts';

/* What remains of a rehearsal after its undo, until the operator confirms that the test is over. */

export const CONFIRM_CLEANUP = '`etcd-syncer rehearse --confirm-cleanup`';
export const RELEASE_HOLD = `Stop the test's clients, then run ${CONFIRM_CLEANUP}.`;
export const REMOVE_LEFTOVERS = `Stop the test's clients, and delete what they have left, or accept it with ${CONFIRM_CLEANUP}.`;

/** Replica mode: the standby's clients may be the test's, so none of their writes is forwarded. */
export interface WriteHoldStatus {
  /** True if they would be forwarded otherwise. */
  readonly suspends_forwarding: boolean;
  /** The age of the last write or keepalive that this session has rejected. */
  readonly rejected_seconds?: number | undefined;
}

/** Mirror mode: what the standby has gained since a rehearsal began, and the source lacks. */
export interface LeftoverStatus {
  /** Such as `key "a"` or `user "b"`. */
  readonly names: readonly string[];
  /** True if there may be others. */
  readonly more: boolean;
}

/** True if something waits for the confirmation: forwarding, or a switchover after a rejected write. */
export function isOpenStep(hold: WriteHoldStatus): boolean {
  return hold.suspends_forwarding || hold.rejected_seconds !== undefined;
}

export function describeHold(hold: WriteHoldStatus): string {
  const effect = hold.suspends_forwarding
    ? 'forwarding has been off since the rehearsal'
    : 'a switchover is refused until the end of the rehearsal is confirmed';
  return `${effect} (${describeAttempts(hold)})`;
}

export function describeAttempts({ rejected_seconds: seconds }: WriteHoldStatus): string {
  return seconds === undefined
    ? 'this instance has seen no client try to write at the standby'
    : `a client tried to write at the standby ${formatSeconds(seconds)} ago`;
}

export function hasRecentAttempt({ rejected_seconds: seconds }: WriteHoldStatus): boolean {
  return seconds !== undefined && 1_000 * seconds < RECENT_WRITE_MS;
}

export function describeLeftovers(leftovers: LeftoverStatus): string {
  return `the standby has data that a rehearsal's test may have left (${listNames(leftovers)})`;
}

export function listNames({ names, more }: LeftoverStatus): string {
  return `${names.join(', ')}${more ? ', and others' : ''}`;
}
