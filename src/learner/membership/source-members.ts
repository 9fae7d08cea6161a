import { randomBytes } from 'node:crypto';
import { SyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { failsWith, isEtcdError } from '../../etcd/client/grpc-errors.ts';
import { toId } from '../../etcd/client/int64.ts';
import { toMember } from '../../etcd/client/listed-member.ts';
import type { ClusterView } from '../../transport/discovery.ts';

/**
 * etcd's errors for adding a member that it already has or had. The ID is derived from the URLs and
 * the current second, so a quick retry gets the first error, and a retry after a removal gets the
 * last. One second later the ID is different.
 */
const ALREADY_ADDED_ERRORS = [
  'member ID already exist',
  'Peer URLs already exists',
  'member not found',
];

/** Returns the member that has one of this instance's peer URLs, if any. */
export function ownMember(
  members: readonly Member[],
  peerUrls: readonly string[],
): Member | undefined {
  return members.find(member => member.peerUrls.some(url => hasUrl(peerUrls, url)));
}

/**
 * Returns true if `url` is in `urls`, ignoring the case of the host, a trailing slash and a default
 * port.
 */
export function hasUrl(urls: readonly string[], url: string): boolean {
  const wanted = canonical(url);
  return urls.some(candidate => canonical(candidate) === wanted);
}

/** Sorts `urls` as `order` lists them. Those that it lacks come last. */
export function inOrderOf(order: readonly string[], urls: readonly string[]): string[] {
  const rank = (url: string): number => [...order, url].findIndex(each => hasUrl([each], url));
  return urls.toSorted((a, b) => rank(a) - rank(b));
}

function canonical(url: string): string {
  return URL.canParse(url) ? new URL(url).href : url;
}

interface Addition {
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly endpoints: readonly string[];
  /** The source's members; undefined if they could not be read. */
  readonly members: readonly Member[] | undefined;
  readonly maxLearners: number;
}

/**
 * Says how to get a learner without --join. `details` has the command only if the source is known to
 * have a free slot. It includes --endpoints, because etcdctl on this host may default to the standby.
 */
export function adviseAdding(addition: Addition): { text: string; details: { command?: string } } {
  const { name, peerUrls, endpoints, members, maxLearners } = addition;
  const where = endpoints.length === 0 ? '' : ` --endpoints=${endpoints.join(',')}`;
  const command = `etcdctl member add ${name} --learner --peer-urls=${peerUrls.join(',')}${where}`;
  const obstacle = members
    ? describeOccupant(members, maxLearners)
    : `check that the primary has a free learner slot, and run: ${command}`;
  return { text: obstacle ?? `run: ${command}`, details: obstacle ? {} : { command } };
}

/** Returns undefined if the source has a free learner slot. */
export function describeOccupant(
  members: readonly Member[],
  maxLearners: number,
): string | undefined {
  const learners = members.filter(({ isLearner }) => isLearner);
  const [first] = learners;
  if (first === undefined || learners.length < maxLearners) return undefined;
  const occupies = `learner ${first.id.toString(16)} (${first.peerUrls.join(',')}) occupies the primary's learner slot`;
  return first.name === ''
    ? `${occupies}. If it was added for this instance, and no other configuration has its port, use its URL in --listen-peer-urls and any --initial-advertise-peer-urls`
    : `${occupies}. Promote or remove that etcd server first`;
}

/** Lists the members through the client API. A grpc-proxy lists only itself, so it is the last resort. */
export async function listMembers(
  source: EtcdClient,
  { linearizable = true } = {},
): Promise<ClusterView> {
  let { header, members } = await source.memberList({ linearizable });
  for (
    let asked = 1;
    toId(header?.cluster_id) === 0n && asked < source.endpoints.length;
    asked += 1
  ) {
    source.failOver(source.endpoint);
    ({ header, members } = await source.memberList({ linearizable }));
  }
  return {
    clusterId: toId(header?.cluster_id),
    members: (members ?? []).map(toMember),
  };
}

/**
 * Adds the learner to the source and returns its ID. Throws SEAT_SLOT_TAKEN if the source already
 * has as many learners as it allows (usually one), or SOURCE_UNREACHABLE if an earlier attempt
 * added it but the members do not list it yet.
 */
export async function addLearner(source: EtcdClient, peerUrls: readonly string[]): Promise<bigint> {
  try {
    const { member } = await source.memberAddLearner(peerUrls);
    return toId(member?.ID);
  } catch (error) {
    if (ALREADY_ADDED_ERRORS.some(text => isEtcdError(error, text))) throw notListed(error);
    const isTaken = error instanceof SyncerError && error.code === 'SEAT_SLOT_TAKEN';
    throw isTaken ? await slotTaken(source, error) : error;
  }
}

/** Returns SEAT_SLOT_TAKEN with the learner that the source has, or `cause` if it has none. */
export async function slotTaken(source: EtcdClient, cause: SyncerError): Promise<SyncerError> {
  const { members } = await listMembers(source);
  const learner = members.find(({ isLearner }) => isLearner);
  if (learner === undefined) return cause;
  const id = learner.id.toString(16);
  const remove = `etcdctl member remove ${id} --endpoints=${source.endpoints.join(',')}`;
  const text = `${describeOccupant(members, 1)}. If it is no longer in use, run: \`${remove}\``;
  return new SyncerError('SEAT_SLOT_TAKEN', text, cause.details, { cause });
}

/** Removes a member. Returns false if it was already gone, for example after an earlier attempt. */
export async function removeMember(source: EtcdClient, id: bigint): Promise<boolean> {
  // etcd also returns this error for a member that was already removed.
  return !(await failsWith('member not found', source.memberRemove(id)));
}

/**
 * Builds a retryable error for a learner that is not listed. The members may not have applied its
 * addition yet.
 */
export function notListed(cause?: unknown): SyncerError {
  const text = "the primary's members do not list the learner yet";
  return new SyncerError('SOURCE_UNREACHABLE', text, {}, { cause });
}

export function newMemberId(): bigint {
  return (randomBytes(8).readBigUInt64BE() >> 1n) | 1n;
}
