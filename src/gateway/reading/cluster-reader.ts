import type { SyncerError } from '../../base/errors/errors.ts';
import { startRepeating } from '../../base/util/pause.ts';
import type { ClusterView } from '../../clusters/primary/decide.ts';
import { isSameTarget, type Target } from '../forwarding/targets.ts';
import { chooseCluster, expectedId } from '../identify.ts';
import type { Route } from '../route.ts';
import { addressOf } from '../settings.ts';
import type { KnownMember } from '../state-file.ts';
import type { MemberStatus } from '../status.ts';
import { MemberReader, type MemberReaderOptions, type Reading } from './member-reader.ts';
import { isHealthy, mayBeHealthy, rejectsGateway } from './member-state.ts';
import { discoverUrls, PathChoice } from './members.ts';
import { stop, UrlReader } from './url-reader.ts';

/** The time between two polls of the records. If one is lost, the next is still within 0.5 s. */
export const POLL_MS = 200;
/** How long a starting gateway waits for an endpoint that does not respond at all. */
const IDENTIFY_MS = 2_000;
/** How long it waits for a cluster, even one that fails at once: the network may still be starting. */
const START_MS = 3_000;
const SLOW_START_MS = 15_000;
/** With a stored decision, a cluster that accepts no connection within this time is not waited for. */
const CONNECT_MS = 350;
/** How long a member may fail while another works. After an election, they recover one by one. */
const EVICT_MS = 2_000;
/** Each member is polled within this time. An older revision may be from before a restore. */
const SAMPLE_MS = 2_000;
const DIFFERS = 'STANDBY_DIFFERS: the promotion has found that this member has other data';

interface ClusterReaderOptions
  extends Omit<MemberReaderOptions, 'url' | 'address' | 'clusterId' | 'isServed' | 'identity'> {
  /** In order of preference. */
  readonly endpoints: readonly string[];
  readonly discovered: readonly string[];
  /** What an earlier process has identified. */
  readonly known: readonly KnownMember[];
  readonly route: () => Route;
}

/** Combines what the endpoints of one cluster say. */
export class ClusterReader implements AsyncDisposable {
  readonly #options: ClusterReaderOptions;
  readonly #paths = new PathChoice<MemberReader>();
  readonly #startedMs = performance.now();
  readonly #polling: AsyncDisposable;
  #polledId = 0n;
  #urls: readonly UrlReader[] = [];
  #inUse: readonly MemberReader[] = [];

  constructor(options: ClusterReaderOptions) {
    this.#options = options;
    const urls = new Set([...options.endpoints, ...options.discovered]);
    this.#urls = [...urls].map(url => this.#urlReaderOf(url));
    this.#polling = startRepeating(async () => this.#poll(), POLL_MS);
  }

  /** undefined without a readable member. */
  get view(): ClusterView | undefined {
    return this.#latest?.view;
  }

  /** True if the cluster that the gateway remembers has a member for clients, even if none is readable. */
  get isReachable(): boolean {
    const { route, side } = this.#options;
    return this.#usable.length > 0 && this.#clusterId === expectedId(route().memory, side);
  }

  /** Why the gateway cannot read the cluster, if its own login or certificate is the cause. */
  get rejection(): SyncerError | undefined {
    if (this.view !== undefined) return undefined;
    return this.#members.find(({ state }) => rejectsGateway(state))?.state.error;
  }

  /**
   * True while the first view may still arrive.
   *
   * @param hasDecision true if the gateway knows a primary, and only needs to rule out a newer one
   */
  isStarting(hasDecision: boolean): boolean {
    if (this.view !== undefined || this.#urls.length === 0) return false;
    const elapsedMs = performance.now() - this.#startedMs;
    const isPending = ({ state }: MemberReader): boolean =>
      ['untried', 'foreign'].includes(state.name);
    const responds = (each: MemberReader): boolean =>
      each.path.hasConnected && (isPending(each) || each.state.name === 'slow');
    if (this.#own.some(responds)) return elapsedMs < SLOW_START_MS;
    if (!hasDecision) return elapsedMs < START_MS;
    return elapsedMs < (this.#members.some(responds) ? START_MS : CONNECT_MS);
  }

  /** One address for each usable member. */
  get inUse(): readonly Target[] {
    // The record that names a member may be newer than the last choice of paths.
    return this.#targetsOf(this.#inUse.filter(member => !this.#differs(member)));
  }

  /** The healthy addresses of members that have a better one. */
  get spare(): readonly Target[] {
    return this.#targetsOf(this.#healthy, this.#inUse);
  }

  /** The addresses whose clients would be better off at another member. */
  get failed(): readonly Target[] {
    const isLasting = ({ sinceMs }: MemberReader): boolean =>
      performance.now() - sinceMs > EVICT_MS;
    if (!this.#healthy.some(isLasting)) return [];
    const hasFailed = (each: MemberReader): boolean =>
      !isHealthy(each.state) && !rejectsGateway(each.state) && isLasting(each);
    return this.#targetsOf(this.#members.filter(hasFailed), this.#healthy);
  }

  get discovered(): readonly string[] {
    return this.#urls.map(({ url }) => url).filter(url => !this.#options.endpoints.includes(url));
  }

  /** The addresses at which this cluster was last found, for the next process. */
  knownOf(clusterId: bigint | undefined): readonly KnownMember[] {
    return this.#members.flatMap(({ url, address, identity }) =>
      identity && identity.clusterId === clusterId ? { url, address, identity } : [],
    );
  }

  /** The revision of this cluster when it last responded. */
  revisionOf(clusterId: bigint | undefined): number | undefined {
    const samples = this.#members
      .flatMap(({ sample }) => sample ?? [])
      .filter(sample => sample.clusterId === clusterId);
    if (samples.length === 0) return undefined;
    const lastMs = Math.max(...samples.map(({ atMs }) => atMs));
    const recent = samples.filter(({ atMs }) => lastMs - atMs < SAMPLE_MS);
    return Math.max(...recent.map(({ revision }) => revision));
  }

  get status(): readonly MemberStatus[] {
    return this.#urls.flatMap(({ url, members, error }): MemberStatus[] => {
      const discovered = !this.#options.endpoints.includes(url);
      if (members.length === 0)
        return [{ url, healthy: false, in_use: false, discovered, error: describe(error) }];
      return members.map(member => ({
        url,
        address: member.address === addressOf(url).host ? undefined : member.address,
        healthy: this.#healthy.includes(member),
        in_use: this.#inUse.includes(member),
        discovered,
        ...this.#faultOf(member),
      }));
    });
  }

  /** Follows the member list, and chooses each member's path. */
  async update(): Promise<void> {
    const paths = this.#usable.map(path => {
      const { memberId, protocol } = path.identity ?? {};
      return { path, sinceMs: path.sinceMs, member: `${memberId} ${protocol}` };
    });
    this.#inUse = this.#paths.choose(paths, performance.now());
    const { endpoints, route, side } = this.#options;
    const latest = this.#latest;
    if (latest === undefined || latest.view.clusterId !== route().memory.ids[side]) return;
    const before = new Map(this.#urls.map(reader => [reader.url, reader]));
    const found = discoverUrls(latest.advertised, endpoints, [...before.keys()]);
    const urls = new Set([...endpoints, ...found]);
    this.#urls = [...urls].map(url => before.get(url) ?? this.#urlReaderOf(url));
    await stop([...before.values()].filter(({ url }) => !urls.has(url)));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await stop([this.#polling, ...this.#urls]);
    this.#options.tls.close();
  }

  #urlReaderOf(url: string): UrlReader {
    const options = this.#options;
    const known = options.known.filter(each => each.url === url);
    const readerOf = (address: string): MemberReader => {
      const { identity } = known.find(each => each.address === address) ?? {};
      return new MemberReader({
        ...options,
        url,
        address,
        identity,
        clusterId: () => this.#clusterId,
        isServed: () => options.route().serving === options.side,
      });
    };
    return new UrlReader({
      url,
      known: known.map(({ address }) => address),
      readerOf,
      isUsable: member => this.#usable.includes(member),
    });
  }

  /** Two URLs may have one address, which then counts as `except` does. */
  #targetsOf(members: readonly MemberReader[], except: readonly MemberReader[] = []): Target[] {
    const targetOf = ({ url, address, identity }: MemberReader): Target => ({
      cluster: this.#options.side,
      host: address,
      port: addressOf(url).port,
      protocol: identity?.protocol,
    });
    const excepted = except.map(targetOf);
    return members.map(targetOf).filter(each => !excepted.some(other => isSameTarget(each, other)));
  }

  /** A member answers a poll from its own data, which may lag. So they take turns, each on its first free path. */
  #poll(): void {
    if (!this.#expectsRecord) return;
    const idOf = (member?: MemberReader): bigint => member?.identity?.memberId ?? 0n;
    const free = this.#own.filter(member => member.canPoll);
    free.sort((a, b) => Number(idOf(a) - idOf(b)));
    const next = free.find(member => idOf(member) > this.#polledId) ?? free[0];
    this.#polledId = idOf(next);
    next?.requestPoll();
  }

  /** A record is written at the cluster that becomes primary, or at one whose promotion is undone. */
  get #expectsRecord(): boolean {
    const { serving, memory } = this.#options.route();
    return serving !== this.#options.side || memory.namedPrimary !== undefined;
  }

  get #members(): readonly MemberReader[] {
    return this.#urls.flatMap(({ members }) => members);
  }

  /** The members that are there, as far as the gateway knows, and have told their cluster. */
  get #identified(): readonly MemberReader[] {
    return this.#members.filter(({ identity, state }) => identity && state.name !== 'unavailable');
  }

  get #clusterId(): bigint | undefined {
    const { route, side } = this.#options;
    const { memory } = route();
    const found = this.#identified.flatMap(({ identity }) => identity?.clusterId ?? []);
    const chosen = chooseCluster(found, memory, side);
    // The first endpoint to respond may be the one that does not belong in the list.
    return chosen === expectedId(memory, side) || !this.#isIdentifying ? chosen : undefined;
  }

  get #isIdentifying(): boolean {
    if (performance.now() - this.#startedMs >= IDENTIFY_MS) return false;
    const isUnknown = ({ state, identity }: MemberReader): boolean =>
      state.name === 'untried' && identity === undefined;
    return this.#urls.some(
      ({ members, error }) => members.some(isUnknown) || (members.length === 0 && !error),
    );
  }

  get #own(): readonly MemberReader[] {
    const id = this.#clusterId;
    return this.#identified.filter(each => each.identity?.clusterId === id && !this.#differs(each));
  }

  /**
   * True for a member that the primary record names as having wrong data. It gets no clients, and its
   * own keys may still show a standby. If the record names every voter, there is no better one.
   */
  #differs({ identity, reading }: MemberReader): boolean {
    const { route, side } = this.#options;
    const { primary, record } = route().memory.namedPrimary ?? {};
    if (primary !== side || identity?.clusterId !== record?.primary) return false;
    const isNamed = (id = 0n): boolean => record?.differingMembers?.includes(id) === true;
    return isNamed(identity?.memberId) && !reading?.voterIds.every(isNamed);
  }

  get #healthy(): readonly MemberReader[] {
    return this.#own.filter(({ state }) => isHealthy(state));
  }

  get #usable(): readonly MemberReader[] {
    const healthy = this.#healthy;
    return healthy.length > 0 ? healthy : this.#own.filter(({ state }) => mayBeHealthy(state));
  }

  /** Reads are linearizable, so the one that began last is not outdated by any that had ended. */
  get #latest(): Reading | undefined {
    const id = this.#own.find(({ state }) => state.name === 'readable')?.identity?.clusterId;
    const readings = this.#members
      .filter(member => !this.#differs(member))
      .flatMap(({ reading }) => reading ?? [])
      .filter(({ view }) => view.clusterId === id);
    return readings.sort((a, b) => b.startedMs - a.startedMs)[0];
  }

  #faultOf(member: MemberReader): Pick<MemberStatus, 'error' | 'foreign' | 'differs'> {
    const { url, identity, state } = member;
    if (state.name !== 'unavailable' && this.#differs(member))
      return { error: DIFFERS, differs: true };
    const isStranger = state.name === 'foreign' && identity?.clusterId !== this.#clusterId;
    if (!isStranger || this.#isIdentifying) return { error: describe(state.error) };
    const error = `CONFIG_INVALID: ${url} leads to cluster ${identity?.clusterId.toString(16)}, and other addresses of the ${this.#options.side} do not: list only one cluster`;
    return { error, foreign: true };
  }
}

function describe(error: SyncerError | undefined): string | undefined {
  return error && `${error.code}: ${error.message}`;
}
