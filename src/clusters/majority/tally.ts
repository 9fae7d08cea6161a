import type { Member } from '../../base/model/changes.ts';

/* Counts what the source's voters have said about some data. Silence counts for neither side. Pure. */

export type Voter = Pick<Member, 'id' | 'name'>;

export type Vote = 'same' | 'differs';

export interface Tally {
  /** Without a majority, it is `split` if both votes were cast, and otherwise `short`. */
  readonly outcome: 'agreed' | 'refuted' | 'split' | 'short';
  readonly agreeing: readonly Voter[];
  readonly differing: readonly Voter[];
  readonly silent: readonly Voter[];
}

export function tally(voters: readonly Voter[], votes: ReadonlyMap<bigint, Vote>): Tally {
  const [agreeing = [], differing = [], silent = []] = ['same', 'differs', undefined].map(vote =>
    voters.filter(({ id }) => votes.get(id) === vote),
  );
  const sides = { agreeing, differing, silent };
  if (2 * agreeing.length > voters.length) return { outcome: 'agreed', ...sides };
  if (2 * differing.length > voters.length) return { outcome: 'refuted', ...sides };
  return { outcome: agreeing.length > 0 && differing.length > 0 ? 'split' : 'short', ...sides };
}

/** Names the members at fault, for a tally that has both votes. */
export function describeDivision({ outcome, agreeing, differing }: Tally): string {
  if (outcome === 'split')
    return `the data of the primary's ${namesOf(differing)} differs from that of ${namesOf(agreeing)}, and neither has a majority`;
  const minority = outcome === 'agreed' ? differing : agreeing;
  return `the data of the primary's ${namesOf(minority)} differs from the majority's`;
}

/** Like `describeDivision`, for a poll about the standby's data that no majority has refuted. */
export function describeDispute(tally: Tally): string {
  const side = tally.outcome === 'agreed' ? 'the majority' : namesOf(tally.agreeing);
  return `${describeDivision(tally)}, and the standby matches ${side}`;
}

export function describeSilence({ silent }: Pick<Tally, 'silent'>): string {
  const reason = silent.length > 0 ? `no answer from ${namesOf(silent)}` : 'they are unknown';
  return `a majority of the primary's members could not be asked (${reason})`;
}

export function namesOf(voters: readonly Voter[]): string {
  const names = voters.map(({ id, name }) => name || id.toString(16));
  return `${names.length === 1 ? 'member' : 'members'} ${names.join(', ')}`;
}
