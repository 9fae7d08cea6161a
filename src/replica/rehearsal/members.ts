import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { Member } from '../../base/model/changes.ts';
import { mostSettled } from '../../base/util/most-settled.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { pause } from '../../base/util/pause.ts';
import type { Context } from '../../config/context.ts';
import { EntryType } from '../../etcd/wire/types.ts';
import { requestId } from '../../learner/membership/request-id.ts';
import { formatId } from '../../transport/peer-http.ts';
import { Adopter } from '../virtual-members/adopter.ts';
import { hasPublished } from '../member-lists/attributes.ts';
import { quorumOf } from '../core/adoption.ts';
import { encodeRemoval } from '../core/leadership-transfer.ts';
import { listStandby } from '../observe/locate-standby.ts';
import type { PeerPorts } from '../peer/peer-ports.ts';
import { isListed } from '../records/known-clusters.ts';
import type { PendingUndo } from '../records/undo-record.ts';
import { namesOf } from '../standby-only/members.ts';

/*
 * The standby's members, which a test may have changed. A voter that has started stays, because it may
 * have replaced another. Learners, and voters that have never started, are *extras*: the undo of a
 * rehearsal removes them. All of this uses only the peer ports, so it needs no login.
 */

const POLL_MS = 100;
/** How long a failover waits for the other members once a majority has responded. */
const STRAGGLER_MS = 1_000;

/** For a standby at whose URLs another cluster responds. */
export function adviseOnReplacedStandby(standby: bigint): string {
  return `To keep the data that etcd-syncer has, erase the members, start them with their original --initial-cluster and --initial-cluster-token, and add --cluster-id=${formatId(standby)}. Only if the primary still has all its data, discard that copy instead: stop etcd-syncer, run \`etcd-syncer reset --force\` at every instance, and start it again`;
}

/**
 * None are known in a new data directory or after --dest-endpoints has changed, until the same cluster
 * is found there. Another cluster may only mean that the option is wrong, so the code is
 * PEER_CLUSTER_MISMATCH only if that cluster has the URLs of most of the `adopted` members.
 */
export async function requirePeerUrls(
  context: Context,
  standby: bigint,
  adopted: readonly Member[] = [],
): Promise<readonly string[]> {
  const { config, logger } = context;
  if (config.standbyPeers.length > 0) return config.standbyPeers;
  const found = await listStandby(context).catch(
    error => void logger.debug({ reason: errorText(error) }, 'could not list the members'),
  );
  if (found === undefined || found.clusterId === standby) {
    const text = `cluster ${formatId(standby)} was not found at --dest-endpoints: start its members, or correct that option and restart etcd-syncer`;
    throw new SyncerError('STANDBY_UNREACHABLE', text);
  }
  const problem = `--dest-endpoints leads to cluster ${formatId(found.clusterId)} instead of ${formatId(standby)}`;
  const replaced = adopted.filter(({ peerUrls }) =>
    peerUrls.some(url => isListed(found.members, url)),
  );
  if (replaced.length >= quorumOf(adopted.length))
    throw new SyncerError('PEER_CLUSTER_MISMATCH', problem);
  const text = `${problem}. If that option is wrong, correct it and restart etcd-syncer. Otherwise the standby has been replaced. ${adviseOnReplacedStandby(standby)}`;
  throw new SyncerError('STANDBY_UNREACHABLE', text);
}

export async function findExtras(ports: PeerPorts, listed: readonly Member[]): Promise<Member[]> {
  const unpublished = listed.filter(member => !(member.isLearner || hasPublished(member)));
  return [
    ...listed.filter(({ isLearner }) => isLearner),
    ...(await findSilent(ports, unpublished)),
  ];
}

export function describeExtra(member: Member): string {
  const kind = member.isLearner ? 'learner' : 'unstarted member';
  return `the ${kind} ${formatId(member.id)} (${namesOf([member])})`;
}

/** Returns the members that respond. Throws STANDBY_UNREACHABLE if they are too few. */
export async function requireMembers(
  ports: PeerPorts,
  real: readonly Member[],
  needsAll: boolean,
): Promise<readonly Member[]> {
  const silent = await (needsAll ? findSilent : findStragglers)(ports, real);
  const responding = real.filter(member => !silent.includes(member));
  if (responding.length < quorumOf(real.length))
    throw new SyncerError('STANDBY_UNREACHABLE', `it has no quorum: start ${namesOf(silent)}`);
  if (needsAll && silent.length > 0)
    throw new SyncerError('STANDBY_UNREACHABLE', `start or remove ${namesOf(silent)}`);
  return responding;
}

/** Waits for an election that is in progress. Throws STANDBY_UNREACHABLE. */
export async function requireLeader(ports: PeerPorts, members: readonly Member[]): Promise<void> {
  await Promise.any(members.map(member => ports.awaitApplied(member))).catch((cause: unknown) => {
    const text = `it has no leader: check that ${namesOf(members)} can reach the other members`;
    throw new SyncerError('STANDBY_UNREACHABLE', text, {}, { cause });
  });
}

/** Resolves once none of the responding members lists an extra of the plan. Safe to repeat. */
export async function removeExtras(
  ports: PeerPorts,
  responding: readonly Member[],
  { real, extras = [], termLimit }: PendingUndo,
  logger: Logger,
  signal: AbortSignal,
): Promise<void> {
  const listedAt = async (member: Member): Promise<readonly Member[]> =>
    (await ports.listAt(member)).filter(({ id }) => extras.some(extra => extra.id === id));
  const removeAt = async (member: Member): Promise<void> => {
    for (; ; await pause(POLL_MS, signal)) {
      const [extra] = await listedAt(member);
      if (extra === undefined) return;
      const data = encodeRemoval(extra.id, requestId(extra.id));
      await ports.tryPropose(member, [{ type: EntryType.ConfChange, term: 0, index: 0, data }]);
    }
  };
  const remaining = (await Promise.all(responding.map(listedAt))).flat();
  if (remaining.length === 0) return;
  logger.warn({ members: namesOf(extras) }, 'removing members that the rehearsal has added');
  const voters = extras.filter(({ isLearner }) => !isLearner);
  if (voters.length > 0) {
    if ((await findSilent(ports, voters)).length < voters.length)
      throw new SyncerError('ADOPTION_REFUSED', 'a new member has started: repeat the command');
    // The quorum may need them. They have no log, so they can be played like virtual members.
    const cluster = { clusterId: ports.clusterId, real, virtual: voters };
    const adopter = new Adopter({ cluster, termLimit, http: ports.http, logger });
    await adopter.release(signal).finally(() => adopter.stop());
  }
  await orAborted(Promise.all(responding.map(removeAt)), signal);
}

async function findSilent(ports: PeerPorts, members: readonly Member[]): Promise<Member[]> {
  const lists = await Promise.allSettled(members.map(member => ports.listAt(member)));
  return members.filter((_, i) => lists[i]?.status === 'rejected');
}

/** Like `findSilent`, but does not wait for a frozen minority's requests to time out. */
async function findStragglers(ports: PeerPorts, members: readonly Member[]): Promise<Member[]> {
  const silent = new Set(members);
  const requests = members.map(member => ports.listAt(member).then(() => silent.delete(member)));
  await mostSettled(requests, STRAGGLER_MS);
  return [...silent];
}
