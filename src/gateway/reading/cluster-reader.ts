import { startRepeating } from '../../base/util/pause.ts';
import type { ClusterView } from '../../clusters/primary/decide.ts';
import { chooseCluster, expectedId } from '../identify.ts';
import type { Route } from '../route.ts';
import type { MemberStatus } from '../status.ts';
import { MemberReader, type MemberReaderOptions, type Reading } from './member-reader.ts';
import { discoverUrls, PathChoice } from './members.ts';

/** The time between two polls of the records. If one is lost, the next is still within 0.5 s. */
export const POLL_MS = 200;
/** How long a starting gateway waits for an endpoint that does not respond at all. */
const IDENTIFY_MS = 2_000;
/** How long it waits for a cluster, even one that fails at once: the network may still be starting. */
const START_MS = 3_000;
const SLOW_START_MS = 15_000;
/** How long a member may fail while another works. After an election, they recover one by one. */
const EVICT_MS = 2_000;

interface ClusterReaderOptions extends Omit<MemberReaderOptions, 'clusterId'> {
  /** In order of preference. */
  readonly endpoints: readonly string[];
  readonly discovered: readonly string[];
  readonly route: () => Route;
}

/** Combines what the endpoints of one cluster say. */
export class ClusterReader implements AsyncDisposable {
  readonly #options: ClusterReaderOptions;
  readonly #paths = new PathChoice();
  readonly #startedMs = performance.now();
  readonly #ticking: AsyncDisposable;
  #polledId = 0n;
  #members: readonly MemberReader[];
  #inUse: readonly string[] = [];

  constructor(options: ClusterReaderOptions) {
    this.#options = options;
    const urls = new Set([...options.endpoints, ...options.discovered]);
    this.#members = [...urls].map(url => this.#readerOf(url));
    this.#ticking = startRepeating(async () => this.#tick(), POLL_MS);
  }

  /** undefined without a usable member. */
  get view(): ClusterView | undefined {
    return this.#latest?.view;
  }

  /** True while the first view may still arrive. */
  get isStarting(): boolean {
    if (this.view !== undefined || this.#members.length === 0) return false;
    const isSlow =
      this.#members.some(each => each.isSlow) || this.#own.some(each => each.isUntried);
    return performance.now() - this.#startedMs < (isSlow ? SLOW_START_MS : START_MS);
  }

  /** One URL for each usable member. */
  get inUse(): readonly string[] {
    return this.#inUse;
  }

  /** The healthy URLs of members that have a better one. */
  get spare(): readonly string[] {
    return this.#healthy.map(({ url }) => url).filter(url => !this.#inUse.includes(url));
  }

  /** The URLs whose clients would be better off at another member. */
  get failed(): readonly string[] {
    const isLasting = ({ sinceMs }: MemberReader): boolean =>
      performance.now() - sinceMs > EVICT_MS;
    if (!this.#healthy.some(isLasting)) return [];
    return this.#members.filter(each => !each.isHealthy && isLasting(each)).map(({ url }) => url);
  }

  get discovered(): readonly string[] {
    return this.#members
      .map(({ url }) => url)
      .filter(url => !this.#options.endpoints.includes(url));
  }

  get status(): readonly MemberStatus[] {
    return this.#members.map(member => ({
      url: member.url,
      healthy: this.#healthy.includes(member),
      in_use: this.#inUse.includes(member.url),
      discovered: !this.#options.endpoints.includes(member.url),
      error: this.#errorOf(member),
    }));
  }

  /** False while no member can be read, even if `view` still has an earlier reading. */
  isStandbyOf(clusterId: bigint): boolean {
    if (!this.#healthy.some(({ error }) => error === undefined)) return false;
    return this.view?.follows.some(({ source }) => source === clusterId) === true;
  }

  /** Follows the member list, and chooses each member's path. */
  async update(): Promise<void> {
    const paths = this.#usable.flatMap(({ url, sinceMs, reading }) =>
      reading === undefined ? [] : { url, sinceMs, memberId: reading.memberId },
    );
    this.#inUse = this.#paths.choose(paths, performance.now());
    const { endpoints, route, side } = this.#options;
    const latest = this.#latest;
    if (latest === undefined || latest.view.clusterId !== route().memory.ids[side]) return;
    const before = new Map(this.#members.map(member => [member.url, member]));
    const found = discoverUrls(latest.advertised, endpoints, [...before.keys()]);
    const urls = new Set([...endpoints, ...found]);
    this.#members = [...urls].map(url => before.get(url) ?? this.#readerOf(url));
    await stop([...before.values()].filter(({ url }) => !urls.has(url)));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#ticking[Symbol.asyncDispose]();
    await stop(this.#members);
    this.#options.tls.close();
  }

  #readerOf(url: string): MemberReader {
    return new MemberReader(url, { ...this.#options, clusterId: () => this.#clusterId });
  }

  #tick(): void {
    const polled = this.#expectsRecord ? this.#nextToPoll() : undefined;
    for (const member of this.#members) member.tick(member === polled);
  }

  /** A member answers a poll from its own data, which may lag. So they take turns, each on its first free path. */
  #nextToPoll(): MemberReader | undefined {
    const idOf = (member?: MemberReader): bigint => member?.reading?.memberId ?? 0n;
    const free = this.#healthy.filter(member => member.canPoll);
    free.sort((a, b) => Number(idOf(a) - idOf(b)));
    const next = free.find(member => idOf(member) > this.#polledId) ?? free[0];
    this.#polledId = idOf(next);
    return next;
  }

  /** A record is written at the cluster that becomes primary, or at one whose promotion is undone. */
  get #expectsRecord(): boolean {
    const { serving, memory } = this.#options.route();
    return serving !== this.#options.side || memory.claim !== undefined;
  }

  get #clusterId(): bigint | undefined {
    const { route, side } = this.#options;
    const { memory } = route();
    const found = this.#members.flatMap(({ clusterId }) => clusterId ?? []);
    const chosen = chooseCluster(found, memory, side);
    // The first endpoint to respond may be the one that does not belong in the list.
    return chosen === expectedId(memory, side) || !this.#isIdentifying ? chosen : undefined;
  }

  get #isIdentifying(): boolean {
    if (performance.now() - this.#startedMs >= IDENTIFY_MS) return false;
    return this.#members.some(member => member.isUntried && member.clusterId === undefined);
  }

  get #own(): readonly MemberReader[] {
    const id = this.#clusterId;
    return id === undefined ? [] : this.#members.filter(({ clusterId }) => clusterId === id);
  }

  get #healthy(): readonly MemberReader[] {
    return this.#own.filter(member => member.isHealthy);
  }

  /** Without a healthy member, a slow one serves clients better than none. */
  get #usable(): readonly MemberReader[] {
    const healthy = this.#healthy;
    return healthy.length > 0 ? healthy : this.#own.filter(member => member.isOverloaded);
  }

  /** Reads are linearizable, so the one that began last is not outdated by any that had ended. */
  get #latest(): Reading | undefined {
    const id = this.#usable[0]?.clusterId;
    const readings = this.#members
      .flatMap(({ reading }) => reading ?? [])
      .filter(({ view }) => view.clusterId === id);
    return readings.sort((a, b) => b.startedMs - a.startedMs)[0];
  }

  #errorOf({ url, clusterId, error }: MemberReader): string | undefined {
    if (clusterId === undefined || clusterId === this.#clusterId || this.#isIdentifying)
      return error && `${error.code}: ${error.message}`;
    return `CONFIG_INVALID: ${url} belongs to cluster ${clusterId.toString(16)}, and other endpoints of the ${this.#options.side} do not: list only one cluster`;
  }
}

async function stop(members: readonly MemberReader[]): Promise<void> {
  await Promise.all(members.map(member => member[Symbol.asyncDispose]()));
}
