import { SyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { isEtcdError } from '../../etcd/client/grpc-errors.ts';
import { toId } from '../../etcd/client/int64.ts';
import type { ClusterView } from '../../transport/discovery.ts';

/**
 * etcd's errors for adding a member that it already has or had. An ID is derived from the URLs and the current second: a
 * quick retry gets the first error, a retry after a removal the last. The next second gives another ID.
 */
const REPEATED = ['member ID already exist', 'Peer URLs already exists', 'member not found'];

/** The member that has one of our peer URLs; undefined = nobody has. */
export function ownMember(
  members: readonly Member[],
  peerUrls: readonly string[],
): Member | undefined {
  return members.find(member => member.peerUrls.some(url => hasUrl(peerUrls, url)));
}

/** True when `url` is among `urls`, ignoring the case of the host, a trailing slash and a default port. */
export function hasUrl(urls: readonly string[], url: string): boolean {
  const wanted = canonical(url);
  return urls.some(one => canonical(one) === wanted);
}

function canonical(url: string): string {
  return URL.canParse(url) ? new URL(url).href : url;
}

/** The command that adds our seat by hand. It names the source, since a shell here may default to the standby. */
export function addCommand(
  name: string,
  peerUrls: readonly string[],
  endpoints: readonly string[] = [],
): string {
  const where = endpoints.length === 0 ? '' : ` --endpoints=${endpoints.join(',')}`;
  return `etcdctl member add ${name} --learner --peer-urls=${peerUrls.join(',')}${where}`;
}

/** The members by the client API. Errors: those of the client. */
export async function listMembers(source: EtcdClient): Promise<ClusterView> {
  const { header, members } = await source.memberList();
  return {
    clusterId: toId(header?.cluster_id),
    members: (members ?? []).map(member => ({
      id: toId(member.ID),
      name: member.name ?? '',
      peerUrls: member.peerURLs ?? [],
      clientUrls: member.clientURLs ?? [],
      isLearner: member.isLearner === true,
    })),
  };
}

/**
 * Adds our learner to the source and returns its ID. Errors: SEAT_SLOT_TAKEN with who has the place; SOURCE_UNREACHABLE when
 * an attempt before this has added it, and the members do not list it yet; those of the client.
 */
export async function addLearner(source: EtcdClient, peerUrls: readonly string[]): Promise<bigint> {
  try {
    const { member } = await source.memberAddLearner(peerUrls);
    return toId(member?.ID);
  } catch (error) {
    if (REPEATED.some(text => isEtcdError(error, text))) throw notListed(error);
    const isTaken = error instanceof SyncerError && error.code === 'SEAT_SLOT_TAKEN';
    throw isTaken ? await slotTaken(source, error) : error;
  }
}

async function slotTaken(source: EtcdClient, cause: SyncerError): Promise<SyncerError> {
  const { members } = await listMembers(source);
  const learner = members.find(({ isLearner }) => isLearner);
  if (learner === undefined) return cause;
  const id = learner.id.toString(16);
  const remove = `etcdctl member remove ${id} --endpoints=${source.endpoints.join(',')}`;
  const text = `the learner ${id} (${learner.peerUrls.join(',')}) has the place. If it is a seat of etcd-syncer that no process uses any more: \`${remove}\``;
  return new SyncerError(cause.code, text, cause.details, { cause });
}

/**
 * Removes a member. Returns false when it was gone: an attempt before this may have come so far. Errors: those of the
 * client.
 */
export async function removeMember(source: EtcdClient, id: bigint): Promise<boolean> {
  try {
    await source.memberRemove(id);
    return true;
  } catch (error) {
    // etcd gives this error for a member that was removed before, too.
    if (isEtcdError(error, 'member not found')) return false;
    throw error;
  }
}

/** The error for a seat that is not listed: the members may not have applied its addition yet. */
export function notListed(cause?: unknown): SyncerError {
  const text = 'the members do not list our seat yet';
  return new SyncerError('SOURCE_UNREACHABLE', text, {}, { cause });
}
