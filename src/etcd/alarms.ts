/* etcd's alarms, each of which makes a whole cluster reject writes, and what to do about them. Pure. */

const ALARMS = ['NOSPACE', 'CORRUPT'] as const;
export type AlarmName = (typeof ALARMS)[number];

/** Begins a promotion's warning about an alarm. */
const REJECTS_WRITES = "the standby will reject its clients' writes";
/** For a replica that is not known to be full. Its file may be only a little smaller than the source's. */
export const SOURCE_WAS_FULL =
  "the primary ran out of space (NOSPACE), and the standby has the same data: unless the standby's --quota-backend-bytes is higher, restart its members one at a time with a higher one, and disarm any new alarm there";

/** @param errors those of a Status response */
export function alarmsIn(errors: readonly string[] | undefined): readonly AlarmName[] {
  return ALARMS.filter(name => errors?.some(text => text.includes(name)));
}

/** @param endpoints the cluster's URLs, or a role that `completeEtcdctl` replaces */
export function remedyFor(alarm: AlarmName, endpoints: string): string {
  const etcdctl = (command: string): string => `\`etcdctl --endpoints=${endpoints} ${command}\``;
  const repair =
    alarm === 'NOSPACE'
      ? 'restart its members one at a time with a higher --quota-backend-bytes'
      : 'check its data, replace any member that differs';
  return `${repair}, and then run ${etcdctl('alarm disarm')}`;
}

export function warnOfAlarm(alarm: AlarmName, endpoints = 'DESTINATION'): string {
  const cause =
    alarm === 'NOSPACE'
      ? 'it is out of space (NOSPACE)'
      : 'it has inherited a CORRUPT alarm, which stops reads too';
  return `${REJECTS_WRITES}, because ${cause}: ${remedyFor(alarm, endpoints)}`;
}

/** A mirror's failover retries the writes that an alarm rejects. Returns undefined for any other error. */
export function explainWaitFor(code: string, endpoints: string): string | undefined {
  const alarm = ALARMS.find(name => code === `DEST_${name}`);
  if (alarm === undefined) return undefined;
  return `the promotion is waiting, because the standby has a ${alarm} alarm: leave this command running, ${remedyFor(alarm, endpoints)}`;
}
