import { SyncerError } from '../../base/errors/errors.ts';
import { type NamedInstance, roleOf, type State } from './role.ts';
import { describeUndoState, refuseAtOtherInstance } from './undo.ts';

/* Decides whether the process's role allows an operator's request. */

export type OperatorRequest =
  | 'promote'
  | 'rehearse'
  | 'undo'
  /** `promote --accept-loss` during a rehearsal or an undo. */
  | 'fail-over'
  | 'switchover'
  | 'abort-switchover'
  | 'force-switchover'
  | 'failback'
  | 'abort-failback';

const RUNS_ELSEWHERE =
  'another instance began the switchover: repeat the command there or, if that instance has failed, on the one that takes over';

/** Returns undefined if the request is admitted. Its own plan then checks the clusters. */
export function findRefusal(state: State, request: OperatorRequest): SyncerError | undefined {
  switch (request) {
    case 'promote':
      return refusePromotion(state);
    case 'rehearse':
      return refusePromotion(state) ?? refuseRehearsal(state);
    case 'undo':
    case 'fail-over':
      return refuseUndo(state, request === 'fail-over');
    case 'switchover':
      return refuseSwitchover(state);
    case 'abort-switchover':
      return refuseSwitchoverAbort(state);
    case 'force-switchover':
      return refuseForce(state);
    case 'failback':
      return refuseFailback(state);
    case 'abort-failback':
      return refuseFailbackAbort(state);
  }
}

function refusePromotion(state: State): SyncerError | undefined {
  const role = roleOf(state);
  if (state.undo) return new SyncerError('PROMOTE_UNDER_WAY', describeUndoState(state.undo));
  if (role === 'undoing') return undoStarting();
  if (role === 'failing-back') return failbackInProgress();
  if (role === 'switching') {
    const advice =
      state.switchover?.step === 'claiming'
        ? ': if the source is dead, use `etcd-syncer switchover --force`'
        : '';
    return new SyncerError('SWITCHOVER_UNDER_WAY', `cannot promote during a switchover${advice}`);
  }
  if (role === 'promoted') return alreadyPromoted();
  if (role === 'paused') return diskFull();
  if (role === 'adopting')
    return new SyncerError('PROMOTE_INCONSISTENT', 'the standby is being adopted, and has no data');
  if (state.phase === 'stopping') return new SyncerError('PROMOTE_CALLED_OFF', notRunning(state));
  // If no instance is active, this one takes over.
  return state.otherActive && notActive(state.otherActive);
}

function refuseRehearsal(state: State): SyncerError | undefined {
  if (roleOf(state) === 'active' && state.switchover === undefined) return undefined;
  const text = 'a rehearsal needs a standby that is replicating: see `etcd-syncer status`';
  return new SyncerError('PROMOTE_INCONSISTENT', text);
}

function refuseUndo(state: State, isFailover: boolean): SyncerError | undefined {
  const { undo, phase, planning, switchover, otherActive } = state;
  const role = roleOf(state);
  if (role === 'failing-back') return failbackInProgress();
  if (phase !== 'running') return new SyncerError('PROMOTE_CALLED_OFF', notRunning(state));
  if (planning === 'undo') return undoStarting();
  if (undo !== undefined) return refuseAtOtherInstance(undo, isFailover);
  if (switchover !== undefined || role === 'switching') {
    const text = 'a switchover has left the source without a leader: see `etcd-syncer status`';
    return new SyncerError('SWITCHOVER_UNDER_WAY', text);
  }
  if (role === 'promoting')
    return new SyncerError('PROMOTE_UNDER_WAY', 'wait until the promotion has opened the standby');
  return otherActive && notActive(otherActive);
}

function undoStarting(): SyncerError {
  return new SyncerError('PROMOTE_UNDER_WAY', '`promote --undo` is just starting: try again');
}

function refuseSwitchover(state: State): SyncerError | undefined {
  const { switchover, planning, otherActive, session } = state;
  const role = roleOf(state);
  if (role === 'failing-back') return failbackInProgress();
  if (state.phase !== 'running') return switchoverRefused(notRunning(state));
  if (state.undo) return switchoverRefused(describeUndoState(state.undo));
  if (switchover?.rollback === 'suspended')
    return switchoverRefused('the standby has been promoted: run `etcd-syncer failback` first');
  if (planning !== undefined || switchover?.isRunning)
    return new SyncerError('SWITCHOVER_UNDER_WAY', 'a switchover is already in progress');
  if (switchover !== undefined) return switchoverRefused(RUNS_ELSEWHERE);
  if (otherActive !== undefined) return switchoverRefused(notActive(otherActive).message);
  if (role === 'promoting' || role === 'promoted')
    return switchoverRefused('the standby has been promoted, or is being promoted');
  if (role === 'offline')
    return switchoverRefused(
      'the source is unreachable: if it is down, use `etcd-syncer promote --accept-loss`',
    );
  if (session === 'connected') return undefined;
  return switchoverRefused(
    'etcd-syncer is not connected to both clusters: see `etcd-syncer status`',
  );
}

function refuseSwitchoverAbort({ switchover }: State): SyncerError | undefined {
  if (switchover === undefined) return switchoverRefused('no switchover is in progress');
  if (!switchover.isRunning) return switchoverRefused(RUNS_ELSEWHERE);
  if (switchover.step !== 'claiming' && switchover.step !== 'promoting') return undefined;
  return switchoverRefused(
    'the switchover has passed its point of no return: let it finish, then switch back',
  );
}

function refuseForce({ switchover }: State): SyncerError | undefined {
  if (switchover?.isRunning === false) return switchoverRefused(RUNS_ELSEWHERE);
  if (switchover?.step === 'claiming') return undefined;
  return switchoverRefused('no switchover is waiting for a fenced source');
}

function refuseFailback(state: State): SyncerError | undefined {
  const { switchover, planning, promotion } = state;
  if (roleOf(state) === 'failing-back') return failbackInProgress();
  if (state.phase !== 'running') return failbackRefused(notRunning(state));
  if (state.undo) return failbackRefused(describeUndoState(state.undo));
  if (planning === 'undo') return undoStarting();
  if (planning !== undefined || (switchover !== undefined && switchover.rollback !== 'suspended')) {
    const text = 'a switchover has to end first: `etcd-syncer status` shows what it is waiting for';
    return new SyncerError('SWITCHOVER_UNDER_WAY', text);
  }
  if (promotion !== 'running' && promotion !== 'recorded') return undefined;
  return failbackRefused('the promotion has not finished: wait for `etcd-syncer promote` to exit');
}

function refuseFailbackAbort(state: State): SyncerError | undefined {
  const { phase, failback } = state;
  if (phase !== 'running') return failbackRefused(notRunning(state));
  if (failback === undefined) return failbackRefused('no failback is in progress');
  if (failback === 'reversible') return undefined;
  return failbackRefused(
    'the old source has been saved, and is being overwritten: let the failback finish',
  );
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

export function notActive({ name, url }: NamedInstance): SyncerError {
  const text = `this instance is passive; the active instance is ${name} at ${url}`;
  return new SyncerError('PROMOTE_STANDBY', text);
}

export function alreadyPromoted(): SyncerError {
  const text = 'the standby has already been promoted and has its own leader';
  return new SyncerError('STANDBY_REMOVED', text);
}

export function diskFull(): SyncerError {
  const text =
    'the disk of --data-dir is full (ENOSPC): free some space and repeat the command. Otherwise, promote at another instance, or run `etcd-syncer promote --accept-loss --standby-only`';
  return new SyncerError('DATA_DIR', text);
}

function notRunning({ phase }: State): string {
  return `etcd-syncer is ${phase}: try again once it is running`;
}

function failbackInProgress(): SyncerError {
  return new SyncerError('FAILBACK_UNDER_WAY', 'a failback is in progress');
}
