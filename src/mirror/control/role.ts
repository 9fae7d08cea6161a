import { needsNewLearner } from '../../base/errors/codes/learner.ts';
import {
  ERROR_CODES,
  type ErrorCode,
  isAboutDestination,
  isAboutSource,
  isFatalSourceError,
} from '../../base/errors/error-codes.ts';
import { isDiskFull, SyncerError } from '../../base/errors/errors.ts';
import type { Phase } from '../../status/phase.ts';

/*
 * Decides what a process in mirror mode does next. Pure: role-loop.ts carries it out.
 *
 *                               rejoining   promoting ────────────┐
 *                                     │     │                     │
 *   starting ─┬──────────────────┬─ connecting ── replicating ── promoted ── undone
 *             └─ passive, halted ┤    │     │          │
 *                                │    │  discarding    │
 *                                │    │     │          │
 *                                └─ rehearsing ────────┘
 *
 * `paused` and `resetting` follow a failure, and lead back to `starting`. So do `undone`, a
 * failback, and a failover of the destination.
 */

export type Role =
  /** Finds the direction, and prepares the data directory and the election. */
  | { readonly name: 'starting' }
  /** Follows the active instance, or tries to become it. */
  | { readonly name: 'passive' }
  /** Like `passive`, but none can be elected: the history has diverged, or a test has disabled the standby. */
  | { readonly name: 'halted' }
  /** Opens the source, and acquires the checkpoint. */
  | { readonly name: 'connecting' }
  /** Also runs any promotion that is requested meanwhile. */
  | { readonly name: 'replicating' }
  /** Receives from the source, but leaves the destination to its clients until the rehearsal ends. */
  | { readonly name: 'rehearsing' }
  /** Ends a rehearsal for the failover that is waiting. The source stays open. */
  | { readonly name: 'discarding' }
  /** Replaces a learner that cannot be resumed. */
  | { readonly name: 'rejoining'; readonly cause: SyncerError }
  /** Promotes from the data directory, without the source. */
  | { readonly name: 'promoting'; readonly cause: SyncerError }
  /** Waits for a failback. */
  | { readonly name: 'promoted' }
  /** Abandons what is left of a promotion that `promote --undo` has taken back. */
  | { readonly name: 'undone' }
  /** Renews the destination's leases, and waits for the cause to pass if that is worthwhile. */
  | { readonly name: 'paused'; readonly cause: SyncerError; readonly step: PauseStep }
  /** Empties a data directory that `resync` has superseded. */
  | { readonly name: 'resetting'; readonly cause: SyncerError }
  | { readonly name: 'stopped'; readonly cause?: SyncerError };

export type PauseStep =
  | 'reading leases'
  | 'waiting for space'
  | 'waiting to retry'
  | 'waiting for an operator'
  | 'renewing once';

export type Event =
  /** The role's work has ended without an error. */
  | { readonly kind: 'done' }
  | { readonly kind: 'failed'; readonly error: SyncerError }
  /** A promotion has ended, and clients may use the destination. */
  | { readonly kind: 'promoted' }
  /** The standby shows that the rehearsal is over. */
  | { readonly kind: 'rehearsal-ended' }
  /** A promotion is waiting during a rehearsal. */
  | { readonly kind: 'requested' }
  /** These occur while the role's work continues. */
  | {
      readonly kind:
        | 'writing'
        | 'rehearsal-began'
        | 'undone'
        | 'other-active'
        | 'halted'
        | 'resumed';
    };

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
  /** True if the failure is explained by a failover of the destination, whose successor has been reached. */
  readonly hasFailedOver: boolean;
  readonly canRejoin: boolean;
  /** True from the start of a rehearsal until the standby shows its end, even if that cannot be read. */
  readonly isRehearsing: boolean;
  /** What the waiting promotion is to a rehearsal, or why a rehearsal refuses it. */
  readonly request: 'failover' | 'dry run' | SyncerError | undefined;
  /** True if a pause has found leased keys of a ZooKeeper source. */
  readonly holdsRegistry: boolean;
}

export interface Transition {
  readonly role: Role;
  /** Why the waiting promotion is refused, if it is. */
  readonly refusal?: 'passive' | 'no data' | SyncerError;
  /** An error to report, since the process does not exit with it. */
  readonly report?: SyncerError;
  /** True if the work in progress must be cancelled. */
  readonly interrupts?: true;
}

/** An operator has ended replication, or another process renews the leases now. */
const FINAL: readonly ErrorCode[] = ['SEAT_LEFT', 'DEST_PROMOTED', 'DEST_FENCED'];

const STARTING: Role = { name: 'starting' };
const PASSIVE: Role = { name: 'passive' };
const CONNECTING: Role = { name: 'connecting' };
const REHEARSING: Role = { name: 'rehearsing' };

export function nextRole(role: Role, event: Event, facts: Facts): Transition {
  switch (event.kind) {
    case 'writing':
      return { role: role.name === 'connecting' ? { name: 'replicating' } : role };
    case 'rehearsal-began':
      return { role: role.name === 'replicating' ? REHEARSING : role };
    case 'undone':
      return { role: { name: 'undone' }, interrupts: true };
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
      if (facts.hasTurned || role.name === 'undone') return { role: STARTING };
      if (facts.isDeposed) return { role: PASSIVE, ...refusalWhilePassive(facts) };
      if (event.kind === 'requested') return afterRequest(facts);
      return { role: event.kind === 'promoted' ? { name: 'promoted' } : afterWork(role, facts) };
  }
}

function afterWork(role: Role, facts: Facts): Role {
  if (role.name === 'paused') return afterPauseStep(role, facts);
  if (role.name === 'resetting') return STARTING;
  return role.name === 'starting' && facts.isHa ? PASSIVE : receiving(facts);
}

/** The role in which an active instance opens the source. */
function receiving({ isRehearsing }: Facts): Role {
  return isRehearsing ? REHEARSING : CONNECTING;
}

/** Only a failover ends a rehearsal. */
function afterRequest(facts: Facts): Transition {
  const { request } = facts;
  if (request instanceof SyncerError) return refuseAndRehearse(request, facts);
  return { role: request === 'failover' ? { name: 'discarding' } : REHEARSING };
}

function refuseAndRehearse(cause: SyncerError, facts: Facts): Transition {
  return {
    role: facts.isPromoteCommand ? { name: 'stopped', cause } : receiving(facts),
    refusal: cause,
  };
}

/**
 * After an error at either cluster, the process normally renews the leases and exits, so each restart by
 * a supervisor renews them again. A service registry that clients already read at the destination
 * must not depend on a supervisor.
 */
function afterPauseStep(role: Extract<Role, { name: 'paused' }>, facts: Facts): Role {
  const { cause, step } = role;
  if (step === 'renewing once') return { name: 'stopped', cause };
  if (step !== 'reading leases') return STARTING;
  if (isDiskFull(cause)) return { ...role, step: 'waiting for space' };
  if (!facts.holdsRegistry) return { ...role, step: 'renewing once' };
  // Under --ha, the instance must rejoin the others even if the divergence could not be recorded.
  const needsOperator = cause.code === 'SOURCE_HISTORY_DIVERGED' && !facts.isHa;
  return { ...role, step: needsOperator ? 'waiting for an operator' : 'waiting to retry' };
}

/** Returns undefined if a rehearsal makes no difference to this failure. */
function afterRehearsalFailure(
  role: Role,
  cause: SyncerError,
  facts: Facts,
): Transition | undefined {
  const { request } = facts;
  if (role.name === 'discarding') return { ...refuseAndRehearse(cause, facts), report: cause };
  if (role.name === 'rehearsing')
    return request === undefined || request === 'dry run' ? undefined : afterRequest(facts);
  if (!isAttempt(role)) return undefined;
  // The checkpoint has revealed a rehearsal that this instance did not know of.
  if (cause.details.isRehearsal === true) return { role: receiving(facts) };
  const isAtStandby = facts.isRehearsing && isAboutDestination(cause.code);
  return isAtStandby ? { role: REHEARSING, report: cause } : undefined;
}

/** A failure that the process would have repaired must not become its exit error. */
function stopAfter(error: SyncerError, { canRejoin }: Facts): Transition {
  const isRepairable = canRejoin && needsNewLearner(error.code);
  return isRepairable
    ? { role: { name: 'stopped' }, report: error }
    : { role: { name: 'stopped', cause: error } };
}

function afterFailure(role: Role, cause: SyncerError, facts: Facts): Transition {
  if (facts.hasTurned || facts.hasFailedOver || role.name === 'undone') return { role: STARTING };
  if (facts.isDeposed) return { role: PASSIVE, report: cause, ...refusalWhilePassive(facts) };
  return afterRehearsalFailure(role, cause, facts) ?? recover(role, cause, facts);
}

function recover(role: Role, cause: SyncerError, facts: Facts): Transition {
  const { isPromoteCommand, promotion, hasData } = facts;
  if (isAttempt(role) || role.name === 'starting') {
    const again = isAttempt(role) ? receiving(facts) : STARTING;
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
  const paused: Role = { name: 'paused', cause, step: 'reading leases' };
  if (code === 'HISTORY_SUPERSEDED') return { role: { name: 'resetting', cause }, report: cause };
  // A waiting promotion ends a pause at once, so it would meet the same error again and again.
  if (isDiskFull(cause)) return { role: paused, ...(promotion !== 'none' && { refusal: cause }) };
  const mayResume = (isAboutSource(code) || isAboutDestination(code)) && !FINAL.includes(code);
  return { role: mayResume ? paused : { name: 'stopped', cause } };
}

/** The request would otherwise wait, and run at the next takeover. The command ends by itself. */
function refusalWhilePassive({ promotion, isPromoteCommand }: Facts): Pick<Transition, 'refusal'> {
  return promotion === 'none' || isPromoteCommand ? {} : { refusal: 'passive' };
}

/** True if the role may write to the destination, and under --ha holds the leadership. */
export function isActive(role: Role): boolean {
  return (
    isAttempt(role) || ['discarding', 'rejoining', 'promoting', 'promoted'].includes(role.name)
  );
}

export function isInElection(role: Role): boolean {
  return isActive(role) || role.name === 'passive' || role.name === 'halted';
}

/**
 * `seating` means connecting to the source.
 *
 * @param pipeline the phase of the latest pipeline, if this instance has had one since it became active
 */
export function phaseOf(role: Role, pipeline: Phase | undefined): Phase {
  if (role.name === 'rehearsing' || role.name === 'discarding') return 'rehearsing';
  if (isActive(role)) return pipeline ?? 'seating';
  if (isInElection(role)) return 'passive';
  return role.name === 'paused' || role.name === 'stopped' ? 'stopped' : 'starting';
}
