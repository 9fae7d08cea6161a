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
import type { Seat } from './learner-member.ts';

/** The meaning of a committed membership entry for us. */
type MembershipNews = 'none' | 'peers' | 'removed' | 'promoted';

/**
 * The members that the transport talks to, followed from the committed membership entries. Separate
 * from the membership in the state, which waits for the destination.
 */
export class Membership {
  readonly #self: Member;
  readonly #semantics: (entry: Entry) => Semantics;
  readonly #removedBefore: () => ReadonlySet<bigint>;
  /** Includes our own seat, since it occupies a peer URL and the learner's place. */
  #state: MembershipState = NEW_MEMBERSHIP;

  /**
   * @param semantics how the members apply an entry
   * @param removedBefore IDs removed as of the entries applied here, also before we joined or within a snapshot
   */
  constructor(
    { memberId, peerUrls, isVoter, others }: Omit<Seat, 'clusterId'>,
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

  /** Takes the members as of a snapshot. */
  replace(members: readonly Member[]): void {
    const all = [...members.filter(({ id }) => id !== this.#self.id), this.#self];
    this.#state = { ...this.#state, members: new Map(all.map(member => [member.id, member])) };
  }

  /**
   * Takes the members as one of them lists them; true when a member is new or has moved. That happens when we took its
   * entry for refused (the source allows more learners than we were told), or when the entry can't reach us until we dial
   * the new URL. The list may be stale, so the URLs that we knew stay until an entry says which ones hold.
   */
  listed(members: readonly Member[]): boolean {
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
   * Takes a committed conf change; one that the members refuse changes nothing. Entries up to the time of discovery
   * repeat what is known and change nothing either.
   */
  apply(entry: Entry): MembershipNews {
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
