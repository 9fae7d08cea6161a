import type { MemberLists } from '../fields/member-list.ts';
import type { ClusterOverview, ClusterSide } from '../overview/types.ts';

/*
 * Options, errors, the log and `verdict` name a cluster by its side: source or destination. The
 * overview names it by its role, which a promotion changes. Pure.
 */

/** By the source's role. While the roles are unknown, only the sides can be named. */
const TERMS: Partial<Record<ClusterOverview['role'], Readonly<Record<ClusterSide, string>>>> = {
  primary: { source: 'primary', destination: 'standby' },
  'old primary': { source: 'old primary', destination: 'new primary' },
};

/**
 * Matches commands and quoted keys too, so that they are skipped. The determiner tells a cluster
 * from a flag, a path, or a kind such as "the watch source".
 */
const MENTION =
  /`[^`]*`|"(?:[^"\\]|\\.)*"|\b(the|a|no|each|every|one) (old source|source|destination)(?![\w/=-]| user\b)/gi;

/** Likewise. It leaves out an ID in parentheses, which already follows a name. */
const MEMBER_ID = /`[^`]*`|"(?:[^"\\]|\\.)*"|(?<= )[0-9a-f]{12,16}(?![\w=])/g;

/** Returns the term for a side, or for "old source". Any other name is returned as it is. */
export function termFor(name: string, source: Pick<ClusterOverview, 'role'>): string {
  const terms = TERMS[source.role];
  if (terms === undefined) return name;
  if (name === 'old source') return 'old primary';
  return name === 'source' || name === 'destination' ? terms[name] : name;
}

/** Rewords a message so that it names each cluster by its role. */
export function inRoles(text: string, source: Pick<ClusterOverview, 'role'>): string {
  return text.replaceAll(MENTION, (whole, determiner?: string, name = '') => {
    if (determiner === undefined) return whole;
    return `${determiner} ${termFor(name, source)}`.replace(/^(a) old/i, '$1n old');
  });
}

/** Replaces members' IDs with their names, by which the overview lists them. */
export function withMemberNames(text: string, lists: MemberLists | undefined): string {
  const members = lists ? [...lists.source.members, ...lists.destination.members] : [];
  return text.replaceAll(MEMBER_ID, found => members.find(({ id }) => id === found)?.name || found);
}
