import { SyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import type { Identity } from '../../storage/data-dir/identity.ts';
import type { ReplacedLearners } from '../../storage/data-dir/replaced-learners.ts';
import { formatId, type PeerHttp, peerUrl } from '../../transport/peer-http.ts';
import { requireReachableMember } from './join-source.ts';
import {
  type FindLearnerOptions,
  refuseOtherSource,
  untilMembersAreCurrent,
} from './learner-member.ts';
import { hasUrl, listMembers, removeMember } from './source-members.ts';

/** A former URL may be on a path that has failed. */
const PROBE_TIMEOUT_MS = 2_000;

/**
 * Removes the data directory's learner if it lacks one of the advertised URLs, so that it can be added
 * again with all of them. The log stays valid. `member update` is no alternative: up to 3.5.30 and
 * 3.6.11, it makes the members list a learner as a voter.
 *
 * Throws SEAT_SLOT_TAKEN if a process still answers as that learner, and SOURCE_CLUSTER_MISMATCH.
 */
export async function removeMovedLearner(
  options: Omit<FindLearnerOptions, 'sourcePeers'>,
  stored: Identity,
  replaced: ReplacedLearners,
): Promise<void> {
  const { source, http, advertiseUrls, join, logger, signal } = options;
  const hasAll = ({ peerUrls }: Pick<Member, 'peerUrls'>): boolean =>
    advertiseUrls.every(url => hasUrl(peerUrls, url));
  if (!join || source === undefined || hasAll(stored)) return;
  const listing = untilMembersAreCurrent(options).then(() => listMembers(source));
  const { clusterId, members } = await orAborted(listing, signal);
  // A grpc-proxy lists only itself, with cluster ID 0.
  if (clusterId === 0n) return;
  refuseOtherSource(stored, clusterId);
  const learner = members.find(({ id }) => id === stored.memberId);
  if (!learner?.isLearner || learner.clientUrls.length > 0 || hasAll(learner)) return;

  await refuseRunningLearner(http, learner, advertiseUrls, signal);
  await requireReachableMember(http, members);
  await options.beforeAdding?.(clusterId);
  if (await removeMember(source, learner.id)) await replaced.add(learner.id);
  logger.warn(
    { member_id: formatId(learner.id), before: learner.peerUrls, now: advertiseUrls },
    'removed the learner in order to add it with other peer URLs',
  );
}

/** The data directory may be a copy of one that is still in use on another host. */
async function refuseRunningLearner(
  http: PeerHttp,
  { id, peerUrls }: Member,
  ownUrls: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const timeout = { limitMs: PROBE_TIMEOUT_MS, signal };
  const answers = async (url: string): Promise<string | undefined> => {
    const probe = http.get(peerUrl(url, '/raft/probing'), {}, undefined, timeout);
    return (await probe.catch(() => undefined))?.status === 200 ? url : undefined;
  };
  const former = peerUrls.filter(url => !hasUrl(ownUrls, url));
  const running = (await Promise.all(former.map(answers))).find(url => url !== undefined);
  if (running === undefined) return;
  const text = `this data directory's learner ${formatId(id)} is still running at ${running}: stop that process, or give this one a data directory of its own`;
  throw new SyncerError('SEAT_SLOT_TAKEN', text);
}
