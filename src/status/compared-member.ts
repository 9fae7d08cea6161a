import type { ComparedMember } from '../clusters/compared-member.ts';

/** Mirror mode: the continuous comparison of the standby's members. */
export interface MemberAuditStatus {
  /** The age of the latest comparison that has read every member with an address. */
  readonly seconds?: number | undefined;
  /** Empty for a standby of one member. */
  readonly members: readonly ComparedMember[];
  /** Why the members could not be listed. */
  readonly failure?: string | undefined;
}

export const REPLACE_MEMBER =
  'Keep clients off each member that differs, stop it, and replace it as after a lost disk (docs/4-recover/troubleshooting.md#a-member-of-the-standby-has-lost-its-data). Then run `etcd-syncer check`.';

export function describeMember({ name, result, reason }: ComparedMember): string {
  const outcome = {
    same: 'matches the others',
    differs: `has other data than the rest (${reason})`,
    unread: `could not be compared (${reason})`,
    'no-address': 'was not compared, because no address of its own leads to it',
  }[result];
  return `standby member ${name} ${outcome}`;
}

/** Describes the members that have this result, if there are any. */
export function describeMembers(
  members: readonly ComparedMember[],
  result: ComparedMember['result'],
): string | undefined {
  const found = members.filter(member => member.result === result);
  return found.length === 0 ? undefined : found.map(describeMember).join('; ');
}
