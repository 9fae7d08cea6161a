import { errorText } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { fetchMembers } from '../../transport/discovery.ts';
import { type PeerHttp, peerUrl } from '../../transport/peer-http.ts';

/** What a member currently reports about itself and the cluster. */
export interface MemberAnswer {
  /** The member's etcdserver version, verbatim. */
  readonly server: string;
  /** The cluster version according to this member. */
  readonly cluster: string;
  /** Its member list, by ID. The value is true for learners. */
  readonly members: ReadonlyMap<bigint, boolean>;
  /**
   * True if a downgrade is enabled. Always false for learners, which are not asked, and for 3.4,
   * which has no downgrades.
   */
  readonly downgrade: boolean;
}

/** The member did not answer, or its answer cannot be trusted. */
export interface NoAnswer {
  readonly failure: string;
}

export async function askMember(
  http: PeerHttp,
  clusterId: bigint,
  member: Member,
): Promise<MemberAnswer | NoAnswer> {
  try {
    return await queryUrl(http, clusterId, member, await http.urlOf(member, clusterId));
  } catch (error) {
    return { failure: errorText(error) };
  }
}

async function queryUrl(
  http: PeerHttp,
  clusterId: bigint,
  member: Member,
  url: string,
): Promise<MemberAnswer> {
  const view = await fetchMembers(http, url);
  // /version does not include a cluster ID, and the address may now belong to another cluster.
  if (view.clusterId !== clusterId) throw new Error(`${url} belongs to another cluster`);
  const { server, cluster } = parseVersionResponse(await fetchText(http, peerUrl(url, '/version')));
  const asksDowngrade = !member.isLearner && !server.startsWith('3.4.');
  return {
    server,
    cluster,
    members: new Map(view.members.map(({ id, isLearner }) => [id, isLearner])),
    downgrade: asksDowngrade && (await isDowngrading(http, url)),
  };
}

async function isDowngrading(http: PeerHttp, url: string): Promise<boolean> {
  const answer = (await fetchText(http, peerUrl(url, '/downgrade/enabled'))).trim();
  if (answer !== 'true' && answer !== 'false')
    throw new Error(`${url} returned an invalid downgrade status`);
  return answer === 'true';
}

async function fetchText(http: PeerHttp, url: string): Promise<string> {
  const { status, body } = await http.get(url);
  if (status !== 200) throw new Error(`${url} returned HTTP status ${status}`);
  return body.toString('utf8');
}

/** Parses a /version response. Throws if it is malformed. */
export function parseVersionResponse(body: string): {
  readonly server: string;
  readonly cluster: string;
} {
  const { etcdserver, etcdcluster } = JSON.parse(body) as Record<string, unknown>;
  if (typeof etcdserver !== 'string' || typeof etcdcluster !== 'string') {
    throw new Error('/version did not return the server and cluster versions');
  }
  return { server: etcdserver, cluster: etcdcluster };
}
