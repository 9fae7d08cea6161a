import { errorText } from '../base/errors/errors.ts';
import { mostSettled } from '../base/util/most-settled.ts';
import { repeat } from '../base/util/pause.ts';
import { type PeerHttp, peerUrl } from './peer-http.ts';
import type { PeerMember, TransportEvents } from './types.ts';

const POLL_MS = 4_000;
const SERVER_VERSION = /^\d{1,5}\.\d{1,5}\.\d{1,5}$/;

/**
 * Polls and caches the etcd versions of the source's members. The leader derives the cluster
 * version from every member's /version, including the learner's. etcd-syncer's peer port serves the
 * leader's own response verbatim, from memory, so the learner never blocks an upgrade or downgrade
 * and never keeps the leader waiting.
 */
export class VersionCache {
  readonly #http: PeerHttp;
  readonly #clusterId: bigint | undefined;
  readonly #peers: () => readonly PeerMember[];
  readonly #events: Pick<TransportEvents, 'onVersions'>;
  /** Each member's /version response. */
  readonly #bodies = new Map<bigint, string>();
  /** The version of each member, as N.N.N. */
  readonly #versions = new Map<bigint, string>();
  #leader = 0n;
  #failure = 'no members are known';
  readonly #abort = new AbortController();

  constructor(
    http: PeerHttp,
    peers: () => readonly PeerMember[],
    events: Pick<TransportEvents, 'onVersions'>,
    clusterId?: bigint,
  ) {
    this.#clusterId = clusterId;
    this.#http = http;
    this.#peers = peers;
    this.#events = events;
  }

  get leader(): bigint {
    return this.#leader;
  }

  set leader(id: bigint) {
    this.#leader = id;
  }

  /** The reason for the most recent failed /version request. */
  get failure(): string {
    return this.#failure;
  }

  /**
   * The body to serve for /version: the leader's, or any member's while the leader's is unknown.
   */
  get body(): string | undefined {
    return this.#bodies.get(this.#leader) ?? this.#bodies.values().next().value;
  }

  /** The value for the X-Server-Version header, which must always be a plain N.N.N. */
  get serverVersion(): string | undefined {
    return this.#versions.get(this.#leader) ?? this.#versions.values().next().value;
  }

  versionOf(id: bigint): string | undefined {
    return this.#versions.get(id);
  }

  /**
   * Records the version from a member's header. A member that restarts on another release sends it
   * before its first entry, whereas the next poll may be seconds away.
   */
  learnVersion(id: bigint, version: unknown): void {
    const server = plainVersion(version);
    if (server === undefined || server === this.#versions.get(id)) return;
    this.#versions.set(id, server);
    this.#events.onVersions(new Map(this.#versions));
  }

  /**
   * Queries all members once. Returns true if any member's version is known.
   *
   * @param stragglerMs how long to wait for the rest once most queries have ended
   */
  async poll(stragglerMs = Number.POSITIVE_INFINITY): Promise<boolean> {
    await mostSettled(
      this.#peers().map(peer => this.#fetchVersion(peer)),
      stragglerMs,
    );
    // Get the peers again: a member that joined in the meantime may already have reported its
    // version.
    const peers = this.#peers();
    for (const id of this.#versions.keys()) {
      if (peers.some(peer => peer.id === id)) continue;
      this.#bodies.delete(id);
      this.#versions.delete(id);
    }
    // The cache may have been stopped while the requests were in flight.
    if (!this.#abort.signal.aborted) this.#events.onVersions(new Map(this.#versions));
    return this.#versions.size > 0;
  }

  async run(): Promise<void> {
    await repeat(() => this.poll(), POLL_MS, this.#abort.signal);
  }

  stop(): void {
    this.#abort.abort();
  }

  /**
   * A member that does not respond keeps its last known version, which it will most likely come
   * back with.
   */
  async #fetchVersion(peer: PeerMember): Promise<void> {
    const body = await this.#fetchBody(peer);
    const server = serverVersion(body);
    if (server === undefined) return;
    this.#bodies.set(peer.id, body);
    this.#versions.set(peer.id, server);
  }

  /** Returns the response body, or '' if the request fails. */
  async #fetchBody(peer: PeerMember): Promise<string> {
    try {
      const url = peerUrl(await this.#http.urlOf(peer, this.#clusterId), '/version');
      const { status, body } = await this.#http.get(url);
      if (status === 200) return body.toString('utf8');
      this.#failure = `${url} returned status ${status}`;
    } catch (error) {
      this.#failure = errorText(error);
    }
    return '';
  }
}

export function serverVersion(body: string): string | undefined {
  try {
    const { etcdserver } = JSON.parse(body) as { etcdserver?: unknown };
    return plainVersion(etcdserver);
  } catch {
    return undefined;
  }
}

/** Returns N.N.N without a suffix such as -rc.1, or undefined if the value is not a version. */
function plainVersion(version: unknown): string | undefined {
  if (typeof version !== 'string') return undefined;
  const plain = version.split(/[-+]/, 1)[0] ?? '';
  return SERVER_VERSION.test(plain) ? plain : undefined;
}
