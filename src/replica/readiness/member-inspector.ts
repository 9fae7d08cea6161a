import { errorText } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { SerialQueue } from '../../base/util/serial-queue.ts';
import type { Context } from '../../config/context.ts';
import { databaseSizeFromMetrics } from '../../download/database-sizes.ts';
import { REVISION_METRIC } from '../../etcd/client/catch-up.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { isEtcdError } from '../../etcd/client/grpc-errors.ts';
import { toId, toNumber } from '../../etcd/client/int64.ts';
import { classifyAlarms } from '../../etcd/client/write-fence.ts';
import { formatId } from '../../transport/peer-http.ts';
import type { MemberReport } from '../core/readiness.ts';
import {
  type ClientPort,
  ClientPorts,
  type ClientPortsOptions,
  connectAsRoot,
  type RootConnection,
} from '../peer/client-ports.ts';
import { PeerPorts } from '../peer/peer-ports.ts';

/** How often the larger responses are fetched: the /metrics page, and the list of leases. */
const REFRESH_MS = 10_000;
/** The longest pause after a failure. A rejected login costs the member a bcrypt hash. */
const MAX_BACKOFF_MS = 30_000;

type Figures = Omit<MemberReport, 'name'>;

/** Asks one member about itself. It keeps its login, because each login adds a raft entry. */
export class MemberInspector implements Disposable {
  /** Counting makes the member list every ID, so one member of a cluster is enough. */
  countsLeases = false;
  readonly member: Member;
  readonly #peers: PeerPorts;
  readonly #ports: ClientPorts;
  readonly #queue = new SerialQueue();
  #connection: RootConnection | undefined;
  #figures: Figures = {};
  #refreshDueMs = 0;
  #failingSinceMs: number | undefined;

  constructor(member: Member, peers: PeerPorts, ports: ClientPorts) {
    this.member = member;
    this.#peers = peers;
    this.#ports = ports;
  }

  get name(): string {
    return this.member.name || formatId(this.member.id);
  }

  /** Logged in as root; undefined while the client port is unusable. */
  get client(): EtcdClient | undefined {
    return this.#connection?.client;
  }

  /** From /metrics, since the member would pass an AuthStatus request on to its leader. */
  async readAuthRevision(): Promise<number | undefined> {
    return (await this.#connection?.port.metrics())?.value('etcd_debugging_auth_revision');
  }

  /** Makes the next inspection read everything, for example because the member has restarted. */
  expire(): void {
    this.#refreshDueMs = 0;
  }

  /**
   * Never rejects. If the report has a revision, it was read during this call.
   *
   * @param hasLeader false to skip the requests that would time out
   */
  async inspect(hasLeader: boolean): Promise<MemberReport> {
    const { name } = this;
    try {
      if (hasLeader) await this.#peers.awaitApplied(this.member);
    } catch (error) {
      return { name, ...this.#figures, applyFailure: errorText(error) };
    }
    const revision = await this.#queue.run(() => this.#read(hasLeader));
    return { name, ...this.#figures, revision };
  }

  /** See `EtcdClient.preloadDatabase`. Does nothing if the client port is unusable. */
  async preloadDatabase(): Promise<void> {
    await this.#connection?.client.preloadDatabase();
  }

  [Symbol.dispose](): void {
    void this.#queue.run(async () => this.#disconnect());
  }

  /** Updates the figures, and returns the revision. */
  async #read(hasLeader: boolean): Promise<number | undefined> {
    const nowMs = performance.now();
    const isDue = nowMs >= this.#refreshDueMs;
    if (!isDue && (!hasLeader || this.#failingSinceMs !== undefined)) return undefined;
    let revision: number | undefined;
    try {
      const known = this.#connection;
      const ports = known ? ([known.port] as const) : await this.#ports.findFor(this.member);
      if (isDue) {
        revision = await this.#readMetrics(ports[0]);
        this.#refreshDueMs = nowMs + REFRESH_MS;
      }
      if (!hasLeader) return revision;
      this.#connection ??= await connectAsRoot(ports);
      revision = await this.#readStatus(this.#connection.client, isDue || known === undefined);
      this.#failingSinceMs = undefined;
    } catch (error) {
      this.#disconnect();
      const isLoginRejected = isEtcdError(error, 'authentication failed');
      this.#update({ accessFailure: errorText(error), isLoginRejected });
      this.#failingSinceMs ??= nowMs;
      this.#refreshDueMs = nowMs + Math.min(MAX_BACKOFF_MS, (nowMs - this.#failingSinceMs) / 2);
    }
    return revision;
  }

  async #readMetrics(port: ClientPort): Promise<number | undefined> {
    const metrics = await port.metrics();
    this.#requireSameMember(metrics.memberId);
    const size = databaseSizeFromMetrics(metrics);
    this.#update({
      databaseBytes: size?.bytes,
      quotaBytes: size?.quotaBytes,
      watches: metrics.watches,
    });
    return metrics.value(REVISION_METRIC);
  }

  async #readStatus(client: EtcdClient, isRefresh: boolean): Promise<number> {
    if (isRefresh) {
      await client.requireRoot();
      const listed = this.countsLeases ? await client.leases() : undefined;
      this.#update({ leases: listed && (listed.leases?.length ?? 0) });
    }
    const { header, dbSize, errors } = await client.status();
    this.#requireSameMember(toId(header?.member_id));
    const { alarms, hasWriteFence } = classifyAlarms(errors);
    this.#update({
      databaseBytes: toNumber(dbSize),
      term: toNumber(header?.raft_term),
      hasCorruptAlarm: alarms.includes('CORRUPT'),
      hasSpaceAlarm: alarms.includes('NOSPACE'),
      hasWriteFence,
      accessFailure: undefined,
    });
    return toNumber(header?.revision);
  }

  #requireSameMember(id: bigint | undefined): void {
    if (id !== this.member.id) throw new Error('its client URL leads to another server');
  }

  #update(figures: Figures): void {
    this.#figures = { ...this.#figures, ...figures };
  }

  #disconnect(): void {
    this.#connection?.client.close();
    this.#connection = undefined;
  }
}

/** Inspects every member of a cluster once. */
export async function inspectCluster(
  context: Context,
  options: ClientPortsOptions & { readonly clusterId: bigint; readonly hasLeader: boolean },
): Promise<readonly MemberReport[]> {
  const peers = new PeerPorts(options.http, options.clusterId, context.logger);
  using ports = new ClientPorts(context, options);
  const inspect = async (member: Member): Promise<MemberReport> => {
    using inspector = new MemberInspector(member, peers, ports);
    return await inspector.inspect(options.hasLeader);
  };
  return await Promise.all(options.members.map(inspect));
}
