import type { Member } from '../../base/model/changes.ts';
import { isVirtual } from '../../base/model/virtual-members.ts';
import { virtualName } from './standby-cluster.ts';

/*
 * A standby remembers the learner through which it got its data, in the name of the virtual member
 * with the lowest ID. The name ends in a 1 and the learner's ID in 20 digits (format 1), which all
 * releases take for a position. It arrives in a snapshot or through the log, so a member lists it
 * only once it has that learner's data. A promotion removes it with the virtual members, so it never
 * outlives a change of roles.
 */

const MARK = /-1(\d{20})$/;

/** Returns the virtual member that carries the mark, with the name that it has for this learner. */
export function markedMember(
  members: readonly Member[],
  source: bigint,
  learner: bigint,
): Member | undefined {
  const carrier = carrierIn(members);
  const name = `${virtualName(source, 1)}${learner.toString().padStart(20, '0')}`;
  return carrier && { ...carrier, name };
}

export function withLearnerMark(
  members: readonly Member[],
  source: bigint,
  learner: bigint,
): readonly Member[] {
  const marked = markedMember(members, source, learner);
  return members.map(member => (member.id === marked?.id ? marked : member));
}

/** Returns undefined if the standby is new, or has only been led by 0.5.0 or earlier. */
export function learnerIn(members: readonly Member[]): bigint | undefined {
  const digits = MARK.exec(carrierIn(members)?.name ?? '')?.[1];
  return digits === undefined ? undefined : BigInt(digits);
}

function carrierIn(members: readonly Member[]): Member | undefined {
  return members.filter(isVirtual).sort((a, b) => (a.id < b.id ? -1 : 1))[0];
}
