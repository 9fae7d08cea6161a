import { needsNewLearner } from '../../base/errors/codes/learner.ts';
import type { ErrorCode } from '../../base/errors/error-codes.ts';
import type { EndReason } from './end-reason.ts';
import type { FailbackStep } from './steps.ts';
import type { SwitchoverProgress } from './switchover.ts';
import { isSeedingOffline, purposeDuring, type UndoState } from './undo.ts';

/*
 * Decides what a process in replica mode does. control/controller.ts carries out the decisions, and
 * ../README.md has the diagram. The main ones are:
 *
 * - `nextRole`: the role that follows when one ends.
 * - `decidePassive` and `findReasonToStepDown`: when a role ends under --ha.
 * - `commandsFor`: which directions and operations to start and stop, when a rehearsal begins and
 *   ends, and when a promotion is cleared.
 * - `findRefusal`, in admission.ts: whether an operator's request may start.
 *
 * The state has no file of its own. The controller derives it from the stored records and from what
 * is running.
 */

/** The roles in which a session leads the standby. */
export type LeadingRole =
  /** Replicating from the source. */
  | 'active'
  /** Leading from the local log alone, for a failover or the end of a rehearsal without the source. */
  | 'offline'
  /** Leading the cluster that a switchover has fenced, until the other one becomes its source. */
  | 'claiming'
  /** Finishing a promotion that has ended replication. */
  | 'promoting';

/** The process's role in one direction of replication. */
export type Role =
  /** Reading the records, and finding both clusters. */
  | 'starting'
  /** Making an ordinary cluster the standby. */
  | 'adopting'
  /** Without --ha: joining the source as a learner. */
  | 'joining'
  /** Under --ha: following the active instance, and campaigning if it fails. */
  | 'passive'
  | LeadingRole
  /** Idle, because the standby has its own leader. Exiting would make a supervisor restart it. */
  | 'promoted'
  /** Idle until a rehearsal, whose failover is complete, is in the record that the instances share. */
  | 'entering-rehearsal'
  /** Keeping the source's data on disk, while the standby has its own leader for a rehearsal. */
  | 'rehearsing'
  /** Waiting for space on a full disk, with the storage and the peer ports closed. */
  | 'paused'
  /** Exiting with an error. */
  | 'halted';

/** An operation outranks the roles of the directions, which it starts and stops. */
export type ProcessRole =
  Exclude<Role, 'entering-rehearsal'> | 'switching' | 'failing-back' | 'undoing';

export type OperationName = 'switchover' | 'failback' | 'undo';

/** Only a switchover has a `next` direction, which starts before the `current` one has ended. */
export type Slot = 'current' | 'next';

/** Why a direction was started. */
export type Purpose =
  | 'replicate'
  /** Claim the fenced source, and then replicate to it. */
  | 'claim'
  /** Only claim it. The planned learner may be another instance's, so a takeover has to follow. */
  | 'claim-only'
  /** Promote the standby for a switchover that has lost its session. */
  | 'promote-only'
  /** Protect the source's data during a rehearsal. */
  | 'rehearse'
  /** Report the promotion while a failback or an undo is working. */
  | 'idle';

/** The latest request for a promotion. */
export type PromotionStage =
  | 'none'
  /** It needs a session. */
  | 'waiting'
  | 'dry-run'
  | 'running'
  /** It is past its point of no return. */
  | 'recorded'
  | 'done'
  /** It has ended without any effect: it was refused or cancelled, or was a dry run. */
  | 'dismissed';

/** An unfinished switchover, whichever instance began it. */
export interface SwitchoverState {
  readonly step: SwitchoverProgress['step'];
  /** True if this process is carrying it out. */
  readonly isRunning: boolean;
  /** True if the stored record is past the point of no return. */
  readonly hasCut: boolean;
  /**
   * A rollback makes the source writable, so it is suspended from the moment a failover is
   * requested. It continues if that is refused. Otherwise it stays in the record until a failback.
   */
  readonly rollback: 'unreviewed' | 'allowed' | 'suspended';
}

export interface State {
  readonly ha: boolean;
  readonly afterPromote: boolean;
  /** `starting` until the switchover record is as new as those of the other instances. */
  readonly phase: 'starting' | 'running' | 'stopping';
  readonly directions: Readonly<Record<Slot, Purpose | undefined>>;
  /** False once a direction has stopped, after which `starting` no longer means a new start. */
  readonly isFirstDirection: boolean;
  /** The role in the oldest direction that is running, or else in the last one that was. */
  readonly directionRole: Role;
  /** That direction's session. `ended` means that a promotion has ended its replication. */
  readonly session: 'none' | 'connecting' | 'connected' | 'ended';
  /** The active instance, if this one is passive. */
  readonly otherActive: NamedInstance | undefined;
  readonly promotion: PromotionStage;
  /** The operation that has been admitted, and is checking its plan. */
  readonly planning: OperationName | undefined;
  readonly switchover: SwitchoverState | undefined;
  /** The step of an unfinished failback. `seeding` has reversed the direction. */
  readonly failback: FailbackStep | 'rolling-back' | undefined;
  /** Present during a rehearsal or an undo, whichever instance began it. */
  readonly undo?: UndoState | undefined;
}

export interface NamedInstance {
  readonly name: string;
  readonly url: string;
}

export function roleOf(state: State): ProcessRole {
  const { directionRole: role, session, promotion, planning, failback, undo } = state;
  if (undo?.step !== undefined || planning === 'undo') return 'undoing';
  if (undo?.kind === 'rehearsal') return 'rehearsing';
  if (failback !== undefined || planning === 'failback') return 'failing-back';
  if (isSwitching(state) || planning === 'switchover') return 'switching';
  if (role === 'entering-rehearsal') return 'promoting';
  if (role === 'promoted' || promotion === 'done') return 'promoted';
  // A promotion runs in the session of whichever role admitted it.
  if (promotion === 'running' || promotion === 'recorded' || session === 'ended')
    return 'promoting';
  return role;
}

/** A rollback does not count. It may wait for a dead source, and must not prevent a failover. */
export function isSwitching({ switchover }: State): boolean {
  if (switchover === undefined) return false;
  return switchover.step !== 'rolling-back' && switchover.rollback !== 'suspended';
}

/** The roles in which a direction has closed its storage and its ports. */
const IDLE_ROLES = ['promoted', 'entering-rehearsal', 'paused'] as const satisfies Role[];
export type IdleRole = (typeof IDLE_ROLES)[number];

export function isIdle(role: Role): role is IdleRole {
  return IDLE_ROLES.some(idle => idle === role);
}

export function isOffline(role: LeadingRole): boolean {
  return role === 'offline' || role === 'promoting';
}

/** How a role has ended. */
export type Outcome =
  | { readonly kind: 'found'; readonly purpose: Purpose; readonly canFinishPromotion: boolean }
  | { readonly kind: 'joined' | 'source-unreachable' | 'source-reachable' | 'log-lost' }
  | { readonly kind: 'elected' | 'elected-for-failover' | 'promotion-interrupted' | 'deposed' }
  | { readonly kind: 'claimed' | 'members-changed' | 'adoption-due' | 'adoption-ended' }
  /** The rehearsal's base has changed. */
  | { readonly kind: 'base-replaced' }
  /** The data directory has a marker file of an `endReason`, or else of a divergence. */
  | {
      readonly kind: 'end-marker';
      readonly endReason: EndReason | undefined;
      readonly error: unknown;
    }
  /** The standby has removed the virtual members. There is an `endReason` if that left a marker. */
  | {
      readonly kind: 'removed';
      readonly endReason: EndReason | undefined;
      readonly isStopping: boolean;
      readonly error: unknown;
    }
  | { readonly kind: 'failed' | 'disk-full'; readonly error: unknown };

export function firstRole(purpose: Purpose): Role {
  if (purpose === 'rehearse') return 'rehearsing';
  return purpose === 'idle' ? 'promoted' : 'starting';
}

export function nextRole(state: State, role: Role, outcome: Outcome): Role {
  switch (outcome.kind) {
    case 'found':
      if (outcome.purpose === 'promote-only') return 'promoting';
      if (outcome.purpose !== 'replicate') return 'claiming';
      if (state.ha) return 'passive';
      // The rest of a promotion does not need the source, which may be dead.
      return outcome.canFinishPromotion ? 'promoting' : 'joining';
    case 'adoption-due':
      return 'adopting';
    case 'adoption-ended':
      return 'starting';
    case 'joined':
    case 'elected':
    case 'claimed':
      return 'active';
    case 'source-unreachable':
    case 'elected-for-failover':
      return 'offline';
    case 'source-reachable':
    case 'log-lost':
      return 'joining';
    case 'promotion-interrupted':
      return 'promoting';
    case 'deposed':
      return 'passive';
    case 'members-changed':
    case 'base-replaced':
      return role;
    case 'end-marker':
      return roleAfterEnd(state, role, outcome.endReason);
    case 'removed': {
      const next = roleAfterEnd(state, role, outcome.endReason);
      // Another instance's switchover may have promoted the standby. Its record will stop this
      // direction, or has just done so.
      const maySwitch = state.ha && (state.switchover !== undefined || outcome.isStopping);
      return next === 'halted' && maySwitch ? 'promoted' : next;
    }
    case 'disk-full': {
      // An operation may have lost its last record, and only a new process resumes from the disk.
      const isStarting = roleOf(state) === 'starting' && state.switchover === undefined;
      return isSteady(state) || isStarting ? 'paused' : 'halted';
    }
    case 'failed':
      return 'halted';
  }
}

function roleAfterEnd(state: State, role: Role, endReason: EndReason | undefined): Role {
  switch (endReason?.kind) {
    case 'rehearsal':
      return 'entering-rehearsal';
    case 'promotion':
      return staysAfterPromotion(state, role) ? 'promoted' : 'halted';
    case undefined:
      return 'halted';
  }
}

function staysAfterPromotion(state: State, role: Role): boolean {
  const { ha, afterPromote, switchover, undo, isFirstDirection } = state;
  const isProcessStarting = role === 'starting' && isFirstDirection;
  // The source of an unfinished switchover needs this process for a failback.
  return afterPromote || (switchover ?? undo) !== undefined || (ha && !isProcessStarting);
}

/** False if the direction ends with its switchover, so that no other instance has to follow it. */
export function needsPassiveInstances(purpose: Purpose): boolean {
  return purpose === 'replicate' || purpose === 'claim';
}

/** A promotion is resumed without a takeover election, so the active instance gets more time. */
const RESUME_DELAY_MS = 1_000;
/** How long the session's own election may take, once it has superseded the takeover's. */
const ELECTION_MS = 3_000;

/** What a passive instance observes. */
export interface PassiveView {
  readonly active: 'none' | 'impaired' | 'working';
  /** Its copy of the leader's record. `ended` means that it has an unfinished promotion. */
  readonly record: 'none' | 'replicating' | 'ended';
  /** True if the standby's member list shows a promotion. */
  readonly isPromotionListed: boolean;
  readonly source: 'unknown' | 'reachable' | 'unreachable';
  /** For how long it has been this instance's turn to take over; negative until then. */
  readonly turnMs: number;
  /** True for a while after this instance has reached a cluster that the active one has lost. */
  readonly mayActiveRecover: boolean;
  /** True for a while after a takeover that never caught up. */
  readonly isBackingOff: boolean;
  readonly isElected: boolean;
  /** True while the active instance leads as a second virtual member. */
  readonly isActiveBorrowing: boolean;
}

export type PassiveDecision =
  /** No takeover is needed. */
  | 'follow'
  | 'wait'
  | 'campaign'
  /** Only the instance that has the promotion's record can finish it. */
  | 'report-promotion'
  | 'elected'
  | 'elected-for-failover'
  | 'promotion-interrupted';

export type CampaignFacts = Pick<PassiveView, 'record' | 'isPromotionListed'>;
export type CampaignBlocker = 'unfinished-promotion' | 'promoted-elsewhere' | 'no-record';

/** Returns what keeps a passive instance from campaigning for a failover. /status asks this too. */
export function findCampaignBlocker(facts: CampaignFacts): CampaignBlocker | undefined {
  if (facts.record === 'ended') return 'unfinished-promotion';
  if (facts.isPromotionListed) return 'promoted-elsewhere';
  return facts.record === 'none' ? 'no-record' : undefined;
}

/**
 * An instance campaigns only if it can reach the source or has been asked for a failover, so that
 * instances do not take turns while the source is down.
 */
export function decidePassive(state: State, view: PassiveView): PassiveDecision {
  const { active, turnMs } = view;
  // A switchover leads both clusters itself, whichever instance runs it.
  if (active === 'working' || isSwitching(state)) return 'follow';
  const blocker = findCampaignBlocker(view);
  if (blocker === 'unfinished-promotion') {
    if (active !== 'none') return 'follow';
    return turnMs >= RESUME_DELAY_MS ? 'promotion-interrupted' : 'wait';
  }
  if (blocker === 'promoted-elsewhere') return 'report-promotion';
  const isRequested = state.promotion === 'waiting' || isSeedingOffline(state.undo);
  const source = isRequested && state.undo?.isOffline ? 'unreachable' : view.source;
  const isFailover = isRequested && source === 'unreachable' && blocker === undefined;
  if (source !== 'reachable' && !isFailover) return 'wait';
  if (turnMs < 0 || (view.isBackingOff && !isRequested)) return 'wait';
  if (active === 'impaired' && view.mayActiveRecover && !isRequested) return 'wait';
  if (!view.isElected) return 'campaign';
  return isFailover ? 'elected-for-failover' : 'elected';
}

/**
 * A promotion continues as the virtual member that began it, whichever instance finishes it, and the
 * save before a reseeding may need a second one. Returns true if a passive instance must therefore
 * not act as its own virtual member.
 */
export function lendsVirtualMember(state: State, view: PassiveView): boolean {
  if (view.isActiveBorrowing) return true;
  return view.record === 'ended' || view.isPromotionListed || state.switchover?.hasCut === true;
}

/** What an instance observes while it has a leading role. */
export interface ActiveView {
  /** The role in which it became active. */
  readonly role: LeadingRole;
  readonly session: 'none' | 'open' | 'ended';
  /** The session's own election, which follows the takeover's. */
  readonly leadership: 'pending' | 'held' | 'lost';
  /** The time since a majority last followed the takeover's heartbeats. */
  readonly sinceElectedMs: number;
  /** The name of another active instance that has a higher term. */
  readonly successor: string | undefined;
  /** The name of an instance with a newer record, if this one's promotion has stalled. */
  readonly stalledBy: string | undefined;
  readonly isSourceLost: boolean;
}

/** Returns why the instance has to become passive; undefined if it keeps its role. */
export function findReasonToStepDown(state: State, view: ActiveView): string | undefined {
  const { promotion } = state;
  const { role, session, leadership, successor } = view;
  if (role === 'claiming' && isSwitching(state)) return undefined;
  // The leading instance may have dropped the promotion. Its feed tells.
  if (role === 'promoting' && leadership === 'pending' && successor !== undefined)
    return `${successor} leads the standby`;
  if (view.stalledBy !== undefined) return `${view.stalledBy} has a newer record of the promotion`;
  // A promotion that has ended replication is finished by whichever instance has its record.
  if (role === 'promoting' || session === 'ended' || isRecorded(promotion)) return undefined;
  if (leadership === 'lost') return 'the standby has another leader';
  // An instance that withholds its heartbeats gets no responses, and so sees no higher term.
  if (successor !== undefined) return `${successor} has taken over`;
  const isUnwanted = promotion === 'dismissed' || promotion === 'none';
  if (role === 'offline' && isUnwanted && !isSeedingOffline(state.undo))
    return 'no failover is in progress';
  if (leadership === 'held') return undefined;
  if (view.sinceElectedMs > ELECTION_MS) return "the standby's members no longer follow it";
  const isRequested = session === 'open' && promotion !== 'none' && promotion !== 'dismissed';
  const needsSource = role !== 'offline' && !isRequested;
  return needsSource && view.isSourceLost ? 'it cannot follow the primary' : undefined;
}

/** A successor removes the instance's learner or, by a promotion, its virtual members. */
const DEPOSING_ERRORS: ReadonlySet<ErrorCode> = new Set([
  'SEAT_REMOVED',
  'STANDBY_REMOVED',
  'STANDBY_LED',
  'STANDBY_UNREACHABLE',
]);

/** True if an error only makes the instance passive. It then finds out what has happened. */
export function isDeposedBy(code: ErrorCode): boolean {
  // The next takeover replaces a learner that cannot be resumed.
  return DEPOSING_ERRORS.has(code) || needsNewLearner(code);
}

/**
 * The members have rejected a session that has ended replication. Returns true if its promotion must
 * be dropped: another instance may have continued to replicate since, and the standby would become
 * writable next to a live source.
 *
 * @param isMarked true if the promotion's mark is committed (../member-lists/promotion-mark.ts)
 */
export function isPromotionOvertaken(view: ActiveView, isMarked: boolean): boolean {
  const { role, leadership, sinceElectedMs } = view;
  const isTakeover = role === 'active' || role === 'offline';
  // A failover that was just requested at an instance whose log or record is outdated.
  const isJustElected = isTakeover && leadership === 'pending' && sinceElectedMs <= ELECTION_MS;
  return !(isMarked || isJustElected);
}

/** True if the process replicates or waits to, and no operation relies on the clusters' members. */
export function isSteady(state: State): boolean {
  const roles: readonly ProcessRole[] = ['joining', 'passive', 'active', 'offline'];
  return (
    state.phase === 'running' && state.switchover === undefined && roles.includes(roleOf(state))
  );
}

function isRecorded(promotion: PromotionStage): boolean {
  return promotion === 'recorded' || promotion === 'done';
}

/** Something that may change which directions and operations have to run. */
export type ProcessEvent =
  | { readonly kind: 'started' | 'stopping' | 'rollback-reviewed' | 'space-freed' }
  /** The standby runs without virtual members: it was promoted unnoticed, or created again. */
  | { readonly kind: 'standby-detached' }
  /** The same, but a promotion is waiting for its members, which have never removed them. */
  | { readonly kind: 'detached-in-promotion' }
  /** A promotion has ended replication, and then could not read or write a file. */
  | { readonly kind: 'disk-error-in-promotion' }
  /** No instance is running the unfinished switchover. */
  | { readonly kind: 'switchover-abandoned' }
  /** The current direction's folder is about to be renamed. */
  | { readonly kind: 'renumbering' }
  /** Another instance's record was stored. `wasRunning` is true if that halted a switchover. */
  | {
      readonly kind: 'record-replaced';
      readonly isNewDirection: boolean;
      readonly wasRunning: boolean;
    }
  /** The session has ended, and another process may lead the standby. */
  | { readonly kind: 'leadership-lost' }
  /** See `isPromotionOvertaken`. `isUnmarked` is true if the members prove that it had no effect. */
  | { readonly kind: 'promotion-overtaken'; readonly isUnmarked: boolean }
  /** A rehearsal's failover is complete. `seconds` is unknown if it was interrupted. */
  | { readonly kind: 'rehearsal-opened'; readonly seconds: number | undefined }
  /** `needsOwner` has been true for so long that it is this instance's turn. */
  | { readonly kind: 'owner-lost' }
  /** During a rehearsal or an undo, the standby has proved that it was promoted for good. */
  | { readonly kind: 'standby-became-primary' }
  /** Another instance has completed an undo. Its record is about to be stored. */
  | { readonly kind: 'undone-elsewhere' }
  /** A rehearsal or an undo has begun, has ended, or is at another step or instance. */
  | { readonly kind: 'undo-changed'; readonly isNewOwner: boolean }
  /** The files of the promotion are about to be deleted. */
  | { readonly kind: 'promotion-undone' | 'undo-recorded' | 'undo-ended' }
  // From the steps of a switchover:
  | { readonly kind: 'source-fenced'; readonly purpose: 'claim' | 'claim-only' }
  | { readonly kind: 'session-needed' | 'standby-promoted' | 'switched' }
  | { readonly kind: 'releasing-source' | 'switchover-closed' }
  // From the steps of a failback:
  | { readonly kind: 'failback-began' | 'failback-reversed' };

export type Command =
  | { readonly kind: 'start'; readonly slot: Slot; readonly purpose: Purpose }
  | { readonly kind: 'stop'; readonly slots: readonly Slot[] }
  | { readonly kind: 'make-next-current' | 'delete-other-directions' }
  /** These act on the latest request, which is kept only in memory. */
  | { readonly kind: 'cancel-promotion' | 'forget-promotion' | 'refuse-for-rehearsal' }
  /** These take a promotion out of the data directory: one that had no effect, or one that is undone. */
  | { readonly kind: 'drop-promotion' | 'erase-promotion' }
  /** These change the record of a rehearsal or an undo, after which `undo-changed` follows. */
  | { readonly kind: 'record-rehearsal'; readonly seconds: number | undefined }
  | { readonly kind: 'record-takeover' | 'record-promotion' }
  | { readonly kind: 'resume-switchover' | 'resume-failback' }
  | { readonly kind: 'halt-switchover'; readonly reason: string }
  | { readonly kind: 'run-undo' | 'release-promotion' };

const START: Command = { kind: 'start', slot: 'current', purpose: 'replicate' };
const STOP_CURRENT: Command = { kind: 'stop', slots: ['current'] };
const STOP_NEXT: Command = { kind: 'stop', slots: ['next'] };
const STOP_ALL: Command = { kind: 'stop', slots: ['current', 'next'] };
const DELETE_OTHERS: Command = { kind: 'delete-other-directions' };
const CANCEL_PROMOTION: Command = { kind: 'cancel-promotion' };
const FORGET_PROMOTION: Command = { kind: 'forget-promotion' };
const ERASE_PROMOTION: Command = { kind: 'erase-promotion' };

/** Each command must have finished before the next one begins. */
export function commandsFor(state: State, event: ProcessEvent): readonly Command[] {
  // Nothing runs yet, but the other instances' records arrive already.
  if (state.phase === 'starting') return event.kind === 'undone-elsewhere' ? [ERASE_PROMOTION] : [];
  const { current, next } = state.directions;
  switch (event.kind) {
    case 'started':
      return [...refuseForRehearsal(state), ...start(state)];
    case 'stopping':
      return [STOP_ALL];
    case 'rollback-reviewed':
      if (state.switchover?.rollback === 'suspended')
        return [haltSwitchover('the standby is being promoted')];
      return state.ha ? [] : resumeSwitchover(state);
    case 'standby-detached': {
      // A failback's last step only waits for the reversed direction to seed its standby.
      const failback = state.failback === 'seeding' ? undefined : state.failback;
      return isSteady({ ...state, failback }) ? [STOP_CURRENT, START] : [];
    }
    case 'detached-in-promotion':
    case 'disk-error-in-promotion':
      return restartPromotion(state);
    case 'space-freed':
      return state.phase === 'running' && roleOf(state) === 'paused' ? [STOP_CURRENT, START] : [];
    case 'switchover-abandoned':
      return resumeSwitchover(state);
    case 'renumbering':
      return [CANCEL_PROMOTION, STOP_ALL];
    case 'record-replaced':
      if (event.isNewDirection)
        return [CANCEL_PROMOTION, STOP_ALL, FORGET_PROMOTION, ...replicate(state)];
      if (state.undo !== undefined) return [];
      if (event.wasRunning || current === undefined) return [STOP_ALL, ...replicate(state)];
      return state.switchover?.hasCut ? [] : [DELETE_OTHERS];
    case 'leadership-lost':
      // As after a restart, the leader's record decides whether the promotion is resumed.
      return state.promotion === 'recorded' ? [FORGET_PROMOTION] : [];
    case 'promotion-overtaken':
      return event.isUnmarked ? [{ kind: 'drop-promotion' }] : [FORGET_PROMOTION];
    case 'rehearsal-opened':
      return [{ kind: 'record-rehearsal', seconds: event.seconds }];
    case 'owner-lost':
      return [
        state.undo ? { kind: 'record-takeover' } : { kind: 'record-rehearsal', seconds: undefined },
      ];
    case 'standby-became-primary':
      // A running undo has its own guard, and rolls back first.
      return state.undo?.isOwnUndo === false ? [{ kind: 'record-promotion' }] : [];
    case 'undone-elsewhere':
      return [STOP_ALL, ...forgetUnlessWaiting(state), ERASE_PROMOTION];
    case 'undo-changed':
      return followUndo(state, event.isNewOwner);
    case 'undo-recorded':
      return state.undo?.isOwnUndo && state.phase === 'running' ? [{ kind: 'run-undo' }] : [];
    case 'promotion-undone':
      return [STOP_ALL, ...forgetUnlessWaiting(state)];
    case 'undo-ended':
      return [{ kind: 'release-promotion' }];
    case 'source-fenced':
      return [{ kind: 'start', slot: 'next', purpose: event.purpose }];
    case 'session-needed':
      return [STOP_CURRENT, { kind: 'start', slot: 'current', purpose: 'promote-only' }];
    case 'standby-promoted':
      // An instance that heard of the switchover late has begun to finish it as a plain promotion.
      return [STOP_CURRENT, FORGET_PROMOTION, ...(next === 'claim-only' ? [STOP_NEXT] : [])];
    case 'switched':
      return next === undefined ? [START] : [{ kind: 'make-next-current' }];
    case 'releasing-source':
      // The current direction gave up its learner for a claim that was then refused.
      if (next !== undefined) return [STOP_NEXT, STOP_CURRENT, START];
      return current === undefined ? [START] : [];
    case 'switchover-closed':
      return [STOP_NEXT];
    case 'failback-began':
      // The promoted session may still act as the old source's learner.
      return [STOP_ALL, FORGET_PROMOTION, { kind: 'start', slot: 'current', purpose: 'idle' }];
    case 'failback-reversed':
      return [STOP_ALL, DELETE_OTHERS, START];
  }
}

function start(state: State): readonly Command[] {
  const { ha, switchover, failback } = state;
  // A promotion that is waiting for a session would otherwise get that of the new direction.
  if (failback !== undefined) return [CANCEL_PROMOTION, { kind: 'resume-failback' }];
  // An undo starts the direction that its step needs.
  if (state.undo?.isOwnUndo) return [{ kind: 'run-undo' }];
  // Under --ha, another instance may be running the switchover.
  const resumes = !ha && switchover !== undefined && switchover.rollback !== 'suspended';
  const commands = resumes ? resumeSwitchover(state) : replicate(state);
  return switchover?.hasCut ? [CANCEL_PROMOTION, ...commands] : commands;
}

/** Replicates in the recorded direction, unless a switchover is about to end it. */
function replicate({ switchover, undo }: State): readonly Command[] {
  if (undo !== undefined) return [{ kind: 'start', slot: 'current', purpose: purposeDuring(undo) }];
  return switchover?.hasCut ? [] : [START, DELETE_OTHERS];
}

function followUndo(state: State, isNewOwner: boolean): readonly Command[] {
  const { undo, phase, directions } = state;
  const { current } = directions;
  // A rehearsal that ends without an undo has become a real promotion.
  const purpose = undo ? purposeDuring(undo) : current === 'rehearse' ? 'idle' : current;
  if (phase === 'stopping' || purpose === undefined) return [];
  // The new record may say that the rehearsal is over, so the markers are read again.
  if (undo === undefined && state.directionRole === 'entering-rehearsal')
    return [STOP_CURRENT, START];
  if (purpose === current && !(isNewOwner && purpose === 'rehearse')) return [];
  // `rehearse` is still reading its result.
  const forget = purpose === 'rehearse' ? [] : forgetUnlessWaiting(state);
  const refuse = current === 'replicate' ? refuseForRehearsal(state) : [];
  return [...refuse, STOP_ALL, ...forget, { kind: 'start', slot: 'current', purpose }];
}

/** A request from before the rehearsal was known waits for a session, and there will be none. */
function refuseForRehearsal({ undo, promotion }: State): readonly Command[] {
  const isStranded =
    undo?.kind === 'rehearsal' && undo.step === undefined && promotion === 'waiting';
  return isStranded ? [{ kind: 'refuse-for-rehearsal' }] : [];
}

/** True if no instance that responds is in charge of the rehearsal or undo. */
export function needsOwner({ undo, directionRole }: State, isOwner: boolean): boolean {
  if (undo === undefined) return directionRole === 'entering-rehearsal';
  return !isOwner && undo.otherOwner === undefined;
}

/** A failover may be waiting for the undo. */
function forgetUnlessWaiting({ promotion }: State): readonly Command[] {
  return promotion === 'waiting' ? [] : [FORGET_PROMOTION];
}

/** The start finds out whether the standby has been replaced. */
function restartPromotion({ phase, switchover, undo }: State): readonly Command[] {
  if (phase !== 'running' || undo !== undefined) return [];
  if (!switchover?.hasCut) return [STOP_CURRENT, FORGET_PROMOTION, START];
  const halt = haltSwitchover('the standby runs without its virtual members');
  return switchover.isRunning ? [halt, STOP_ALL, { kind: 'resume-switchover' }] : [];
}

function haltSwitchover(reason: string): Command {
  return { kind: 'halt-switchover', reason };
}

function resumeSwitchover({ phase, switchover }: State): readonly Command[] {
  if (phase === 'stopping' || switchover === undefined || switchover.isRunning) return [];
  if (switchover.hasCut) return [STOP_ALL, { kind: 'resume-switchover' }];
  return switchover.rollback === 'allowed' ? [{ kind: 'resume-switchover' }] : [];
}
