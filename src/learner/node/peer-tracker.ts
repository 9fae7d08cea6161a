import { changeMembers } from '../../apply/membership.ts';
import { Refusal } from '../../apply/refusal.ts';
import type { Semantics } from '../../apply/types.ts';
import type { Member, MembershipState } from '../../base/model/changes.ts';
import { NEW_MEMBERSHIP } from '../../base/model/membership.ts';
import {
  ConfChangeType,
  decodeConfChange,
  decodeConfChangeContext,
} from '../../etcd/wire/conf-change.ts';
import type { Entry } from '../../etcd/wire/types.ts';
import type { LearnerMembership } from '../membership/learner-member.ts';

/** What a committed conf change means for the learner. */
type ConfChangeEffect = 'none' | 'peers' | 'removed' | 'promoted';

/**
 * Tracks the members that the transport connects to, by applying conf changes as they commit. The
 * local copy of the source's data has a member list too, but that advances only as entries are
 * written to the destination, so it is too stale to dial while the destination is down.
 */
export class PeerTracker {
  readonly #self: Member;
  readonly #semantics: (entry: Entry) => Semantics;
  readonly #removedBefore: () => ReadonlySet<bigint>;
  readonly #isIgnored: (member: Member) => boolean;
  /** Includes the learner itself, because it occupies a peer URL and a learner slot. */
  #membership: MembershipState = NEW_MEMBERSHIP;

  /**
   * @param semantics how the source's members apply an entry, which depends on their etcd version
   * @param removedBefore returns the removed IDs in the local copy of the source's data, which
   *   include removals before the learner joined or within a snapshot
   * @param isIgnored selects members to leave out of `others`
   */
  constructor(
    { memberId, peerUrls, isVoter, others }: Omit<LearnerMembership, 'clusterId'>,
    semantics: (entry: Entry) => Semantics,
    removedBefore: () => ReadonlySet<bigint>,
    isIgnored: (member: Member) => boolean = () => false,
  ) {
    this.#isIgnored = isIgnored;
    this.#self = { id: memberId, name: '', peerUrls, clientUrls: [], isLearner: !isVoter };
    this.#semantics = semantics;
    this.#removedBefore = removedBefore;
    this.replace(others);
  }

  get others(): readonly Member[] {
    const all = [...this.#membership.members.values()];
    return all.filter(member => member.id !== this.#self.id && !this.#isIgnored(member));
  }

  get voters(): number {
    return this.others.filter(member => !member.isLearner).length;
  }

  /** Replaces the members, for example with those of a snapshot. */
  replace(members: readonly Member[]): void {
    const all = [...members.filter(({ id }) => id !== this.#self.id), this.#self];
    this.#membership = {
      ...this.#membership,
      members: new Map(all.map(member => [member.id, member])),
    };
  }

  /**
   * Merges a member list reported by a source member, and returns true if it has a new member or
   * peer URL. The list may be stale, so known URLs are kept until an entry replaces them.
   *
   * Conf changes alone can miss a member in two ways. One may be wrongly treated as rejected,
   * because the source allows more learners than configured here. Or the leader is at a URL that is
   * not known yet, and so cannot deliver the very entry that announces that URL.
   */
  merge(members: readonly Member[]): boolean {
    const { members: known } = this.#membership;
    const removed = new Set([...this.#membership.removed, ...this.#removedBefore()]);
    const missed = members.flatMap(member => {
      const urls = known.get(member.id)?.peerUrls ?? [];
      const isKnown = member.peerUrls.every(url => urls.includes(url));
      if (isKnown || member.id === this.#self.id || removed.has(member.id)) return [];
      if (this.#isIgnored(member)) return [];
      return [{ ...member, peerUrls: [...new Set([...member.peerUrls, ...urls])] }];
    });
    if (missed.length > 0) this.replace([...this.others, ...missed]);
    return missed.length > 0;
  }

  /**
   * Applies a committed conf change. A change that etcd would reject has no effect. That also
   * covers old entries that add a member which is already in the initial list.
   */
  apply(entry: Entry): ConfChangeEffect {
    const { type, nodeId, context } = decodeConfChange(entry.data);
    if (nodeId === this.#self.id) {
      if (type === ConfChangeType.RemoveNode) return 'removed';
      return decodeConfChangeContext(context).isPromote ? 'promoted' : 'none';
    }
    try {
      this.#membership = changeMembers(entry.data, this.#membership, this.#semantics(entry));
      return 'peers';
    } catch (error) {
      if (error instanceof Refusal) return 'none';
      throw error;
    }
  }
}
