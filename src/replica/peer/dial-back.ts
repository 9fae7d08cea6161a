import { createHash } from 'node:crypto';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { Condition } from '../../base/util/condition.ts';
import { pause } from '../../base/util/pause.ts';
import { message as raftMessage } from '../../etcd/wire/raft-message.ts';
import { MessageType } from '../../etcd/wire/types.ts';
import { newMemberId } from '../../learner/membership/source-members.ts';
import { MessageReceiver } from '../../transport/message-receiver.ts';
import { formatId, type PeerHttp } from '../../transport/peer-http.ts';
import { postMessage } from '../../transport/post-message.ts';
import type { Interceptor } from '../../transport/server.ts';

const DIAL_TIMEOUT_MS = 2_500;
const ATTEMPTS = 2;
/** A request to a URL that only the members can reach may hang instead of failing. */
const SELF_TIMEOUT_MS = 2_000;
const MAX_MESSAGE_BYTES = 1024;
const MAX_IN_FLIGHT_BYTES = 64 * 1024;
/** A member panics at a peer URL that it cannot parse, has no port, or has a path. */
export const SAFE_URL = /^https?:\/\/([\w.-]+|\[[\da-fA-F:.]+\]):\d{1,5}$/;

export interface DialBackOptions {
  readonly clusterId: bigint;
  /** For that cluster's peer ports. */
  readonly http: PeerHttp;
  /**
   * Set if the port is serving another cluster: a client with that cluster's certificates. A rejected
   * TLS handshake then counts as a connection.
   */
  readonly otherHttp?: PeerHttp | undefined;
  readonly signal: AbortSignal;
}

/**
 * Makes members connect to this process, without a membership change. A member rejects a pre-vote
 * for an old term from anyone, and posts the rejection to the URL in the request's headers (etcd
 * rafthttp, addRemoteFromRequest). Its raft state does not change.
 *
 * A member shuts down if its post is answered with 403. So each URL is first tried from this host,
 * and the members are asked one at a time, up to the first failure.
 */
export class DialBack implements Interceptor {
  readonly #options: DialBackOptions;
  readonly #receiver = new MessageReceiver(MAX_MESSAGE_BYTES, MAX_IN_FLIGHT_BYTES);
  /** The posts that have been asked for and have not arrived, as "from to". */
  readonly #awaited = new Set<string>();
  readonly #arrived = new Condition();

  constructor(options: DialBackOptions) {
    this.#options = options;
  }

  /**
   * Throws PEER_NOT_DIALED unless each member reaches each target at one of its URLs, and
   * CONFIG_INVALID for a URL that no member must dial.
   */
  async require(members: readonly Member[], targets: readonly Member[]): Promise<void> {
    const urls = targets.flatMap(({ peerUrls }) => peerUrls);
    const ownFailures = await Promise.all(urls.map(url => this.#tryFromHere(url)));
    for (const member of members) {
      const reached = await Promise.all(targets.map(target => this.#reaches(member, target)));
      const missed = targets.filter((_, i) => !reached[i]).flatMap(({ peerUrls }) => peerUrls);
      if (missed.length === 0) continue;
      const own = ownFailures[urls.findIndex(url => missed.includes(url))];
      const hint = own === undefined ? '' : ` (from this host: ${own})`;
      const text = `${member.name} could not connect to ${missed.join(', ')}${hint}`;
      throw new SyncerError('PEER_NOT_DIALED', text);
    }
  }

  onRequest(request: IncomingMessage, response: ServerResponse): boolean {
    const isOfCluster = request.headers['x-etcd-cluster-id'] === formatId(this.#options.clusterId);
    if (!isOfCluster || request.url !== '/raft') return false;
    this.#receiver.receive(request).then(
      ({ message }) => {
        // A connection that stayed open would pass the next test despite a new firewall rule.
        response.writeHead(204, { Connection: 'close' }).end();
        this.#awaited.delete(`${message.from} ${message.to}`);
        this.#arrived.notify();
      },
      () => request.socket.destroy(),
    );
    return true;
  }

  onRejectedHandshake(): boolean {
    if (this.#options.otherHttp === undefined) return false;
    this.#awaited.clear();
    this.#arrived.notify();
    return true;
  }

  /** Posts what a member would. Returns why that did not arrive, which may be due to NAT. */
  async #tryFromHere(url: string): Promise<string | undefined> {
    const { clusterId, http, otherHttp = http, signal } = this.#options;
    if (!SAFE_URL.test(url))
      throw new SyncerError('CONFIG_INVALID', `${url} must have the form http(s)://host:port`);
    const [from, to] = [newMemberId(), idOf(url)];
    const message = raftMessage({ type: MessageType.PreVoteResp, from, to, reject: true });
    this.#awaited.add(`${from} ${to}`);
    const posted = postMessage(
      otherHttp,
      { clusterId, peerUrls: [] },
      { id: to, peerUrls: [url] },
      message,
    );
    const failure = await Promise.race([
      posted.then(() => undefined, toSyncerError),
      pause(SELF_TIMEOUT_MS, signal).then(() => new SyncerError('PEER_UNREACHABLE', 'timed out')),
    ]);
    if (!this.#awaited.has(`${from} ${to}`)) return undefined;
    if (failure !== undefined && failure.details.status === undefined) return failure.message;
    throw new SyncerError('CONFIG_INVALID', `${url} leads to another server`);
  }

  async #reaches(member: Member, { peerUrls }: Member): Promise<boolean> {
    const { clusterId, http, signal } = this.#options;
    for (let attempt = 0; attempt < ATTEMPTS; attempt += 1) {
      for (const url of peerUrls) {
        const from = idOf(url);
        const key = `${member.id} ${from}`;
        const preVote = raftMessage({ type: MessageType.PreVote, from, to: member.id, term: 1 });
        this.#awaited.add(key);
        await postMessage(http, { clusterId, peerUrls: [url] }, member, preVote);
        const hasArrived = (): boolean => !this.#awaited.has(key);
        if (await this.#arrived.until(hasArrived, { timeoutMs: DIAL_TIMEOUT_MS, signal }))
          return true;
      }
    }
    return false;
  }
}

/** A member keeps each sender, with its first URL, until it restarts. So each URL has a fixed ID. */
function idOf(url: string): bigint {
  return (createHash('sha256').update(url).digest().readBigUInt64BE() >> 1n) | 1n;
}
