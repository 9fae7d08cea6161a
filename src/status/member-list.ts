import { versionNumbers } from '../base/model/versions.ts';
import type { AlarmName } from '../etcd/alarms.ts';

/** What a mode knows of one cluster's servers, whether or not it is replicating. */
export interface MemberList {
  /** Absent until a member has responded, and for ZooKeeper. */
  readonly cluster_id?: string | undefined;
  /** The addresses in the options, which identify the cluster while its members are unknown. */
  readonly endpoints: readonly string[];
  /** The etcd servers, without etcd-syncer's learner and virtual members. */
  readonly members: readonly ListedMember[];
  /** Replica mode: the etcd versions that its members have reported to this process. */
  readonly versions?: readonly string[] | undefined;
  /** The member ID of its leader, if that is known. */
  readonly leader?: string | undefined;
  /** Mirror mode: the ID of another cluster that responds at its endpoints, while none of its members does. */
  readonly replaced_by?: string | undefined;
  /** Mirror mode: its active alarms, if it reports any. */
  readonly alarms?: readonly AlarmName[] | undefined;
  /** Mirror mode: present while it has the write fence, which `alarms` omits. */
  readonly write_fence?: true | undefined;
}

export interface ListedMember {
  readonly id: string;
  readonly name: string;
  /** Its first client URL. Absent if it has not published one. */
  readonly url?: string | undefined;
  readonly is_learner?: true | undefined;
  /** Whether it answered the latest poll. Absent if it is not polled. */
  readonly responds?: boolean | undefined;
}

/** By their roles in the current direction of replication. */
export interface MemberLists {
  readonly source: MemberList;
  readonly destination: MemberList;
}

/** Returns the ID if the member's name is not known. */
export function standbyMemberName(lists: MemberLists | undefined, id: string): string {
  return lists?.destination.members.find(member => member.id === id)?.name || id;
}

/**
 * Says what to do if the old primary runs an older minor version than the promoted cluster, so that
 * replica mode refuses a failback. Returns undefined otherwise, and while the versions are unknown.
 */
export function adviseAfterUpgrade(
  old: readonly string[] = [],
  promoted: readonly string[] = [],
): string | undefined {
  const minors = (versions: readonly string[]): number[] =>
    versions.map(version => versionNumbers(version)[1] ?? 0);
  const [from, to] = [Math.min(...minors(old)), Math.max(...minors(promoted))];
  if (!(from < to)) return undefined;
  return `The old primary runs etcd 3.${from}, so it cannot be the standby of 3.${to}. Retire it, or upgrade it before a failback. To go back to 3.${from}, see docs/3-operate/move.md#go-back-to-the-older-version.`;
}
