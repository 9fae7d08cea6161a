import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { TlsSource } from '../../base/tls/tls.ts';
import { backoffMs } from '../../base/util/backoff.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { askEndpoint } from '../../clusters/ask-endpoint.ts';
import { connectToMember } from '../../clusters/member-client.ts';
import type { ClusterView, PairSide } from '../../clusters/primary/decide.ts';
import { readClusterView } from '../../clusters/primary/read.ts';
import { primaryPrefix } from '../../clusters/primary/record.ts';
import { LOGIN_RETRY_MS, type TokenOptions } from '../../etcd/client/auth-token.ts';
import { clusterMismatch } from '../../etcd/client/cluster-identity.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { isDeadlineExceeded, isEtcdError } from '../../etcd/client/grpc-errors.ts';
import { toId } from '../../etcd/client/int64.ts';
import { keysUnder } from '../../etcd/client/prefix.ts';
import type { Advertised } from './members.ts';

/** The time between two full reads, which involve the leader, and so prove the member's health. */
const READ_MS = 5_000;
/** A promotion ends shortly after its record is written, so each poll is then a full read. */
const AFTER_CHANGE_MS = 10_000;
const RECONNECT_MS = 1_000;
const DEADLINE_MS = 3_000;
/** A busy member is slow to hash a password, and a second attempt would only add to its load. */
const LOGIN_MS = 20_000;
const LOGIN_BACKOFF = { firstMs: 1_000, maxMs: LOGIN_RETRY_MS };
/** Leaves time to correct a login. Without one, a cluster that becomes a mirror's standby looks unchanged. */
export const UNCONFIRMED_MS = 60 * 60_000;
const MAX_RECORDS = 1_000;
const REFUSED_LOGIN = /_(UNAUTHORISED|PERMISSION)$|^CONFIG_FILE$/;

export interface Reading {
  readonly view: ClusterView;
  readonly startedMs: number;
  readonly memberId: bigint;
  /** Of the voting members. */
  readonly advertised: readonly Advertised[];
}

export interface MemberReaderOptions {
  readonly side: PairSide;
  readonly tls: TlsSource;
  readonly checkpointPrefix: string;
  readonly login: () => TokenOptions;
  /** Throws if the URL must not be used. */
  readonly checkUrl: (url: string) => Promise<void>;
  readonly leadsToGateway: (url: string) => boolean;
  /** The only cluster that may receive the login. */
  readonly clusterId: () => bigint | undefined;
  /** True if the other cluster can be read, and is this one's standby. */
  readonly isFollowed: (clusterId: bigint) => boolean;
  readonly onChange: () => void;
}

/** Reads one endpoint in the background, so that it delays no other. */
export class MemberReader implements AsyncDisposable {
  readonly url: string;
  /** undefined while the endpoint does not respond. */
  clusterId: bigint | undefined;
  /** The last successful one. */
  reading: Reading | undefined;
  /** Why the last attempt failed. */
  error: SyncerError | undefined;
  isHealthy = false;
  /** When `isHealthy` last changed. */
  sinceMs = performance.now();
  readonly #options: MemberReaderOptions;
  readonly #stopped = new AbortController();
  #running: Promise<void> | undefined;
  #client: EtcdClient | undefined;
  #records: string | undefined;
  #changedMs = Number.NEGATIVE_INFINITY;
  #retryMs = 0;
  #wasAdmitted = false;
  /** When its role was last known. Cleared if contact is lost, since it may return as a standby. */
  #confirmed: { readonly term: number | undefined; readonly atMs: number } | undefined;
  #isLoggedIn = false;
  #refusals = { count: 0, untilMs: 0 };
  #lastLogin: string | undefined;

  constructor(url: string, options: MemberReaderOptions) {
    this.url = url;
    this.#options = options;
  }

  get isUntried(): boolean {
    return this.reading === undefined && this.error === undefined;
  }

  /** True if the member has responded, and its first reading is only late. */
  get isSlow(): boolean {
    if (!this.#wasAdmitted || this.reading !== undefined) return false;
    return this.error === undefined || isDeadlineExceeded(this.error);
  }

  /** True if the member has kept responding since it was read, but its reads now time out. */
  get isOverloaded(): boolean {
    return (
      this.reading !== undefined && this.#confirmed !== undefined && isDeadlineExceeded(this.error)
    );
  }

  get canPoll(): boolean {
    return this.#isLoggedIn && this.#running === undefined;
  }

  /** Starts the requests that are due, unless earlier ones are still in flight. */
  tick(isPolled: boolean): void {
    if (this.#running !== undefined || !(isPolled || this.#isDue)) return;
    const { signal } = this.#stopped;
    this.#running = orAborted(this.#step(isPolled, signal), signal)
      .catch(error => this.#fail(toSyncerError(error)))
      .finally(() => {
        this.#running = undefined;
      });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopped.abort();
    this.#disconnect();
    await this.#running;
  }

  get #isDue(): boolean {
    if (this.#client !== undefined)
      return this.#isReadDue(false) || this.#options.leadsToGateway(this.url);
    return this.#mayLogIn || performance.now() >= this.#retryMs;
  }

  get #mayLogIn(): boolean {
    const isOwn = this.clusterId !== undefined && this.clusterId === this.#options.clusterId();
    return isOwn && performance.now() >= this.#refusals.untilMs;
  }

  async #step(isPolled: boolean, signal: AbortSignal): Promise<void> {
    if (this.#client === undefined) await this.#options.checkUrl(this.url);
    if (this.#options.leadsToGateway(this.url)) {
      const text = `${this.url} leads to a gateway, so connections could loop: list the cluster's members instead`;
      throw new SyncerError('CONFIG_INVALID', text);
    }
    this.#client ??= await this.#connect(signal);
    if (this.#client === undefined) return;
    const client = this.#isLoggedIn ? this.#client : await this.#logIn(this.#client);
    if (this.#records === undefined || isPolled) await this.#pollRecords(client);
    if (this.#isReadDue(isPolled)) await this.#read(client);
  }

  /** Replaces the client by one with its token, and with the deadline for reads. */
  async #logIn(client: EtcdClient): Promise<EtcdClient> {
    await client.isAuthEnabled();
    this.#client = client.onNewConnection(this.url, { deadlineMs: DEADLINE_MS });
    this.#isLoggedIn = true;
    client.close();
    return this.#client;
  }

  /** Returns undefined unless the endpoint may be given the login. */
  async #connect(signal: AbortSignal): Promise<EtcdClient | undefined> {
    const { side, tls, login } = this.#options;
    this.#noticeNewLogin();
    const isRefused = performance.now() < this.#refusals.untilMs;
    const answer = await askEndpoint(this.url, { side, tls, signal, requiresLeader: isRefused });
    this.clusterId = answer.clusterId;
    if (this.reading?.view.clusterId !== this.clusterId) this.reading = undefined;
    if (this.#refusals.count > 0) this.#checkRoleWithoutLogin(answer.clusterId, answer.term);
    if (this.#mayLogIn) {
      this.#wasAdmitted = true;
      const calls = { side, usesHttp2: true, waitsForLeader: true, deadlineMs: LOGIN_MS };
      return connectToMember(this.url, tls, { ...login(), ...calls });
    }
    // The gateway's own login is no reason to keep clients from a member that has a leader.
    this.#setHealthy(isRefused && this.reading !== undefined && this.#confirmed !== undefined);
    this.#retryMs = performance.now() + READ_MS;
    return undefined;
  }

  /** A corrected password need not wait for the backoff that the wrong one has caused. */
  #noticeNewLogin(): void {
    const before = this.#lastLogin;
    try {
      const { user, password } = this.#options.login();
      this.#lastLogin = `${user}:${password}`;
    } catch (error) {
      // The attempt to log in reports it.
      this.#lastLogin = errorText(error);
    }
    if (this.#lastLogin !== before) this.#refusals.untilMs = 0;
  }

  /** A cluster cannot become a replica's standby without a new term. */
  #checkRoleWithoutLogin(clusterId: bigint, term: number): void {
    const nowMs = performance.now();
    if (this.#options.isFollowed(clusterId)) this.#confirmed = { term, atMs: nowMs };
    if (this.#confirmed?.term === term && nowMs - this.#confirmed.atMs < UNCONFIRMED_MS) return;
    this.#confirmed = undefined;
    this.#setHealthy(false);
  }

  async #pollRecords(client: EtcdClient): Promise<void> {
    const { header, kvs } = await client.range({
      ...keysUnder(primaryPrefix(this.#options.checkpointPrefix)),
      serializable: true,
      keys_only: true,
      limit: MAX_RECORDS,
    });
    this.#requireCluster(toId(header?.cluster_id));
    const records = kvs.map(row => row.mod_revision).join();
    if (records !== (this.#records ?? records)) this.#changedMs = performance.now();
    this.#records = records;
  }

  #isReadDue(isPolled: boolean): boolean {
    if (this.reading === undefined || this.error !== undefined) return true;
    const { view, startedMs } = this.reading;
    const nowMs = performance.now();
    if (startedMs < this.#changedMs || nowMs - startedMs >= READ_MS) return true;
    const hasChanged = isPolled && nowMs - this.#changedMs < AFTER_CHANGE_MS;
    return view.follows.some(({ state }) => hasChanged || state === 'promoting');
  }

  async #read(client: EtcdClient): Promise<void> {
    const startedMs = performance.now();
    const { header, members } = await client.memberList();
    if (members.some(({ ID }) => toId(ID) === 0n)) {
      const text = `${this.url} is a proxy, which hides whether its cluster is a standby: list the members instead`;
      throw new SyncerError('CONFIG_INVALID', text);
    }
    const view = await readClusterView(client, this.#options.checkpointPrefix, members);
    this.#requireCluster(view.clusterId);
    const advertised = members
      .filter(each => !each.isLearner)
      .map(each => ({ clientUrls: each.clientURLs ?? [], peerUrls: each.peerURLs ?? [] }));
    this.reading = { view, startedMs, memberId: toId(header?.member_id), advertised };
    this.error = undefined;
    this.#confirmed = { term: view.term, atMs: startedMs };
    this.#refusals = { count: 0, untilMs: 0 };
    this.#setHealthy(true);
  }

  #requireCluster(found: bigint): void {
    if (found !== this.clusterId)
      throw clusterMismatch(this.url, found, this.clusterId ?? 0n, this.#options.side);
  }

  #fail(error: SyncerError): void {
    const nowMs = performance.now();
    this.error = error;
    const isRefused = REFUSED_LOGIN.test(error.code);
    const isElecting = ['no leader', 'leader changed'].some(text => isEtcdError(error, text));
    if (isRefused) {
      const count = this.#refusals.count + 1;
      this.#refusals = { count, untilMs: nowMs + backoffMs(count, LOGIN_BACKOFF) };
      this.#disconnect();
    } else if (!isElecting || this.#client === undefined) {
      if (this.#client === undefined || !isDeadlineExceeded(error)) {
        this.clusterId = undefined;
        this.#confirmed = undefined;
      }
      // This drops the token too. A restored member would wait forever for the raft index in it.
      this.#disconnect();
      this.#retryMs = nowMs + retryDelayMs(error);
    }
    this.#setHealthy(isRefused && this.isHealthy);
  }

  #setHealthy(isHealthy: boolean): void {
    if (isHealthy !== this.isHealthy) this.sinceMs = performance.now();
    this.isHealthy = isHealthy;
    this.#options.onChange();
  }

  #disconnect(): void {
    this.#client?.close();
    this.#client = undefined;
    this.#isLoggedIn = false;
  }
}

function retryDelayMs(error: SyncerError): number {
  // A proxy would otherwise get a login for each attempt.
  if (error.code === 'CONFIG_INVALID') return LOGIN_RETRY_MS;
  return isDeadlineExceeded(error) ? 0 : RECONNECT_MS;
}
