import { AlarmType, isRaised } from '../base/model/alarms.ts';
import type { Alarm, AlarmState, Change, StateReader } from '../base/model/changes.ts';
import type { Request } from '../etcd/wire/types.ts';
import type { Semantics } from './types.ts';

const ACTIVATE = 1;
const DEACTIVATE = 2;

/**
 * Computes what a committed alarm request did at the source (applierV3backend.Alarm, v3alarm). GET
 * and unknown actions change nothing. Besides the alarms, it tracks `runtimeApplier`: the applier
 * that a 3.4 or 3.5 member has switched to, which decides the requests that it rejects.
 */
export function applyAlarm(
  request: Extract<Request, { kind: 'alarm' }>,
  state: StateReader,
  semantics: Semantics,
): Change[] {
  const before = state.alarms;
  const alarm: Alarm = { memberId: request.memberId, type: request.alarm };
  if (request.action === ACTIVATE) {
    if (alarm.type === AlarmType.None && !semantics.storesNoneAlarm) return [];
    return toChanges(before, activate(before, alarm));
  }
  if (request.action === DEACTIVATE) return toChanges(before, deactivate(before, alarm));
  return [];
}

function activate(before: AlarmState, alarm: Alarm): AlarmState {
  if (before.alarms.some(existing => sameAlarm(existing, alarm))) return before;
  const isFirstOfType = !isRaised(before, alarm.type);
  let { runtimeApplier } = before;
  // Up to 3.5 the applier is replaced only when the first alarm of its type is raised.
  if (isFirstOfType && alarm.type === AlarmType.NoSpace) runtimeApplier = 'capped';
  if (isFirstOfType && alarm.type === AlarmType.Corrupt) runtimeApplier = 'corrupt';
  return { alarms: [...before.alarms, alarm], runtimeApplier };
}

function deactivate(before: AlarmState, alarm: Alarm): AlarmState {
  if (!before.alarms.some(existing => sameAlarm(existing, alarm))) return before;
  const alarms = before.alarms.filter(existing => !sameAlarm(existing, alarm));
  const cleared = !alarms.some(existing => existing.type === alarm.type);
  const replacesApplier = alarm.type === AlarmType.NoSpace || alarm.type === AlarmType.Corrupt;
  // Up to 3.5 the normal applier is restored even if the other alarm is still raised.
  return { alarms, runtimeApplier: cleared && replacesApplier ? 'normal' : before.runtimeApplier };
}

function sameAlarm(a: Alarm, b: Alarm): boolean {
  return a.memberId === b.memberId && a.type === b.type;
}

function toChanges(before: AlarmState, after: AlarmState): Change[] {
  return after === before ? [] : [{ kind: 'alarms', alarms: after }];
}
