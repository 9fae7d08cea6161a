import { errorText } from '../../base/errors/errors.ts';

/*
 * Finds the members of one cluster that have lost writes. A linearizable read returns at least the
 * revision of every read that has ended before it began. A member that reports less has applied the
 * same entries as the others, with fewer writes.
 *
 * The highest revision is right, even against a majority. Each of a mirror's batches depends on the one
 * before it, so a member that loses one rejects all later ones, and two members can do that as well as one.
 */

export type RevisionResult =
  { readonly result: 'same' } | { readonly result: 'differs' | 'unread'; readonly reason: string };

type Reading = { readonly revision: number } | { readonly failure: string };

/**
 * Returns a result for each member, in the same order. Never rejects.
 *
 * @param readRevision a linearizable read at that very member
 */
export async function compareRevisions<Member>(
  members: readonly Member[],
  readRevision: (member: Member) => Promise<number>,
): Promise<readonly RevisionResult[]> {
  const read = (member: Member): Promise<Reading> =>
    readRevision(member).then(
      revision => ({ revision }),
      (error: unknown) => ({ failure: errorText(error) }),
    );
  const first = await Promise.all(members.map(read));
  const isLevel =
    new Set(first.flatMap(each => ('revision' in each ? each.revision : []))).size < 2;
  const second = await Promise.all(
    members.map((member, i) => {
      const earlier = first[i];
      return earlier && (isLevel || 'failure' in earlier) ? earlier : read(member);
    }),
  );
  // If the whole cluster was restored between the rounds, no member has kept its revision.
  const reached = Math.max(
    ...first.map((each, i) => Math.min(revisionIn(each), revisionIn(second[i]))),
  );
  return second.map(reading => {
    if ('failure' in reading) return { result: 'unread', reason: reading.failure };
    if (reading.revision >= reached) return { result: 'same' };
    const reason = `it has applied every entry and is at revision ${reading.revision}, but another member has reached ${reached}`;
    return { result: 'differs', reason };
  });
}

function revisionIn(reading: Reading | undefined): number {
  return reading !== undefined && 'revision' in reading ? reading.revision : 0;
}
