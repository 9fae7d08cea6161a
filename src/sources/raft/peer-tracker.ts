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
import type { LearnerMembership } from './learner-member.ts';

/** What a committed conf change means for the learner. */
type ConfChangeEffect = 'none' | 'peers' | 'removed' | 'promoted';

/**
 * Tracks the members that the transport connects to, by applying conf changes as they commit. This
 * is separate from the membership in the state, which only advances with the destination.
 */
export class PeerTracker {
  readonly #self: Member;
  readonly #semantics: (entry: Entry) => Semantics;
  readonly #removedBefore: () => ReadonlySet<bigint>;
  /** Includes the learner itself, because it occupies a peer URL and a learner slot. */
  #state: MembershipState = NEW_MEMBERSHIP;

  /**
   * @param semantics how the source's members apply an entry
   * @param removedBefore IDs that the local state knows as removed, including removals before the
   *   learner joined or within a snapshot
   */
  constructor(
    { memberId, peerUrls, isVoter, others }: Omit<LearnerMembership, 'clusterId'>,
    semantics: (entry: Entry) => Semantics,
    removedBefore: () => ReadonlySet<bigint>,
  ) {
    this.#self = { id: memberId, name: '', peerUrls, clientUrls: [], isLearner: !isVoter };
    this.#semantics = semantics;
    this.#removedBefore = removedBefore;
    this.replace(others);
  }

  get others(): readonly Member[] {
    return [...this.#state.members.values()].filter(({ id }) => id !== this.#self.id);
  }

  get voters(): number {
    return this.others.filter(member => !member.isLearner).length;
  }

  /** Replaces the members, for example with those of a snapshot. */
  replace(members: readonly Member[]): void {
    const all = [...members.filter(({ id }) => id !== this.#self.id), this.#self];
    this.#state = { ...this.#state, members: new Map(all.map(member => [member.id, member])) };
  }

  /**
   * Merges a member list reported by a source member, and returns true if it has a new member or
   * peer URL. That happens if a conf change was wrongly treated as rejected (the source allows more
   * learners than configured here), or if the entry cannot arrive until the new URL is dialed. The
   * list may be stale, so known URLs are kept until an entry replaces them.
   */
  merge(members: readonly Member[]): boolean {
    const { members: known } = this.#state;
    const removed = new Set([...this.#state.removed, ...this.#removedBefore()]);
    const missed = members.flatMap(member => {
      const urls = known.get(member.id)?.peerUrls ?? [];
      const isKnown = member.peerUrls.every(url => urls.includes(url));
      if (isKnown || member.id === this.#self.id || removed.has(member.id)) return [];
      return [{ ...member, peerUrls: [...new Set([...member.peerUrls, ...urls])] }];
    });
    if (missed.length > 0) this.replace([...this.others, ...missed]);
    return missed.length > 0;
  }

  /**
   * Applies a committed conf change. Changes that the source rejects have no effect, nor do changes
   * from before discovery, which only repeat what is already known.
   */
  apply(entry: Entry): ConfChangeEffect {
    const { type, nodeId, context } = decodeConfChange(entry.data);
    if (nodeId === this.#self.id) {
      if (type === ConfChangeType.RemoveNode) return 'removed';
      return decodeConfChangeContext(context).isPromote ? 'promoted' : 'none';
    }
    try {
      this.#state = changeMembers(entry.data, this.#state, this.#semantics(entry));
      return 'peers';
    } catch (error) {
      if (error instanceof Refusal) return 'none';
      throw error;
    }
  }
}
