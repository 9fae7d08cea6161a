import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { pause } from '../../base/util/pause.ts';
import { dialedMembers } from '../../transport/dialed-members.ts';
import { fetchMembers } from '../../transport/discovery.ts';
import type { PeerHttp } from '../../transport/peer-http.ts';
import { peerHeaders, peerUrl } from '../../transport/peer-http.ts';
import type { Seat } from './learner-member.ts';

/**
 * Delay before the second check. A member that has just joined may not know all earlier members
 * yet.
 */
const AGAIN_MS = 5_000;

interface FormerSeatOptions {
  readonly http: PeerHttp;
  /** --source-peers */
  readonly sourcePeers: readonly string[];
  /** The current learner. */
  readonly seat: Seat;
  /** Member ID of the earlier learner through which the standby received its data. */
  readonly former: bigint;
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
export async function expectFormerSeat(options: FormerSeatOptions): Promise<void> {
  const { seat, former, signal } = options;
  if (former === seat.memberId || (await isKnown(options))) return;
  await pause(AGAIN_MS, signal);
  if (await isKnown(options)) return;
  const text = `no source member has a record of the former learner ${former.toString(16)}: the source was restored from a backup or rebuilt`;
  throw new SyncerError('SOURCE_HISTORY_DIVERGED', text);
}

/**
 * Returns true if any member knows the former learner, or if none of those that answer denies it.
 */
async function isKnown({ http, sourcePeers, seat, former }: FormerSeatOptions): Promise<boolean> {
  const { clusterId, memberId: after } = seat;
  const urls = dialedMembers(seat.others, sourcePeers).flatMap(({ peerUrls }) => peerUrls);
  const asked = urls.map(url => knowsMember(http, url, { clusterId, memberId: former, after }));
  // One confirmation is enough. Other members may be down, and would take a long time to fail.
  const known = asked.map(async answer => {
    if ((await answer) !== true) throw new Error('the member did not confirm the ID');
  });
  if (
    await Promise.any(known).then(
      () => true,
      () => false,
    )
  )
    return true;
  const answers = await Promise.allSettled(asked);
  const told = answers.flatMap(answer => (answer.status === 'fulfilled' ? [answer.value] : []));
  if (told.length > 0) return !told.includes(false);
  const reasons = answers.map(answer => ('reason' in answer ? errorText(answer.reason) : ''));
  const text = `could not check whether the source knows the former learner: ${reasons.join('; ')}`;
  throw new SyncerError('SOURCE_UNREACHABLE', text);
}

/** The server version sent in peer headers. Any version that all releases accept will do. */
const VERSION = '3.4.0';

interface AskedMember {
  readonly clusterId: bigint;
  readonly memberId: bigint;
  /**
   * A member that was added after `memberId`. A server that does not list it yet may be too far
   * behind to know `memberId`.
   */
  readonly after: bigint;
}

/**
 * Returns whether the server at a peer URL has ever had `memberId` in its cluster, or undefined if
 * its answer is inconclusive. etcd remembers removed IDs forever, and derives a new member's ID
 * from the current time. A server that does not know the ID therefore has a different history,
 * whatever its cluster ID.
 */
async function knowsMember(
  http: PeerHttp,
  url: string,
  { clusterId, memberId, after }: AskedMember,
): Promise<boolean | undefined> {
  const { members } = await fetchMembers(http, url);
  if (members.some(({ id }) => id === memberId)) return true;
  const path = peerUrl(url, `/raft/stream/message/${memberId.toString(16)}`);
  // Omitting X-Raft-To keeps the server from opening a stream, and omitting peer URLs keeps it from
  // dialing back.
  const headers = peerHeaders({ clusterId, memberId, peerUrls: [] }, VERSION);
  const { status, body } = await http.get(path, headers);
  const known = saysOfSender(status, body.toString('utf8'));
  return known === false && !members.some(({ id }) => id === after) ? undefined : known;
}

/**
 * Infers from the response to a stream request whether the member knows the sender (etcd
 * rafthttp/http.go, streamHandler).
 */
function saysOfSender(status: number, body: string): boolean | undefined {
  if (status === 410 || (status === 412 && body.includes('to field mismatch'))) return true;
  return status === 404 && body.includes('sender not found') ? false : undefined;
}
