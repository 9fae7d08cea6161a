import type { ProgressState } from './progress.ts';

/*
 * Decides which source entries the local log may discard. The fuller it is, the fewer members it
 * keeps entries for, but it always keeps what a majority needs: a failover depends on those.
 */

const HIGH_USAGE = 0.5;
const CRITICAL_USAGE = 0.8;

/** Entries are kept for all members if `low`, connected ones if `high`, a majority if `critical`. */
export type Pressure = 'low' | 'high' | 'critical';

export interface LogUsage {
  readonly sizeBytes: number;
  readonly disk: { readonly limitBytes: number; readonly isShort: boolean };
}

interface MemberNeeds {
  readonly state: ProgressState;
  readonly index: number;
}

/** All indexes are the source's. */
export interface Needs {
  /** `index` is the last entry that the member has. It is valid only while the member follows. */
  readonly members: readonly MemberNeeds[];
  /** Likewise for the members that are part of no majority. */
  readonly nonVoters?: readonly MemberNeeds[];
  /** A majority needs no entry up to here, even if its members have disconnected since. */
  readonly majorityIndex: number;
  /** A member that waits for a snapshot gets one that includes at least this entry. */
  readonly snapshotIndex: number;
}

export function pressureOn({ sizeBytes, disk }: LogUsage, maxBytes: number): Pressure {
  const usage = sizeBytes / Math.min(maxBytes, disk.limitBytes);
  if (usage > CRITICAL_USAGE) return 'critical';
  return usage > HIGH_USAGE || disk.isShort ? 'high' : 'low';
}

/** Returns the last entry that may be discarded. */
export function lastUnneeded(
  { members, nonVoters = [], majorityIndex, snapshotIndex }: Needs,
  pressure: Pressure,
): number {
  const unneededBy = ({ state, index }: MemberNeeds): number => {
    if (state === 'following') return index;
    return state === 'behind' || state === 'installing' ? snapshotIndex : 0;
  };
  const descending = members.map(unneededBy).sort((a, b) => b - a);
  const byMajority = Math.max(majorityIndex, descending[Math.floor(members.length / 2)] ?? 0);
  // A full log would stall all members, so one that hangs is left behind and reseeded later.
  if (pressure === 'critical') return byMajority;
  const served = [...members, ...nonVoters].filter(
    ({ state }) => pressure === 'low' || state !== 'away',
  );
  return Math.min(byMajority, ...served.map(unneededBy));
}
