/*
 * Each leadership of the standby has a range of terms of its own: it is voted for in the first, and each of the others
 * begins with entries of our own.
 *
 *   term = leadership * 2^16 + number
 *
 * Messages carry the last term of the range from the election on, so the members' term never changes under one leader. A
 * member would discard a snapshot whose term was overtaken during the transfer.
 *
 * Two processes never add anything in one term, for no two are voted for in one. So a term and an index name one entry, and
 * all before it, whoever has sent it: raft's own check, at each append, is then a check of the whole history.
 */

/** Number of terms that a leadership has. */
export const TERMS = 2 ** 16;
/**
 * Range of the random step between leaderships. Two processes that campaign at once may have heard the same terms, and
 * speak for the same member: chance keeps them apart. Both would also have to reach the members, which only the process
 * that listens at that member's address does.
 */
const SPREAD = 2 ** 12;
/** No follower of ours takes terms from here on, and a promoted standby may be followed. */
const END = 2 ** 48;

export function leadershipOf(term: number): number {
  return Math.floor(term / TERMS);
}

/** The last term of the leadership that `term` belongs to. */
export function lastTermOf(term: number): number {
  return (leadershipOf(term) + 1) * TERMS - 1;
}

/**
 * The term to campaign in when the highest that was heard of is `heard`. Errors: RangeError when there is none left, after
 * two million leaderships.
 *
 * @param chance from 0 to 1
 */
export function nextLeadership(heard: number, chance: number): number {
  const term = (leadershipOf(heard) + 1 + Math.floor(chance * SPREAD)) * TERMS;
  if (term >= END) throw new RangeError(`no term is left behind ${heard}`);
  return term;
}
