import type { Member } from '../base/model/changes.ts';
import { TlsSource } from '../base/tls/tls.ts';
import { ownEndpoints } from '../clusters/identity.ts';
import { connectToMember } from '../clusters/member-client.ts';
import type { Context } from '../config/context.ts';
import { loadLogin, tlsFilesOf } from '../config/load.ts';
import { urlOf } from '../etcd/client/endpoint-url.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { toId } from '../etcd/client/int64.ts';
import { MemberMetrics } from '../etcd/client/member-metrics.ts';

const DEADLINE_MS = 2_000;

/** The size of a member's database, and its quota. */
export interface DatabaseSize {
  readonly memberId: bigint;
  /** Size of the database file, which is also the size of a snapshot. */
  readonly bytes: number;
  /** The size without free pages, which the next writes can reuse. */
  readonly usedBytes: number;
  /** Infinity if there is no quota. Undefined if the member does not report it. */
  readonly quotaBytes: number | undefined;
  /** Number of raft entries that the member has committed. */
  readonly entries: number;
}

export interface ClientStreams {
  readonly keepalives: number;
  readonly watches: number;
  /** True if a voting member did not respond, so the counts may be too low. */
  readonly isPartial: boolean;
}

type SizedMember = Pick<Member, 'id' | 'clientUrls'>;

interface Login {
  readonly user?: string | undefined;
  readonly password?: string | undefined;
}

/**
 * Reads the database sizes of source members, so that a snapshot transfer can be aborted before it
 * fills the sender's quota. Uses the Status RPC, and falls back to /metrics at the client URL if
 * the response has no quota (before 3.6), or if the RPC is denied (some releases require the root
 * role).
 */
export class DatabaseSizes {
  readonly #tls: TlsSource;
  readonly #login: Login;
  readonly #endpoints: ReadonlySet<string>;
  readonly #clients = new Map<string, EtcdClient>();
  /** Quotas by URL. They can be cached, since a quota changes only when the member restarts. */
  readonly #quotas = new Map<string, number>();

  static async open(context: Context): Promise<DatabaseSizes> {
    const { config, environment, logger } = context;
    const { sourceEndpoints } = config;
    const login = sourceEndpoints.length === 0 ? {} : loadLogin('source', config, environment);
    const tls = await TlsSource.open(tlsFilesOf('source', config), logger);
    return new DatabaseSizes(tls, login, ownEndpoints('source', config));
  }

  private constructor(tls: TlsSource, login: Login, endpoints: readonly string[]) {
    this.#tls = tls;
    this.#login = login;
    this.#endpoints = new Set(endpoints.map(urlOf));
  }

  /**
   * Reads the sizes of these members, through --source-endpoints and the members' advertised client
   * URLs. The password is sent only to --source-endpoints. Members that do not respond are omitted.
   * Responses are matched by member ID, because an advertised URL may lead to another server from
   * this host.
   */
  async read(members: readonly SizedMember[]): Promise<readonly DatabaseSize[]> {
    const sizes = await Promise.all(this.#urlsOf(members).map(url => this.#readSize(url)));
    return members.flatMap(({ id }) => sizes.find(size => size?.memberId === id) ?? []);
  }

  /** Like `read`, for whichever members answer at --source-endpoints. */
  async readAtEndpoints(): Promise<readonly DatabaseSize[]> {
    const sizes = await Promise.all([...this.#endpoints].map(url => this.#readSize(url)));
    return sizes.filter(size => size !== undefined);
  }

  /**
   * Reads a member's revision and commit index from /metrics. Returns undefined if the endpoint
   * does not serve them.
   */
  async raftPosition(
    endpoint: string,
  ): Promise<{ readonly revision: number; readonly index: number } | undefined> {
    const metrics = await this.#metrics(urlOf(endpoint));
    const revision = metrics?.value('etcd_debugging_mvcc_current_revision');
    const index = metrics?.value('etcd_server_proposals_committed_total');
    return revision && index ? { revision, index } : undefined;
  }

  /** Counts the streams that clients have open at these members, from /metrics. */
  async clientStreams(
    members: readonly (SizedMember & Pick<Member, 'isLearner'>)[],
  ): Promise<ClientStreams> {
    const pages = await this.pages(members);
    const streams = { keepalives: 0, watches: 0, isPartial: false };
    for (const { id } of members.filter(({ isLearner }) => !isLearner)) {
      const page = pages.find(each => each.memberId === id);
      streams.isPartial ||= page === undefined;
      streams.keepalives += page?.openStreams('LeaseKeepAlive') ?? 0;
      streams.watches += page?.openStreams('Watch') ?? 0;
    }
    return streams;
  }

  /** Returns the /metrics pages of those of these members that serve one. */
  async pages(members: readonly SizedMember[]): Promise<readonly MemberMetrics[]> {
    const pages = await Promise.all(this.#urlsOf(members).map(url => this.#metrics(url)));
    return members.flatMap(({ id }) => pages.find(page => page?.memberId === id) ?? []);
  }

  close(): void {
    for (const client of this.#clients.values()) client.close();
    this.#tls.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  #urlsOf(members: readonly SizedMember[]): readonly string[] {
    const advertised = members.flatMap(({ clientUrls }) => clientUrls.filter(isHttp).map(urlOf));
    return [...new Set([...this.#endpoints, ...advertised])];
  }

  async #readSize(url: string): Promise<DatabaseSize | undefined> {
    const reported = await this.#status(url).catch(() => undefined);
    if (reported?.quotaBytes !== undefined) return reported;
    const known = this.#quotas.get(url);
    if (reported !== undefined && known !== undefined) return { ...reported, quotaBytes: known };
    const metrics = await this.#metrics(url);
    const fromMetrics = metrics && databaseSizeFromMetrics(metrics);
    if (fromMetrics?.quotaBytes !== undefined) this.#quotas.set(url, fromMetrics.quotaBytes);
    return reported === undefined
      ? fromMetrics
      : { ...reported, quotaBytes: fromMetrics?.quotaBytes };
  }

  async #status(url: string): Promise<DatabaseSize> {
    const { header, dbSize, dbSizeInUse, dbSizeQuota, raftIndex } =
      await this.#client(url).status();
    const bytes = Number(dbSize ?? 0);
    return {
      memberId: toId(header?.member_id),
      bytes,
      usedBytes: Number(dbSizeInUse ?? 0) || bytes,
      quotaBytes: quotaOf(Number(dbSizeQuota ?? 0)),
      entries: Number(raftIndex ?? 0),
    };
  }

  async #metrics(url: string): Promise<MemberMetrics | undefined> {
    return await MemberMetrics.fetch(url, this.#tls).catch(() => undefined);
  }

  #client(url: string): EtcdClient {
    const known = this.#clients.get(url);
    if (known !== undefined) return known;
    const { user, password } = this.#endpoints.has(url) ? this.#login : {};
    const client = connectToMember(url, this.#tls, {
      side: 'source',
      deadlineMs: DEADLINE_MS,
      user,
      password,
    });
    this.#clients.set(url, client);
    return client;
  }
}

/** Extracts the database size from a /metrics page. Returns undefined if the page is not etcd's. */
export function databaseSizeFromMetrics(metrics: MemberMetrics): DatabaseSize | undefined {
  const { memberId } = metrics;
  const bytes = metrics.value('etcd_mvcc_db_total_size_in_bytes');
  if (memberId === undefined || bytes === undefined) return undefined;
  return {
    memberId,
    bytes,
    usedBytes: metrics.value('etcd_mvcc_db_total_size_in_use_in_bytes') ?? bytes,
    quotaBytes: quotaOf(metrics.value('etcd_server_quota_backend_bytes') ?? 0),
    entries: metrics.value('etcd_server_proposals_committed_total') ?? 0,
  };
}

/** @param reported 0 if the member does not report a quota, negative if there is none */
function quotaOf(reported: number): number | undefined {
  if (reported === 0) return undefined;
  return reported < 0 ? Number.POSITIVE_INFINITY : reported;
}

function isHttp(url: string): boolean {
  return /^https?:\/\//.test(url);
}
