import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { Member } from '../../base/model/changes.ts';
import type { Entry, Message } from '../../etcd/wire/types.ts';
import { type ClusterView, fetchMembers } from '../../transport/discovery.ts';
import { formatId, type PeerHttp, peerUrl } from '../../transport/peer-http.ts';
import { postMessage, proposalTo } from '../../transport/post-message.ts';
import { hasRemoved, probeStream } from '../member-lists/removals.ts';
import { requestHash } from './hash-request.ts';

/**
 * Requests to the peer ports of one cluster's members. They need neither a login nor a membership
 * in that cluster. Failures are thrown as PEER_* or TLS_*.
 */
export class PeerPorts {
  readonly http: PeerHttp;
  readonly clusterId: bigint;
  readonly #logger: Logger;

  constructor(http: PeerHttp, clusterId: bigint, logger: Logger) {
    this.http = http;
    this.clusterId = clusterId;
    this.#logger = logger;
  }

  /** Returns the members that `member` lists. Throws PEER_CLUSTER_MISMATCH for another cluster. */
  async listAt(member: Member): Promise<ClusterView['members']> {
    const url = await this.http.urlOf(member);
    const { clusterId, members } = await fetchMembers(this.http, url);
    if (clusterId === this.clusterId) return members;
    const text = `${url} now belongs to cluster ${formatId(clusterId)}`;
    throw new SyncerError('PEER_CLUSTER_MISMATCH', text);
  }

  async hasRemoved(member: Member, id: bigint): Promise<boolean> {
    const { http, clusterId } = this;
    return await hasRemoved(http, await http.urlOf(member), { clusterId, memberId: id });
  }

  /** Rejects unless the server at the member's address is of this cluster, and lists `id`. */
  async requirePeer(member: Member, id: bigint): Promise<void> {
    const peer = { clusterId: this.clusterId, memberId: id };
    const { status, body } = await probeStream(this.http, await this.http.urlOf(member), peer);
    if (!body.includes('to field mismatch'))
      throw new SyncerError('PEER_UNREACHABLE', `${member.peerUrls} returned status ${status}`);
  }

  /** The member hashes all its keys to answer this. */
  async revisionAt(member: Member, signal: AbortSignal): Promise<number> {
    const { http, clusterId } = this;
    const url = await http.urlOf(member);
    const { status, body } = await requestHash(http, { url, clusterId, revision: 0, signal });
    const revision = /"revision":(\d{1,15})\b/.exec(body.toString())?.[1];
    if (status === 200 && revision !== undefined) return Number(revision);
    throw new SyncerError('PEER_UNREACHABLE', `${url} returned status ${status} and no revision`);
  }

  /**
   * Resolves once the member has applied everything that was committed before this call. etcd
   * serves this path with a linearizable read, so it also needs a leader.
   */
  async awaitApplied(member: Member): Promise<void> {
    const url = peerUrl(await this.http.urlOf(member), '/downgrade/enabled');
    const first = await this.http.get(url);
    // An election fails the reads that have been waiting for it.
    const { status } = first.body.includes('leader changed') ? await this.http.get(url) : first;
    if (status !== 200)
      throw new SyncerError('PEER_UNREACHABLE', `${url} returned status ${status}`);
  }

  /** Hands entries to a member, and resolves once it has a leader to forward them to. */
  async propose(member: Member, entries: readonly Entry[]): Promise<void> {
    await this.#post(member, proposalTo(member, entries));
  }

  /** Like `propose`, but never rejects. */
  async tryPropose(member: Member, entries: readonly Entry[]): Promise<void> {
    await this.tryPost(member, proposalTo(member, entries));
  }

  /** Posts a raft message. Never rejects: raft tolerates the loss of any message. */
  async tryPost(member: Member, message: Message): Promise<void> {
    await this.#post(member, message).catch((error: unknown) => {
      this.#logger.debug({ reason: errorText(error) }, 'could not post a raft message');
    });
  }

  async #post(member: Member, message: Message): Promise<void> {
    await postMessage(this.http, { clusterId: this.clusterId, peerUrls: [] }, member, message);
  }
}
