import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { pause } from '../../base/util/pause.ts';
import { dialedMembers } from '../../transport/dialed-members.ts';
import { fetchMembers } from '../../transport/discovery.ts';
import type { PeerHttp } from '../../transport/peer-http.ts';
import { peerHeaders, peerUrl } from '../../transport/peer-http.ts';
import type { Seat } from './learner-member.ts';

/** Pause before asking again: a member that has just joined may not have heard of all earlier members yet. */
const AGAIN_MS = 5_000;

interface FormerSeatOptions {
  readonly http: PeerHttp;
  /** --source-peers */
  readonly sourcePeers: readonly string[];
  /** The present seat. */
  readonly seat: Seat;
  /** Member ID of the earlier seat through which the standby received its data. */
  readonly former: bigint;
  readonly signal: AbortSignal;
}

/**
 * Makes sure that the source is the cluster in which we had a seat before. A cluster that was restored or set up anew has
 * never heard of that seat, yet may have the same cluster ID, terms and indexes; and if it sends a snapshot, there are no
 * entries to compare. A "no" is believed only the second time.
 *
 * Errors: SOURCE_HISTORY_DIVERGED; SOURCE_UNREACHABLE when no member answers; the signal's reason.
 */
export async function expectFormerSeat(options: FormerSeatOptions): Promise<void> {
  const { seat, former, signal } = options;
  if (former === seat.memberId || (await isKnown(options))) return;
  await pause(AGAIN_MS, signal);
  if (await isKnown(options)) return;
  const text = `no member of the source has ever heard of our former seat ${former.toString(16)}: it was restored from a backup, or set up again`;
  throw new SyncerError('SOURCE_HISTORY_DIVERGED', text);
}

/** True when a member knows the former seat, and also when no member denies knowing it. */
async function isKnown({ http, sourcePeers, seat, former }: FormerSeatOptions): Promise<boolean> {
  const { clusterId, memberId: after } = seat;
  const urls = dialedMembers(seat.others, sourcePeers).flatMap(({ peerUrls }) => peerUrls);
  const asked = urls.map(url => knowsMember(http, url, { clusterId, memberId: former, after }));
  // One member that knows the seat is enough: others may be down, which takes long to show.
  const known = asked.map(async answer => {
    if ((await answer) !== true) throw new Error('it does not say so');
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
  const text = `no member says whether it knows our former seat: ${reasons.join('; ')}`;
  throw new SyncerError('SOURCE_UNREACHABLE', text);
}

/** The version that we claim: any that members of all releases accept will do. */
const VERSION = '3.4.0';

interface AskedMember {
  readonly clusterId: bigint;
  readonly memberId: bigint;
  /** A member that was added later: a server that does not list it yet may not have heard of `memberId` either. */
  readonly after: bigint;
}

/**
 * True when the server at a peer URL has ever had `memberId` in its cluster; undefined = it does not say. etcd remembers
 * the IDs of removed members for good, and the ID of an added member is derived from the time: so a server that does not
 * know the ID has another history, whatever its cluster ID. Errors: PEER_UNREACHABLE, TLS_...
 */
async function knowsMember(
  http: PeerHttp,
  url: string,
  { clusterId, memberId, after }: AskedMember,
): Promise<boolean | undefined> {
  const { members } = await fetchMembers(http, url);
  if (members.some(({ id }) => id === memberId)) return true;
  const path = peerUrl(url, `/raft/stream/message/${memberId.toString(16)}`);
  // Without X-Raft-To no stream is opened, and without peer URLs none is dialed.
  const headers = peerHeaders({ clusterId, memberId, peerUrls: [] }, VERSION);
  const { status, body } = await http.get(path, headers);
  const known = saysOfSender(status, body.toString('utf8'));
  return known === false && !members.some(({ id }) => id === after) ? undefined : known;
}

/** Tells from the answer to a stream request if the member knows the sender (etcd rafthttp/http.go, streamHandler). Pure. */
function saysOfSender(status: number, body: string): boolean | undefined {
  if (status === 410 || (status === 412 && body.includes('to field mismatch'))) return true;
  return status === 404 && body.includes('sender not found') ? false : undefined;
}
