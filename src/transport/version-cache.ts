import { errorText } from '../base/errors/errors.ts';
import { repeat } from '../base/util/pause.ts';
import { type PeerHttp, peerUrl } from './peer-http.ts';
import type { PeerMember, TransportEvents } from './types.ts';

const POLL_MS = 4_000;
const SERVER_VERSION = /^\d{1,5}\.\d{1,5}\.\d{1,5}$/;

/**
 * Caches the versions that the members run. We answer /version with the leader's own answer, word for word, from memory:
 * so we hold back no upgrade and no downgrade, and never keep a leader waiting that asks us.
 */
export class VersionCache {
  readonly #http: PeerHttp;
  readonly #peers: () => readonly PeerMember[];
  readonly #events: Pick<TransportEvents, 'onVersions'>;
  /** Answers to /version. */
  readonly #bodies = new Map<bigint, string>();
  /** The version of each member, as N.N.N. */
  readonly #servers = new Map<bigint, string>();
  #leader = 0n;
  #failure = 'there is none';
  readonly #abort = new AbortController();

  constructor(
    http: PeerHttp,
    peers: () => readonly PeerMember[],
    events: Pick<TransportEvents, 'onVersions'>,
  ) {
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

  /** The reason why the last failed request for a version failed. */
  get failure(): string {
    return this.#failure;
  }

  /** The body of our /version: the leader's, or any member's as long as the leader's is unknown. */
  get body(): string | undefined {
    return this.#bodies.get(this.#leader) ?? this.#bodies.values().next().value;
  }

  /** N.N.N for the X-Server-Version header, which must never be anything else. */
  get serverVersion(): string | undefined {
    return this.#servers.get(this.#leader) ?? this.#servers.values().next().value;
  }

  versionOf(id: bigint): string | undefined {
    return this.#servers.get(id);
  }

  /**
   * Takes the version that a member has named in a header. A member that comes back as another release names it before
   * its first entry; the next poll may be seconds away.
   */
  learnVersion(id: bigint, version: unknown): void {
    const server = plainVersion(version);
    if (server === undefined || server === this.#servers.get(id)) return;
    this.#servers.set(id, server);
    this.#events.onVersions(new Map(this.#servers));
  }

  /** Asks all members once; true when any has answered. */
  async poll(): Promise<boolean> {
    await Promise.all(this.#peers().map(peer => this.#ask(peer)));
    // Read the peers again: a member that has joined meanwhile may already have reported its version.
    const peers = this.#peers();
    for (const id of this.#servers.keys()) {
      if (peers.some(peer => peer.id === id)) continue;
      this.#bodies.delete(id);
      this.#servers.delete(id);
    }
    // We may have been stopped while waiting for the answers.
    if (!this.#abort.signal.aborted) this.#events.onVersions(new Map(this.#servers));
    return this.#servers.size > 0;
  }

  async run(): Promise<void> {
    await repeat(() => this.poll(), POLL_MS, this.#abort.signal);
  }

  stop(): void {
    this.#abort.abort();
  }

  /** A member that does not answer keeps its last known version: it most likely comes back with it. */
  async #ask(peer: PeerMember): Promise<void> {
    for (const url of peer.peerUrls) {
      const body = await this.#bodyOf(peerUrl(url, '/version'));
      const server = serverVersion(body);
      if (server === undefined) continue;
      this.#bodies.set(peer.id, body);
      this.#servers.set(peer.id, server);
      return;
    }
  }

  /** The body of the answer; empty when the request fails. */
  async #bodyOf(url: string): Promise<string> {
    try {
      const { status, body } = await this.#http.get(url);
      if (status === 200) return body.toString('utf8');
      this.#failure = `${url} answers with status ${status}`;
    } catch (error) {
      this.#failure = errorText(error);
    }
    return '';
  }
}

function serverVersion(body: string): string | undefined {
  try {
    const { etcdserver } = JSON.parse(body) as { etcdserver?: unknown };
    return plainVersion(etcdserver);
  } catch {
    return undefined;
  }
}

/** N.N.N without a suffix such as -rc.1; undefined for anything that is no version. */
function plainVersion(version: unknown): string | undefined {
  if (typeof version !== 'string') return undefined;
  const plain = version.split(/[-+]/, 1)[0] ?? '';
  return SERVER_VERSION.test(plain) ? plain : undefined;
}
