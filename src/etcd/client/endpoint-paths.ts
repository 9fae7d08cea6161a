import type { ServiceError } from '@grpc/grpc-js';
import { PathReturn } from '../../base/net/paths.ts';
import type { TlsSource } from '../../base/tls/tls.ts';
import { etcdserverpb as pb } from '../wire/generated/rpc.js';
import { urlOf } from './endpoint-url.ts';
import type { Endpoints } from './endpoints.ts';
import { Http2Calls } from './http2-calls.ts';
import { toId } from './int64.ts';

const PROBE = {
  path: '/etcdserverpb.Cluster/MemberList',
  message: new Uint8Array(),
  maxBytes: 1024 * 1024,
  timeoutMs: 3_000,
  isRead: false,
};

interface EndpointPathsOptions {
  readonly endpoints: Endpoints;
  readonly tls: TlsSource | undefined;
  /** The client's usual headers, with its token. */
  readonly headers: () => Readonly<Record<string, string>>;
}

/** What the endpoint in use has said about itself. */
interface Survey {
  readonly endpoint: string;
  /** 0 if unknown: a grpc-proxy reports none, and a user may lack the permission to ask. */
  readonly clusterId: bigint;
  /** True if it is the best configured endpoint of its member. The client then has no reason to leave. */
  readonly isBest: boolean;
}

/**
 * Returns a client to an earlier endpoint of its list, once the path to that is stable again. A
 * client on its first endpoint sends no probes.
 */
export class EndpointPaths {
  readonly #options: EndpointPathsOptions;
  readonly #pathReturn: PathReturn;
  readonly #probes = new Set<Http2Calls>();
  #survey: Survey | undefined;
  #isClosed = false;

  constructor(options: EndpointPathsOptions) {
    this.#options = options;
    this.#pathReturn = new PathReturn({
      preferred: () => (this.#currentSurvey?.isBest ? [] : this.#earlier),
      probe: endpoint => this.#verify(endpoint),
      onReturn: endpoint => this.#use(endpoint),
    });
    this.#pathReturn.restart();
  }

  /** The first endpoint, while the one in use is known to be on a fallback path. */
  get preferred(): string | undefined {
    return this.#currentSurvey?.isBest === false ? this.#earlier[0] : undefined;
  }

  /** Call this after the client has moved on from a failed endpoint. */
  failedOver(): void {
    if (this.#isClosed) return;
    this.#survey = undefined;
    this.#pathReturn.restart();
  }

  close(): void {
    this.#isClosed = true;
    this.#pathReturn.stop();
    for (const calls of this.#probes) calls.close();
  }

  get #earlier(): readonly string[] {
    const { all, current } = this.#options.endpoints;
    return all.slice(0, all.indexOf(current));
  }

  get #currentSurvey(): Survey | undefined {
    return this.#survey?.endpoint === this.#options.endpoints.current ? this.#survey : undefined;
  }

  #use(endpoint: string): void {
    if (this.#isClosed) return;
    this.#options.endpoints.use(endpoint);
    this.#pathReturn.restart();
  }

  /** Rejects unless `endpoint` has a leader, and is of the same cluster as the one in use. */
  async #verify(endpoint: string): Promise<void> {
    this.#survey = this.#currentSurvey ?? (await this.#surveyCurrent());
    const { clusterId } = this.#survey;
    const listed = await this.#listIfPermitted(endpoint);
    const found = toId(listed?.header?.cluster_id);
    // A grpc-proxy answers this itself, also when it cannot reach its cluster or renew leases.
    if (listed !== undefined && found === 0n) throw new Error(`${endpoint} is a proxy`);
    if (found !== clusterId && found !== 0n && clusterId !== 0n)
      throw new Error(`${endpoint} belongs to another cluster`);
  }

  async #surveyCurrent(): Promise<Survey> {
    const { all, current: endpoint } = this.#options.endpoints;
    const { header, members = [] } = (await this.#listIfPermitted(endpoint)) ?? {};
    const own = members.find(({ ID }) => toId(ID) === toId(header?.member_id))?.clientURLs ?? [];
    const best = all.find(each => own.map(urlOf).includes(urlOf(each)));
    // A list that is longer than the cluster has a second set of addresses at its end.
    const isInFirstSet = all.indexOf(endpoint) < members.filter(each => !each.isLearner).length;
    const isBest = best === endpoint && isInFirstSet;
    return { endpoint, clusterId: toId(header?.cluster_id), isBest };
  }

  /** A refusal for lack of permission shows that the server knows the client's token. */
  #listIfPermitted(endpoint: string): Promise<pb.MemberListResponse | undefined> {
    return this.#listMembers(endpoint).catch((error: ServiceError) => {
      if (!error.details?.includes('permission denied')) throw error;
      return undefined;
    });
  }

  /** Uses a connection of its own, because an open one says nothing about new ones. */
  async #listMembers(endpoint: string): Promise<pb.MemberListResponse> {
    if (this.#isClosed) throw new Error('the client is closed');
    const calls = new Http2Calls(this.#options.tls);
    this.#probes.add(calls);
    try {
      const response = await new Promise<Buffer | undefined>((resolve, reject) => {
        calls.send(endpoint, { ...PROBE, headers: this.#options.headers() }, (error, bytes) =>
          error === null ? resolve(bytes) : reject(error),
        );
      });
      return pb.MemberListResponse.decode(response ?? PROBE.message);
    } finally {
      this.#probes.delete(calls);
      calls.close();
    }
  }
}
