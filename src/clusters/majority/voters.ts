import { isAccessDenied } from '../../base/errors/error-codes.ts';
import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import type { Member } from '../../base/model/changes.ts';
import type { Side } from '../../base/model/side.ts';
import { firstAnswering } from '../../base/net/paths.ts';
import { backoffMs } from '../../base/util/backoff.ts';
import { Condition } from '../../base/util/condition.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { ANONYMOUS } from '../../etcd/client/auth-token.ts';
import { clusterMismatch } from '../../etcd/client/cluster-identity.ts';
import type { EndpointSelector } from '../../etcd/client/endpoint-selection.ts';
import { urlOf } from '../../etcd/client/endpoint-url.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { sideCode } from '../../etcd/client/grpc-errors.ts';
import { type ResponseHeader, readHeader } from '../../etcd/client/header.ts';
import { toId } from '../../etcd/client/int64.ts';
import { toMember } from '../../etcd/client/listed-member.ts';
import { identify } from '../ask-endpoint.ts';
import { clientUrlsOf } from '../client-urls.ts';
import { type Tally, tally, type Vote, type Voter } from './tally.ts';

const DEADLINE_MS = 3_000;
/** Behind a load balancer, each new connection may lead to another member. */
const CONNECTIONS_PER_URL = 8;
/** A member that has just restarted is the likeliest to be wrong, but others are unreachable by design. */
const SEARCH_BACKOFF = { firstMs: 2_000, maxMs: 60_000 };

export interface VotersOptions {
  /** A client of the configured endpoints. The members' clients share its certificates and its login. */
  readonly client: EtcdClient;
  readonly clusterId: bigint;
  /** Defaults to the source. */
  readonly side?: Side;
  /** For the requests of the members' clients, if they read more than a few keys. */
  readonly deadlineMs?: number;
  /** Defaults to asking `client`. */
  readonly members?: () => readonly Member[];
  /** A key that the login may read. It need not exist. */
  readonly readableKey: ByteString;
  readonly logger: Logger;
}

/** @param header of a linearizable read just before, so the member has applied every earlier entry */
export type Question<T> = (client: EtcdClient, header: ResponseHeader) => Promise<T>;

/**
 * Keeps a connection to each voting member of a cluster that can be reached, at its advertised client
 * URLs or at the configured endpoints. A connection belongs to the member ID that answers on it, wherever it
 * was meant to lead. A member that cannot be reached is not an error, and simply has no vote.
 */
export class Voters implements Disposable {
  readonly #options: VotersOptions;
  readonly #clients = new Map<bigint, EtcdClient>();
  /** Connections whose member is not known yet. */
  readonly #probes = new Set<EtcdClient>();
  readonly #searching = new Set<bigint>();
  readonly #searchAdvanced = new Condition();
  #listed: readonly Member[] = [];
  #searchedMs = Number.NEGATIVE_INFINITY;
  /** Routine searches since a connection was last lost. */
  #searches = 0;
  #turn = 0;
  #isClosed = false;

  constructor(options: VotersOptions) {
    this.#options = options;
  }

  get all(): readonly Voter[] {
    return this.#members.filter(({ isLearner }) => !isLearner);
  }

  get readableKey(): ByteString {
    return this.#options.readableKey;
  }

  /** True if the only voter is the majority, so that nobody else need be asked. */
  get isSingle(): boolean {
    return this.all.length === 1;
  }

  /** Starts connecting to the voters that have no connection, and does not wait for them. Never rejects. */
  async connect(): Promise<void> {
    this.#searchedMs = performance.now();
    if (this.#options.members === undefined) await this.#list();
    for (const id of this.#clients.keys()) if (!this.#isVoter(id)) this.#drop(id);
    if (this.isSingle) return;
    for (const { id } of this.all)
      if (!this.#clients.has(id) && !this.#searching.has(id)) void this.#search(id);
  }

  /** Like `connect`, but ever more rarely while no connection is lost. */
  async connectIfDue(): Promise<void> {
    if (performance.now() - this.#searchedMs < backoffMs(this.#searches, SEARCH_BACKOFF)) return;
    this.#searches += 1;
    await this.connect();
  }

  clientOf(id: bigint): EtcdClient | undefined {
    return this.#clients.get(id);
  }

  /** Asks the member whose turn it is, or else whichever answers at --source-endpoints. */
  async askInTurn<T>(question: (client: EtcdClient) => Promise<T>): Promise<T> {
    await this.connectIfDue();
    const [id, client] = [...this.#clients][this.#turn % this.#clients.size] ?? [];
    if (id === undefined || client === undefined) return await question(this.#options.client);
    try {
      return await question(client);
    } catch (error) {
      if (isAccessDenied(toSyncerError(error).code)) throw error;
      this.#drop(id);
      return await question(this.#options.client);
    }
  }

  nextTurn(): void {
    this.#turn += 1;
  }

  /** Throws unless this very member has answered. Call `connect` first. */
  async ask<T>(id: bigint, question: Question<T>): Promise<T> {
    await this.#searchAdvanced.until(() => this.#clients.has(id) || !this.#searching.has(id));
    const client = this.#clients.get(id);
    if (client === undefined) throw this.#unreachable(id);
    const answer = await question(client, await this.#headerFrom(id, client));
    // A connection that was opened again meanwhile may lead to another member.
    await this.#headerFrom(id, client);
    return answer;
  }

  /**
   * Asks all voters at once. Call `connect` first.
   *
   * @param question returns undefined if the member's answer proves nothing
   * @param deadline if given, the poll ends then, or as soon as it has a majority
   */
  async poll(
    question: Question<Vote | undefined>,
    deadline?: AbortSignal,
    cast: ReadonlyMap<bigint, Vote> = new Map(),
  ): Promise<Tally> {
    let voters = this.all;
    const votes = new Map(cast);
    const decided = new AbortController();
    const ask = async ({ id }: Voter): Promise<void> => {
      const vote = await this.ask(id, question).catch(error => this.#noAnswer(id, error));
      if (vote !== undefined) votes.set(id, vote);
      const { outcome } = tally(voters, votes);
      if (outcome === 'agreed' || outcome === 'refuted') decided.abort();
    };
    const asking = Promise.all(voters.filter(({ id }) => !cast.has(id)).map(ask)).then(async () => {
      if (tally(voters, votes).outcome !== 'short') return;
      const learners = await this.#learnersListedBy([...votes.keys()]);
      voters = voters.filter(({ id }) => votes.has(id) || !learners.includes(id));
    });
    const end = deadline && AbortSignal.any([deadline, decided.signal]);
    // `asking` never rejects, so a rejection is the early end.
    await (end ? orAborted(asking, end).catch(() => undefined) : asking);
    return tally(voters, votes);
  }

  [Symbol.dispose](): void {
    this.#isClosed = true;
    for (const client of [...this.#clients.values(), ...this.#probes]) client.close();
    this.#clients.clear();
  }

  get #side(): Side {
    return this.#options.side ?? 'source';
  }

  get #members(): readonly Member[] {
    return this.#options.members?.() ?? this.#listed;
  }

  #isVoter(id: bigint): boolean {
    return this.all.some(voter => voter.id === id);
  }

  /**
   * Returns the members that all of `ids` list as learners. A list of voters that was computed from the
   * log may be the very thing that is wrong, and a poll would then wait for a learner's vote for good.
   */
  async #learnersListedBy(ids: readonly bigint[]): Promise<readonly bigint[]> {
    const learnersAt: Question<readonly bigint[]> = async client => {
      const { members } = await client.memberList({ linearizable: false });
      return members.filter(({ isLearner }) => isLearner).map(({ ID }) => toId(ID));
    };
    const [first = [], ...others] = await Promise.all(
      ids.map(id => this.ask(id, learnersAt).catch(error => this.#noAnswer(id, error))),
    );
    return first.filter(id => others.every(learners => learners?.includes(id)));
  }

  /** Keeps the last list after a failure. */
  async #list(): Promise<void> {
    const { client, logger } = this.#options;
    try {
      const listing = client.memberList({ linearizable: false });
      const { members } = await orAborted(listing, AbortSignal.timeout(DEADLINE_MS));
      // A grpc-proxy lists only itself, without an ID.
      if (members.some(({ ID }) => toId(ID) === 0n)) return;
      this.#listed = members.map(toMember);
    } catch (error) {
      logger.debug({ reason: errorText(error) }, "could not list the primary's members");
    }
  }

  async #search(id: bigint): Promise<void> {
    const endpoints = this.#options.client.endpoints.map(urlOf);
    const ownUrlsOf = (member: bigint): readonly string[] =>
      clientUrlsOf(member, this.#members, endpoints).own;
    const { own, fallbacks } = clientUrlsOf(id, this.#members, endpoints);
    const ofOthers = this.all.flatMap(voter => (voter.id === id ? [] : ownUrlsOf(voter.id)));
    // A login that TLS protects at the endpoints must not travel in clear text.
    const scheme = endpoints.some(url => url.startsWith('https:')) ? /^https:/ : /^https?:/;
    const urls = [...new Set([...own, ...fallbacks])].filter(
      url => !ofOthers.includes(url) && (endpoints.includes(url) || scheme.test(url)),
    );
    this.#searching.add(id);
    try {
      await firstAnswering(urls, async url => {
        for (let left = own.includes(url) ? 1 : CONNECTIONS_PER_URL; left > 0; left -= 1)
          if (!this.#clients.has(id)) await this.#probe(url, endpoints.includes(url));
        if (!this.#clients.has(id)) throw this.#unreachable(id);
      });
    } catch (failures) {
      this.#noAnswer(id, (failures as AggregateError).errors[0] ?? this.#unreachable(id));
    }
    this.#searching.delete(id);
    this.#searchAdvanced.notify();
  }

  /** Opens a connection, and keeps it if its member has none yet. */
  async #probe(url: string, isConfigured: boolean): Promise<void> {
    if (this.#isClosed)
      throw new SyncerError(sideCode('DEST_UNREACHABLE', this.#side), 'the client is closed');
    const selector = this.#selectorFor(url, isConfigured);
    const { deadlineMs = DEADLINE_MS } = this.#options;
    const client = this.#options.client.onNewConnection(url, { deadlineMs, selector });
    this.#probes.add(client);
    try {
      const { memberId } = await readHeader(client, this.#options.readableKey);
      if (this.#isClosed || this.#clients.has(memberId) || !this.#isVoter(memberId)) return;
      this.#probes.delete(client);
      this.#clients.set(memberId, client);
      this.#searchAdvanced.notify();
    } finally {
      if (this.#probes.delete(client)) client.close();
    }
  }

  /** From this host, an advertised URL may lead to another cluster, which must not receive the login. */
  #selectorFor(url: string, isConfigured: boolean): EndpointSelector {
    const { client, clusterId } = this.#options;
    const check = (endpoint: string, answeredBy: bigint): SyncerError | undefined =>
      answeredBy === clusterId || (answeredBy === 0n && isConfigured)
        ? undefined
        : clusterMismatch(endpoint, answeredBy, clusterId, this.#side);
    return {
      isNeeded: true,
      check,
      select: async (_, { signal }) => {
        const options = { ...ANONYMOUS, deadlineMs: DEADLINE_MS, selector: undefined };
        using anonymous = client.onNewConnection(url, options);
        const { header } = await orAborted(identify(anonymous, this.#side), signal);
        const refusal = check(url, toId(header?.cluster_id));
        if (refusal !== undefined) throw refusal;
        return url;
      },
    };
  }

  async #headerFrom(id: bigint, client: EtcdClient): Promise<ResponseHeader> {
    try {
      const header = await readHeader(client, this.#options.readableKey);
      if (header.memberId !== id) throw this.#unreachable(id);
      return header;
    } catch (error) {
      if (this.#clients.get(id) === client) this.#drop(id);
      throw error;
    }
  }

  #drop(id: bigint): void {
    this.#clients.get(id)?.close();
    this.#clients.delete(id);
    this.#searches = 0;
  }

  #noAnswer(id: bigint, error: unknown): undefined {
    const fields = { member: id.toString(16), reason: errorText(error) };
    this.#options.logger.debug(fields, `could not ask a member of the ${this.#side}`);
  }

  #unreachable(id: bigint): SyncerError {
    const code = sideCode('DEST_UNREACHABLE', this.#side);
    return new SyncerError(code, `no client URL leads to member ${id.toString(16)}`);
  }
}
