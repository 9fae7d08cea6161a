/*
 * How etcd-syncer chooses raft terms as the standby's leader. Each leadership, meaning the period
 * after one won election, owns a range of terms. The election uses the first term, and each batch
 * of injected entries (those that do not come from the source) starts the next one.
 *
 * The formula is `term = leadership * 2^16 + number`.
 *
 * After the election, messages carry the last term of the range, so the members' term never changes
 * under one leader. Otherwise a member would discard a snapshot whose term became stale during the
 * transfer.
 *
 * Two processes cannot win the same term, so they never append in the same term. A term and an
 * index therefore identify one entry and all its predecessors, whichever process sent it, and
 * raft's consistency check on each append covers the whole history.
 *
 * etcd-syncer uses only even leaderships. Where real members can be elected, it also campaigns in
 * the last term of its range, so their terms fall into the odd leadership after it.
 */

export const TERMS_PER_LEADERSHIP = 2 ** 16;
/**
 * The range of the random gap between leaderships. Two processes that campaign at the same time may
 * have seen the same terms and use the same member ID, so only randomness keeps their terms apart.
 * Both would also have to reach the members, which only the process listening at that member's
 * address can.
 */
const LEADERSHIP_JITTER = 2 ** 12;
/**
 * etcd-syncer's learner rejects terms from here on, and a promoted standby must remain usable as a
 * source.
 */
const TERM_LIMIT = 2 ** 48;
/** Far above the terms that real members reach by their elections. */
const COPY_NUMBER = 0xc000;

export function leadershipOf(term: number): number {
  return Math.floor(term / TERMS_PER_LEADERSHIP);
}

/** False for the terms that real members reach by themselves after a claim or a promotion. */
export function isSyncerTerm(term: number): boolean {
  return leadershipOf(term) % 2 === 0;
}

/** True if etcd-syncer has won an election in a cluster since it had `knownTerm`. 0 is unknown. */
export function wasLedSince(knownTerm: number, term: number): boolean {
  return knownTerm > 0 && term >= nextLeadership(knownTerm, 0);
}

/**
 * Returns the term in which a real member may copy its log to the others, after etcd-syncer has led
 * in `term` (../standby-only/take-lead.ts). Nothing is ever committed in such a term.
 */
export function copyTermAfter(term: number): number {
  return lastTermOf(term) + 1 + COPY_NUMBER;
}

export function isCopyTerm(term: number): boolean {
  return !isSyncerTerm(term) && term % TERMS_PER_LEADERSHIP === COPY_NUMBER;
}

/** False if a log that ends in this term was last written by the cluster itself. */
export function isStandbyLog(lastTerm: number): boolean {
  return isCopyTerm(lastTerm) || (isSyncerTerm(lastTerm) && leadershipOf(lastTerm) > 0);
}

/** Returns the last term of the leadership that `term` belongs to. */
export function lastTermOf(term: number): number {
  return (leadershipOf(term) + 1) * TERMS_PER_LEADERSHIP - 1;
}

/**
 * Returns the term to campaign in, given the highest term seen. Throws RangeError when the terms
 * are exhausted, after about one million leaderships.
 *
 * @param random a random number between 0 and 1
 */
export function nextLeadership(highestTerm: number, random: number): number {
  const pair = Math.floor(leadershipOf(highestTerm) / 2) + 1;
  const term = 2 * (pair + Math.floor(random * LEADERSHIP_JITTER)) * TERMS_PER_LEADERSHIP;
  if (term >= TERM_LIMIT) throw new RangeError(`no raft term is left after ${highestTerm}`);
  return term;
}

/** Like `wasLedSince`, but undefined unless the cluster is known to have continued from `knownTerm`. */
export function findWasLed(knownTerm = 0, term = 0): boolean | undefined {
  return knownTerm > 0 && term >= knownTerm ? wasLedSince(knownTerm, term) : undefined;
}
