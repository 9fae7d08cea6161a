import { orAborted } from '../base/util/or-aborted.ts';
import { withTimeout } from '../base/util/pause.ts';
import { compareRevisions } from './majority/lost-writes.ts';

/* Finds the members that a promotion must not offer to clients, because their data is wrong. */

/** Enough to connect and log in. Clients are waiting. */
const READ_TIMEOUT_MS = 2_000;

/** An element of `differing_members` in a promotion's status. */
export interface DifferingMember {
  /** In hex. */
  readonly id: string;
  readonly name: string;
  readonly client_urls: readonly string[];
}

/**
 * Returns the members that have lost writes. One that does not answer in time is not among them.
 *
 * @param readRevision a linearizable read at that very member
 */
export async function findBehind<Member>(
  members: readonly Member[],
  readRevision: (member: Member) => Promise<number>,
  signal: AbortSignal,
): Promise<readonly Member[]> {
  if (members.length < 2) return [];
  const results = await compareRevisions(members, member =>
    orAborted(readRevision(member), withTimeout(signal, READ_TIMEOUT_MS)),
  );
  return members.filter((_, i) => results[i]?.result === 'differs');
}

/** For the primary record. */
export function idsOf(differing: readonly DifferingMember[]): readonly bigint[] | undefined {
  return differing.length > 0 ? differing.map(({ id }) => BigInt(`0x${id}`)) : undefined;
}

export function withoutDiffering(
  urls: readonly string[],
  differing: readonly DifferingMember[],
): readonly string[] {
  return urls.filter(url => !differing.some(({ client_urls }) => client_urls.includes(url)));
}
