import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { pause } from '../../base/util/pause.ts';
import { requirePermit } from '../../clusters/overwrite/gate.ts';
import { fetchMembers } from '../../transport/discovery.ts';
import type { PeerHttp } from '../../transport/peer-http.ts';
import { peerHeaders, peerUrl } from '../../transport/peer-http.ts';
import type { LearnerMembership } from './learner-member.ts';

/**
 * Delay before the second check. A member that has just joined may not know all earlier members
 * yet.
 */
const RECHECK_MS = 5_000;

interface FormerLearnerOptions {
  readonly http: PeerHttp;
  /** The current learner. */
  readonly membership: Pick<LearnerMembership, 'clusterId' | 'memberId' | 'others'>;
  /** Member ID of the earlier learner through which the standby received its data. */
  readonly formerId: bigint;
  readonly signal: AbortSignal;
}

/**
 * Verifies that the source is the cluster that the former learner belonged to. A restored or
 * rebuilt cluster can have the same cluster ID, terms and indexes, and if it sends a snapshot there
 * are no entries to compare. It will not know the former learner's ID, though. A negative result
 * counts only if a second check confirms it.
 *
 * Throws SOURCE_HISTORY_DIVERGED if the ID is unknown, and SOURCE_UNREACHABLE if no member answers.
 */
export async function verifyFormerLearner(options: FormerLearnerOptions): Promise<void> {
  if (await isFormerLearnerKnown(options)) return;
  const continuity = { kind: 'unknown-learner', learnerId: options.formerId } as const;
  requirePermit({ kind: 'new-learner', history: { continuity } }, 'SOURCE_HISTORY_DIVERGED');
}

/** Like `verifyFormerLearner`, for a caller that asks the gate itself. */
export async function isFormerLearnerKnown(options: FormerLearnerOptions): Promise<boolean> {
  const { membership, formerId, signal } = options;
  if (formerId === membership.memberId || (await isKnown(options))) return true;
  await pause(RECHECK_MS, signal);
  return await isKnown(options);
}

/**
 * Returns true if any member knows the former learner, or if none of those that answer denies it.
 */
async function isKnown({ http, membership, formerId }: FormerLearnerOptions): Promise<boolean> {
  const { clusterId, memberId: laterMemberId } = membership;
  const requests = membership.others.map(async member =>
    knowsMember(http, await http.urlOf(member, clusterId), {
      clusterId,
      memberId: formerId,
      laterMemberId,
    }),
  );
  // One confirmation is enough. Other members may be down, and would take a long time to fail.
  const confirmations = requests.map(async answer => {
    if ((await answer) !== true) throw new Error('the member did not confirm the ID');
  });
  if (
    await Promise.any(confirmations).then(
      () => true,
      () => false,
    )
  )
    return true;
  const answers = await Promise.allSettled(requests);
  const replies = answers.flatMap(answer => (answer.status === 'fulfilled' ? [answer.value] : []));
  if (replies.length > 0) return !replies.includes(false);
  const reasons = answers.map(answer => ('reason' in answer ? errorText(answer.reason) : ''));
  const text = `could not check whether the primary knows the former learner: ${reasons.join('; ')}`;
  throw new SyncerError('SOURCE_UNREACHABLE', text);
}

/** The server version sent in peer headers. Any version that all releases accept will do. */
const VERSION = '3.4.0';

interface MemberQuery {
  readonly clusterId: bigint;
  readonly memberId: bigint;
  /**
   * A member that was added after `memberId`. A server that does not list it yet may be too far
   * behind to know `memberId`.
   */
  readonly laterMemberId: bigint;
}

/**
 * Returns whether the server at a peer URL has ever had `memberId` in its cluster, or undefined if
 * its answer is inconclusive. etcd remembers removed IDs forever, and derives a new member's ID
 * from the current time. A server that does not know the ID therefore has a different history,
 * whatever its cluster ID.
 */
export async function knowsMember(
  http: PeerHttp,
  url: string,
  { clusterId, memberId, laterMemberId }: MemberQuery,
): Promise<boolean | undefined> {
  const { members } = await fetchMembers(http, url);
  if (members.some(({ id }) => id === memberId)) return true;
  const path = peerUrl(url, `/raft/stream/message/${memberId.toString(16)}`);
  // Omitting X-Raft-To keeps the server from opening a stream, and omitting peer URLs keeps it from
  // dialing back.
  const headers = peerHeaders({ clusterId, memberId, peerUrls: [] }, VERSION);
  const { status, body } = await http.get(path, headers);
  const known = isSenderKnown(status, body.toString('utf8'));
  return known === false && !members.some(({ id }) => id === laterMemberId) ? undefined : known;
}

/**
 * Infers from the response to a stream request whether the member knows the sender (etcd
 * rafthttp/http.go, streamHandler).
 */
function isSenderKnown(status: number, body: string): boolean | undefined {
  if (status === 410 || (status === 412 && body.includes('to field mismatch'))) return true;
  return status === 404 && body.includes('sender not found') ? false : undefined;
}
