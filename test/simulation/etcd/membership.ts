import type { Member } from '../../../src/base/model/changes.ts';
import { ConfChangeType, decodeConfChangeContext } from '../../../src/etcd/wire/conf-change.ts';
import type { ConfChange } from '../../../src/etcd/wire/types.ts';
import { etcdError } from './errors.ts';

const MAX_LEARNERS = 1;

/** A member list. It is never modified. */
export interface Membership {
  readonly members: ReadonlyMap<bigint, Member>;
  readonly removed: ReadonlySet<bigint>;
  readonly voters: readonly bigint[];
  readonly learners: readonly bigint[];
}

export function membershipOf(list: Iterable<Member>, removed: ReadonlySet<bigint>): Membership {
  const sorted = [...list].sort((a, b) => (a.id < b.id ? -1 : 1));
  return {
    members: new Map(sorted.map(member => [member.id, member])),
    removed,
    voters: sorted.filter(({ isLearner }) => !isLearner).map(({ id }) => id),
    learners: sorted.filter(({ isLearner }) => isLearner).map(({ id }) => id),
  };
}

/** membership.Member. The ID is spliced in, because JSON.stringify cannot encode it. */
export function memberJson({ id, name, peerUrls, clientUrls, isLearner }: Member): string {
  const rest = JSON.stringify({ peerURLs: peerUrls, name, clientURLs: clientUrls, isLearner });
  return `{"id":${id},${rest.slice(1)}`;
}

/** Adds a member, or replaces the one with its ID. */
export function withMember({ members, removed }: Membership, member: Member): Membership {
  return membershipOf(new Map(members).set(member.id, member).values(), removed);
}

/** EtcdServer.applyConfChange. Throws if ValidateConfigurationChange refuses the change. */
export function changeMembership(membership: Membership, change: ConfChange): Membership {
  const { type, nodeId: id } = change;
  const { members, removed, learners } = membership;
  const known = members.get(id);
  const others = [...members.values()].filter(member => member !== known);
  if (removed.has(id)) throw etcdError('memberNotFound');
  if (type === ConfChangeType.RemoveNode) {
    if (known === undefined) throw etcdError('memberNotFound');
    return membershipOf(others, new Set(removed).add(id));
  }
  const { isPromote, ...described } = decodeConfChangeContext(change.context);
  const isAddition = type !== ConfChangeType.UpdateNode && !isPromote;
  if (isAddition && known !== undefined) throw etcdError('memberExists');
  if (!isAddition && known === undefined) throw etcdError('memberNotFound');
  if (known !== undefined && isPromote) {
    if (!known.isLearner) throw etcdError('notLearner');
    return withMember(membership, { ...known, isLearner: false });
  }
  const { peerUrls, isLearner } = described;
  if (others.some(other => other.peerUrls.some(url => peerUrls.includes(url))))
    throw etcdError('peerUrlExists');
  if (known !== undefined) return withMember(membership, { ...known, peerUrls });
  if (isLearner && type === ConfChangeType.AddLearnerNode && learners.length >= MAX_LEARNERS)
    throw etcdError('tooManyLearners');
  return withMember(membership, { id, ...described });
}
