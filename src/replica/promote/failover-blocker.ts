import type { StandbyFacts } from './promotable.ts';

type Facts = Pick<
  StandbyFacts,
  'hasQuorum' | 'lacksSnapshot' | 'isLeading' | 'hasCompleteLog' | 'confirmed'
>;

const STANDBY_ONLY = '`etcd-syncer promote --accept-loss --standby-only`';

export const FAILOVER_BLOCKERS = {
  noQuorum:
    "most of the standby's members are not connected, so a failover cannot complete until they are started",
  unseeded: 'the primary was lost while the standby was waiting for a snapshot of it',
  lacksSnapshot: `the standby's quorum depends on a member that needs a snapshot, which this instance cannot supply. Start the members that are down, or stop every instance and run ${STANDBY_ONLY}`,
  noLeader: `the standby has not elected a leader yet. A member that is still applying its log campaigns once it has finished. Otherwise start any member or instance that is down, or stop every instance and run ${STANDBY_ONLY}`,
  incompleteLog: `the data directory is missing entries that the standby may have: stop etcd-syncer, and run ${STANDBY_ONLY}`,
} as const;

export type FailoverBlocker = keyof typeof FAILOVER_BLOCKERS;

/** Returns what would stop a promotion without the source. A dry run and /status both report it. */
export function findFailoverBlocker(facts: Facts): FailoverBlocker | undefined {
  if (!facts.hasQuorum) return 'noQuorum';
  if (isUnseeded(facts)) return 'unseeded';
  if (facts.lacksSnapshot) return 'lacksSnapshot';
  return facts.isLeading || facts.hasCompleteLog ? undefined : 'incompleteLog';
}

/** See `StandbyFacts.hasCompleteLog`. */
export function isLogComplete(requiredSourceIndex: number | undefined, lastIndex: number): boolean {
  return requiredSourceIndex !== undefined && requiredSourceIndex <= lastIndex;
}

export function isUnseeded({ isLeading, confirmed, hasCompleteLog }: Facts): boolean {
  return isLeading && confirmed === 0 && !hasCompleteLog;
}

/** For /status. It gives no advice, because most blockers go away while the source is up. */
export function describeFailoverBlocker(facts: Facts): string | undefined {
  const blocker = findFailoverBlocker(facts);
  if (blocker === undefined) return undefined;
  if (blocker === 'noQuorum') return "most of the standby's members are not connected";
  if (blocker === 'incompleteLog') return 'this instance lacks entries that the standby may have';
  return 'the standby is waiting for a snapshot of the primary';
}
