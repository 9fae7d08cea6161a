import { needsNewLearner } from '../base/errors/codes/learner.ts';
import { ERROR_CODES, type ErrorCode, isAboutSource } from '../base/errors/error-codes.ts';
import { isDiskFull, type SyncerError } from '../base/errors/errors.ts';
import type { Phase } from '../server/status/fields/phase.ts';

/*
 * Decides what a process in mirror mode does next. Pure: role-loop.ts carries it out.
 *
 *   starting ─┬──────────────────┬─ connecting ── replicating ── promoted
 *             └─ passive, halted ┘    │     └──── promoting ──────┘
 *                            rejoining, rehearsing
 *
 * `paused` and `resetting` follow a failure, and lead back to `starting`. So do a failback, and
 * taking back a promotion.
 */

export type Role =
  /** Finds the direction, and prepares the data directory and the election. */
  | { readonly name: 'starting' }
  /** Follows the active instance, or tries to become it. */
  | { readonly name: 'passive' }
  /** Like `passive`, but no instance may become active until an operator resolves a divergence. */
  | { readonly name: 'halted' }
  /** Opens the source, and claims the checkpoint. */
  | { readonly name: 'connecting' }
  /** Also runs any promotion that is requested meanwhile. */
  | { readonly name: 'replicating' }
  /** Receives from the source, but leaves the destination to its clients until the rehearsal ends. */
  | { readonly name: 'rehearsing' }
  /** Replaces a learner that cannot be resumed. */
  | { readonly name: 'rejoining'; readonly cause: SyncerError }
  /** Promotes from the data directory, without the source. */
  | { readonly name: 'promoting'; readonly cause: SyncerError }
  /** Waits for a failback. */
  | { readonly name: 'promoted' }
  /** Renews the destination's leases, and waits for the cause to pass if that is worthwhile. */
  | { readonly name: 'paused'; readonly cause: SyncerError }
  /** Empties a data directory that `resync` has superseded. */
  | { readonly name: 'resetting'; readonly cause: SyncerError }
  | { readonly name: 'stopped'; readonly cause?: SyncerError };

export type Event =
  /** The role's work has ended without an error. */
  | { readonly kind: 'done' }
  | { readonly kind: 'failed'; readonly error: SyncerError }
  /** A promotion has ended, and clients may use the destination. */
  | { readonly kind: 'promoted' }
  /** These occur while the role's work continues. */
  | { readonly kind: 'writing' | 'rehearsing' | 'other-active' | 'halted' | 'resumed' };

export interface Facts {
  readonly isHa: boolean;
  /** True for `etcd-syncer promote` without a service. It has no other data, and nothing to resume. */
  readonly isPromoteCommand: boolean;
  readonly afterPromote: boolean;
  readonly isStopping: boolean;
  /** True once the clusters have shown that a failback, or its abort, has changed the direction. */
  readonly hasTurned: boolean;
  /** A promotion that has not started. It is `overdue` once it no longer waits for the source. */
  readonly promotion: 'none' | 'waiting' | 'overdue';
  /** True if the source's cluster ID is known, without which nothing can be promoted. */
  readonly hasData: boolean;
  /** True if another instance has taken over, or this one has stepped down. */
  readonly isDeposed: boolean;
  readonly canRejoin: boolean;
}

export interface Transition {
  readonly role: Role;
  /** Why the waiting promotion is refused, if it is. */
  readonly refusal?: 'passive' | 'no data' | SyncerError;
  /** An error to report, since the process does not exit with it. */
  readonly report?: SyncerError;
}

const STARTING: Role = { name: 'starting' };
const PASSIVE: Role = { name: 'passive' };
const CONNECTING: Role = { name: 'connecting' };

export function nextRole(role: Role, event: Event, facts: Facts): Transition {
  switch (event.kind) {
    case 'writing':
      return { role: isAttempt(role) ? { name: 'replicating' } : role };
    case 'rehearsing':
      return { role: role.name === 'connecting' ? { name: 'rehearsing' } : role };
    case 'halted':
      return { role: role.name === 'passive' ? { name: 'halted' } : role };
    case 'resumed':
      return { role: role.name === 'halted' ? PASSIVE : role };
    case 'other-active':
      return { role, ...refusalWhilePassive(facts) };
    case 'failed':
      return facts.isStopping
        ? stopAfter(event.error, facts)
        : afterFailure(role, event.error, facts);
    default:
      if (facts.isStopping) return { role: { name: 'stopped' } };
      if (facts.hasTurned) return { role: STARTING };
      if (facts.isDeposed) return { role: PASSIVE, ...refusalWhilePassive(facts) };
      return { role: event.kind === 'promoted' ? { name: 'promoted' } : afterWork(role, facts) };
  }
}

function afterWork({ name }: Role, { isHa }: Facts): Role {
  if (name === 'starting') return isHa ? PASSIVE : CONNECTING;
  if (name === 'paused' || name === 'resetting') return STARTING;
  return CONNECTING;
}

/** A failure that the process would have repaired must not become its exit error. */
function stopAfter(error: SyncerError, { canRejoin }: Facts): Transition {
  const isRepairable = canRejoin && needsNewLearner(error.code);
  return isRepairable
    ? { role: { name: 'stopped' }, report: error }
    : { role: { name: 'stopped', cause: error } };
}

function afterFailure(role: Role, cause: SyncerError, facts: Facts): Transition {
  const { isPromoteCommand, promotion, hasData } = facts;
  if (facts.hasTurned) return { role: STARTING };
  if (facts.isDeposed) return { role: PASSIVE, report: cause, ...refusalWhilePassive(facts) };
  if (isAttempt(role) || role.name === 'starting') {
    const again = isAttempt(role) ? CONNECTING : STARTING;
    // A promotion has interrupted the attempt, and was then refused or cancelled.
    const wasInterrupted = ERROR_CODES[cause.code].about === 'promotion' && promotion === 'none';
    if (wasInterrupted && !isPromoteCommand) return { role: again };
    if (promotion === 'overdue' && !(hasData && isAttempt(role)))
      return { role: isPromoteCommand ? { name: 'stopped', cause } : again, refusal: 'no data' };
  }
  if (isAttempt(role) && hasData && promotesOffline(cause.code, facts))
    return { role: { name: 'promoting', cause } };
  if (isAttempt(role) && facts.canRejoin && needsNewLearner(cause.code))
    return { role: { name: 'rejoining', cause }, report: cause };
  if (isPromoteCommand || role.name === 'paused') return { role: { name: 'stopped', cause } };
  return outOfService(cause, facts);
}

function isAttempt({ name }: Role): boolean {
  return name === 'connecting' || name === 'replicating' || name === 'rehearsing';
}

/** Without a request, --after-promote finishes the promotion of an earlier process. */
function promotesOffline(code: ErrorCode, { promotion, afterPromote }: Facts): boolean {
  if (promotion === 'none') return code === 'DEST_PROMOTED' && afterPromote;
  return promotion === 'overdue' || code === 'DEST_PROMOTED' || isFatalSourceError(code);
}

function outOfService(cause: SyncerError, { promotion }: Facts): Transition {
  const { code } = cause;
  if (code === 'HISTORY_SUPERSEDED') return { role: { name: 'resetting', cause }, report: cause };
  // A waiting promotion ends a pause at once, so it would meet the same error again and again.
  if (isDiskFull(cause))
    return { role: { name: 'paused', cause }, ...(promotion !== 'none' && { refusal: cause }) };
  // SEAT_LEFT means that an operator has ended replication with `leave`.
  const mayResume = isAboutSource(code) && code !== 'SEAT_LEFT';
  return { role: { name: mayResume ? 'paused' : 'stopped', cause } };
}

/** The request would otherwise wait, and run at the next takeover. The command ends by itself. */
function refusalWhilePassive({ promotion, isPromoteCommand }: Facts): Pick<Transition, 'refusal'> {
  return promotion === 'none' || isPromoteCommand ? {} : { refusal: 'passive' };
}

/** False for an error that etcd-syncer repairs by joining the source as a new learner. */
export function isFatalSourceError(code: ErrorCode): boolean {
  return isAboutSource(code) && ERROR_CODES[code].effect !== 'reported';
}

/** True if the role may write to the destination, and under --ha holds the leadership. */
export function isActive(role: Role): boolean {
  return isAttempt(role) || ['rejoining', 'promoting', 'promoted'].includes(role.name);
}

export function isInElection(role: Role): boolean {
  return isActive(role) || role.name === 'passive' || role.name === 'halted';
}

/**
 * The released names mislead: `standby` is a passive instance, and `seating` means connecting.
 *
 * @param pipeline the phase of the latest pipeline, if this instance has had one since it became active
 */
export function phaseOf(role: Role, pipeline: Phase | undefined): Phase {
  if (isActive(role)) return pipeline ?? 'seating';
  if (isInElection(role)) return 'standby';
  return role.name === 'paused' || role.name === 'stopped' ? 'stopped' : 'starting';
}
