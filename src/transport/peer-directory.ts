import { SyncerError } from '../base/errors/errors.ts';
import type { Member } from '../base/model/changes.ts';
import { identifyMember, likeliestFirst } from './identify-member.ts';
import { parseMembers } from './parse-members.ts';
import type { PeerMember, PeerRequests } from './types.ts';

/** Limits the warnings that a URL without a stable identity causes in the members' logs. */
const IDENTIFY_AGAIN_MS = 60_000;
/** Far more than a cluster has. A list from the network must not cause unlimited requests. */
const MAX_GUESSES = 32;

/** The URL answers, but not as the expected member. */
export class WrongServerError extends SyncerError {
  constructor(url: string, { id }: PeerMember) {
    super('PEER_UNREACHABLE', `${url} does not lead to member ${id.toString(16)}`, { url });
  }
}

interface Identity {
  readonly askedMs: number;
  readonly answer: Promise<void>;
  /** undefined while the answer is pending, and if the URL reaches no single member. */
  id?: bigint | undefined;
}

/**
 * Knows which member each configured peer URL reaches. A member may be unreachable at the URLs that
 * it advertises: they may be container names, or private addresses behind a line that has failed.
 */
export class PeerDirectory {
  readonly #http: PeerRequests;
  readonly #configured: () => readonly string[];
  /** Of the URLs that no member advertises. */
  readonly #identities = new Map<string, Identity>();
  #members: readonly PeerMember[] = [];

  /** @param configured returns --source-peers or --standby-peers */
  constructor(http: PeerRequests, configured: () => readonly string[]) {
    this.#http = http;
    this.#configured = configured;
  }

  /** Returns the URLs that reach the member or may do so, best first: the configured ones lead. */
  urlsOf(member: PeerMember): string[] {
    // A new member may have taken over the address of any other.
    const isNew = !this.#members.some(({ id }) => id === member.id);
    return [...new Set([...this.#configured(), ...member.peerUrls])].filter(
      url => isNew || this.isKnownFor(member, url) || this.#ownerOf(url) === undefined,
    );
  }

  isKnownFor(member: PeerMember, url: string): boolean {
    return member.peerUrls.includes(url) || this.#ownerOf(url) === member.id;
  }

  /** Returns the configured URLs that the member advertises, which need no identification. */
  advertisedAndConfigured({ peerUrls }: PeerMember): string[] {
    return this.#configured().filter(url => peerUrls.includes(url));
  }

  /** Rejects unless the URL leads to the member now. Throws WrongServerError, PEER_* or TLS_*. */
  async verify(url: string, member: PeerMember, clusterId: bigint | undefined): Promise<void> {
    const response = await this.#http.get(new URL('/members', url).href);
    const isEtcd = response.status === 200 && /^[0-9a-f]{1,16}$/.test(response.clusterId ?? '');
    // From this host, a private address may lead to another cluster.
    const found = isEtcd ? BigInt(`0x${response.clusterId}`) : undefined;
    if (found === undefined || found !== (clusterId ?? found))
      throw new WrongServerError(url, member);
    const text = response.body.toString('utf8').trim();
    // A member that was restarted before it received any entry lists no members.
    const members = text === 'null' ? [] : parseMembers(text, url);
    if (members.length === 0 && this.isKnownFor(member, url)) return;
    if (!members.some(({ id }) => id === member.id)) throw new WrongServerError(url, member);
    this.#learn(members);
    if (!member.peerUrls.includes(url) && this.#advertiserOf(url) === undefined)
      await this.#identify(url, found, members);
    if (!this.isKnownFor(member, url)) throw new WrongServerError(url, member);
  }

  /** Call this if another member has answered at the URL, as happens behind a load balancer. */
  forget(url: string): void {
    const identity = this.#identities.get(url);
    if (identity !== undefined) identity.id = undefined;
  }

  #learn(members: readonly PeerMember[]): void {
    this.#members = members;
    for (const [url, { id }] of this.#identities)
      if (id !== undefined && !members.some(each => each.id === id)) this.#identities.delete(url);
  }

  #advertiserOf(url: string): bigint | undefined {
    return this.#members.find(({ peerUrls }) => peerUrls.includes(url))?.id;
  }

  #ownerOf(url: string): bigint | undefined {
    return this.#advertiserOf(url) ?? this.#identities.get(url)?.id;
  }

  async #identify(url: string, clusterId: bigint, members: readonly Member[]): Promise<void> {
    const askedMs = performance.now();
    const known = this.#identities.get(url);
    if (known && (known.id !== undefined || askedMs - known.askedMs < IDENTIFY_AGAIN_MS))
      return await known.answer;
    const answer = this.#ask(url, clusterId, members).then(
      id => {
        identity.id = id;
      },
      (error: unknown) => {
        this.#identities.delete(url);
        throw error;
      },
    );
    const identity: Identity = { askedMs, answer };
    this.#identities.set(url, identity);
    await answer;
  }

  async #ask(
    url: string,
    clusterId: bigint,
    members: readonly Member[],
  ): Promise<bigint | undefined> {
    const [voter, second] = members.filter(({ isLearner }) => !isLearner);
    if (second === undefined) return voter?.id;
    const guesses = likeliestFirst(url, this.#configured(), members).slice(0, MAX_GUESSES);
    return await identifyMember(this.#http, url, clusterId, guesses);
  }
}
