import type { EtcdCluster } from '../kit/cluster.ts';
import { FaultLink } from '../kit/fault-link.ts';
import { type Exchange, header, readExchanges } from '../kit/http-record.ts';
import { freePort } from '../kit/ports.ts';
import { readFrames, readMessage, readMsgappFrames, type SeenMessage } from '../kit/raftpb.ts';
import { until } from '../kit/until.ts';

/** The traffic that a learner sent, as recorded outside its process. */
export interface Sent {
  /** Requests to the learner's peer port, with its responses. */
  readonly answers: readonly Exchange[];
  /** The learner's requests to members, with their responses. */
  readonly requests: readonly Exchange[];
  /** Raft messages on served message streams and in POSTs, without link heartbeats. */
  readonly messages: readonly SeenMessage[];
  /** Everything on served msgapp streams. */
  readonly msgapp: Buffer;
  /** Terms that members sent on the streams that the learner dialed. */
  readonly termsGiven: ReadonlySet<number>;
}

/** Recording proxies in front of the peer ports of a learner and of every member. */
export class Wiretap {
  readonly #learnerProxy: FaultLink;
  readonly #memberProxies: readonly FaultLink[];
  /** The URL that the learner must listen on. The source knows it by `url`. */
  readonly listenUrl: string;

  private constructor(
    listenUrl: string,
    learnerProxy: FaultLink,
    memberProxies: readonly FaultLink[],
  ) {
    this.listenUrl = listenUrl;
    this.#learnerProxy = learnerProxy;
    this.#memberProxies = memberProxies;
  }

  /**
   * Starts the proxies and changes the members' peer URLs to point to them.
   * @param listenUrl where the learner will listen; defaults to a free port
   */
  static async on(cluster: EtcdCluster, listenUrl?: string): Promise<Wiretap> {
    const memberProxies: FaultLink[] = [];
    for (const line of (await cluster.etcdctl(['member', 'list'])).trim().split('\n')) {
      const [id = '', , , url = ''] = line.split(', ');
      const memberProxy = await FaultLink.start(url, { records: true });
      memberProxies.push(memberProxy);
      await cluster.etcdctl(['member', 'update', id, `--peer-urls=${memberProxy.url}`]);
    }
    const target = listenUrl ?? `http://127.0.0.1:${await freePort()}`;
    return new Wiretap(target, await FaultLink.start(target, { records: true }), memberProxies);
  }

  /** The members' advertised peer URLs, which point to their proxies. */
  get memberUrls(): readonly string[] {
    return this.#memberProxies.map(({ url }) => url);
  }

  /** The learner's advertised peer URL. */
  get url(): string {
    return this.#learnerProxy.url;
  }

  /**
   * Like `sent`, but waits until no /version request is in flight. Members poll every few seconds,
   * and a request in flight would look unanswered.
   */
  async settled(learnerId: bigint): Promise<Sent> {
    let sent = this.sent(learnerId);
    await until(() => {
      sent = this.sent(learnerId);
      return !sent.answers.some(isUnansweredVersion);
    }, 'a response to /version');
    return sent;
  }

  /** Returns what the learner with this ID has sent so far. */
  sent(learnerId: bigint): Sent {
    const answers = exchangesOn(this.#learnerProxy);
    const requests = this.#memberProxies
      .flatMap(exchangesOn)
      .filter(({ request }) => header(request, 'x-server-from') === learnerId.toString(16));
    const served = answers.filter(({ status }) => status === 200);
    const bodies = (exchanges: readonly Exchange[], kind: string) =>
      exchanges
        .filter(({ path }) => path.startsWith(`/raft/stream/${kind}/`))
        .map(({ answer }) => answer?.body ?? Buffer.alloc(0));
    const posts = requests.filter(({ path }) => path === '/raft');
    const dialed = requests.filter(({ status }) => status === 200);
    const given = [
      ...bodies(dialed, 'message').flatMap(readFrames),
      ...bodies(dialed, 'msgapp').flatMap(readMsgappFrames),
    ];
    return {
      answers,
      requests,
      messages: [
        ...bodies(served, 'message').flatMap(readFrames),
        ...posts.map(({ request }) => readMessage(request.body)),
      ].filter(({ isLinkHeartbeat }) => !isLinkHeartbeat),
      msgapp: Buffer.concat(bodies(served, 'msgapp')),
      termsGiven: new Set(given.map(({ term }) => term)),
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const proxy of [this.#learnerProxy, ...this.#memberProxies])
      await proxy[Symbol.asyncDispose]();
  }
}

/**
 * Returns all requests so far with their responses. Throws if a connection's bytes are not
 * HTTP/1.1. Omits a /version request that the server ended by closing the connection, as it may when
 * it is flooded. Such a request fails immediately, and cannot block the member.
 */
function exchangesOn({ recorded }: FaultLink): Exchange[] {
  return recorded.flatMap(({ sent, answered, isClosedByServer }) =>
    readExchanges(Buffer.concat(sent), Buffer.concat(answered)).filter(
      exchange => !(isClosedByServer && isUnansweredVersion(exchange)),
    ),
  );
}

function isUnansweredVersion({ path, status }: Exchange): boolean {
  return path === '/version' && status === 0;
}

/** One member's part of `etcdctl endpoint status -w fields`. */
export interface MemberState {
  readonly id: string;
  readonly leader: string;
  readonly term: number;
  readonly index: number;
}

/** Returns the state of every running member. */
export async function statesOf(cluster: EtcdCluster): Promise<MemberState[]> {
  return readStates(await cluster.etcdctl(['endpoint', 'status', '-w', 'fields']));
}

function readStates(printed: string): MemberState[] {
  const values = (name: string) =>
    [...printed.matchAll(new RegExp(`"${name}" : (\\d+)`, 'g'))].map(match => match[1] ?? '');
  const [ids, leaders, terms, indexes] = [
    values('MemberID'),
    values('Leader'),
    values('RaftTerm'),
    values('RaftIndex'),
  ];
  return ids.map((id, i) => ({
    id,
    leader: leaders[i] ?? '',
    term: Number(terms[i]),
    index: Number(indexes[i]),
  }));
}
