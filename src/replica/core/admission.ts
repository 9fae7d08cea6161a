import { SyncerError } from '../../base/errors/errors.ts';
import { END_REHEARSAL, type Row, refusalIn } from '../../base/errors/state-table.ts';
import { type CommandForm, FAIL_OVER } from '../../base/model/commands.ts';
import { required } from '../../base/util/required.ts';
import { type NamedInstance, roleOf, type State } from './role.ts';
import { CONDITIONS, STATES, type StateName } from './state-table.ts';

/* Finds the rows of state-table.ts that apply to a running service. */

const FORMS = {
  promote: 'promote',
  rehearse: 'rehearse',
  undo: 'promote --undo',
  'confirm-cleanup': 'rehearse --confirm-cleanup',
  'fail-over': FAIL_OVER,
  switchover: 'switchover',
  'abort-switchover': 'switchover --abort',
  'force-switchover': 'switchover --force',
  failback: 'failback',
  'abort-failback': 'failback --abort',
} as const satisfies Record<string, CommandForm>;

export type OperatorRequest = keyof typeof FORMS;

/** Returns undefined if the request is admitted. Its own plan then checks the clusters. */
export function findRefusal(state: State, request: OperatorRequest): SyncerError | undefined {
  const { undo, otherActive, switchover } = state;
  const other = undo ? undo.otherOwner : otherActive;
  const names = {
    ...(other && namesOf(other)),
    ...(undo?.kind === 'rehearsal' && END_REHEARSAL),
    'a rehearsal or promotion': undo && `a ${undo.kind}`,
  };
  const rows = rowsOf(state);
  // During a rollback, a promotion also depends on the direction that keeps running.
  if (switchover?.step === 'rolling-back' && (request === 'promote' || request === 'fail-over'))
    rows.push(...rowsOf({ ...state, switchover: undefined }));
  const form = FORMS[request];
  const refusing = rows.find(row => typeof row[form] === 'object');
  return refusing && refusalIn(refusing, form, names);
}

function stateOf(state: State): StateName {
  const { undo, failback, switchover, promotion } = state;
  const role = roleOf(state);
  if (undo !== undefined) return undo.step ? `undoing: ${undo.step}` : 'rehearsing';
  if (role === 'undoing') return 'undoing: planning';
  if (role === 'failing-back') return `failing-back: ${failback ?? 'planning'}`;
  if (switchover && switchover.rollback !== 'suspended') return `switching: ${switchover.step}`;
  if (role === 'switching') return 'switching: planning';
  const isRunning = promotion === 'running' || promotion === 'recorded';
  return role === 'promoting' && isRunning ? `promoting: ${promotion}` : role;
}

/** The first row that refuses a request gives the reason. */
function rowsOf(state: State): Row[] {
  const { phase, session, planning, promotion, switchover, failback, undo, otherActive } = state;
  const name = stateOf(state);
  const isSuspended = switchover?.rollback === 'suspended' && failback === undefined;
  const isElsewhere = name.startsWith('switching') && switchover?.isRunning === false;
  const other = undo ? undo.otherOwner?.isReady : otherActive;
  return [
    isSuspended && CONDITIONS['a failover has suspended a rollback'],
    isElsewhere && CONDITIONS['another instance began the switchover'],
    other && name === 'passive' && CONDITIONS['another instance is active'],
    STATES[name],
    name === 'promoted' && promotion === 'recorded' && STATES['promoting: recorded'],
    phase === 'stopping' && CONDITIONS.stopping,
    phase === 'starting' && CONDITIONS[undo ? 'loading a rehearsal or undo' : 'loading'],
    planning === 'undo' && STATES['undoing: planning'],
    other && CONDITIONS['another instance is active'],
    undo?.otherOwner && CONDITIONS['another instance is active, but cannot fail over'],
    session !== 'connected' && CONDITIONS.disconnected,
  ].filter(row => typeof row === 'object');
}

export function switchoverRefused(reason: string): SyncerError {
  return new SyncerError('SWITCHOVER_REFUSED', reason);
}

export function failbackRefused(reason: string): SyncerError {
  return new SyncerError('FAILBACK_REFUSED', reason);
}

export function directionChanged(operation: OperatorRequest): SyncerError {
  const refused = operation === 'failback' ? failbackRefused : switchoverRefused;
  return refused('another instance has just reversed the direction: see `etcd-syncer status`');
}

export function notActive(active: NamedInstance): SyncerError {
  return promotionRefusal(CONDITIONS['another instance is active'], namesOf(active));
}

export function alreadyPromoted(): SyncerError {
  return promotionRefusal(STATES.promoted);
}

export function diskFull(): SyncerError {
  return promotionRefusal(STATES.paused);
}

function promotionRefusal(row: Row, names?: Record<string, string>): SyncerError {
  return required(refusalIn(row, 'promote', names), 'a refusal');
}

function namesOf({ name, url }: NamedInstance): Record<string, string> {
  return { 'another one': `${name} at ${url}` };
}
