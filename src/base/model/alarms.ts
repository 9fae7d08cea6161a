import type { AlarmState } from './changes.ts';

/** etcdserverpb.AlarmType. */
export const AlarmType = { None: 0, NoSpace: 1, Corrupt: 2 } as const;

export function isRaised(state: AlarmState, type: number): boolean {
  return state.alarms.some(alarm => alarm.type === type);
}
