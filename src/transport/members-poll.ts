import type { Member } from '../base/model/changes.ts';
import { repeat } from '../base/util/pause.ts';
import { fetchMembers } from './discovery.ts';
import type { PeerHttp } from './peer-http.ts';
import type { PeerMember } from './types.ts';

const POLL_MS = 4_000;

interface MembersPollOptions {
  readonly http: PeerHttp;
  readonly clusterId: bigint;
  /** The members to ask, in this order, until one answers. */
  readonly peers: () => readonly PeerMember[];
  /** Finds peer URLs in another way: all known members may have moved or been replaced while we did not hear them. */
  readonly findPeers: () => Promise<readonly string[]>;
  readonly onMembers: (members: readonly Member[]) => void;
}

/** Asks the source for its members every few seconds: changes made while we did not hear it may never reach us otherwise. */
export class MembersPoll {
  readonly #options: MembersPollOptions;
  readonly #abort = new AbortController();

  constructor(options: MembersPollOptions) {
    this.#options = options;
  }

  async run(): Promise<void> {
    await repeat(() => this.poll(), POLL_MS, this.#abort.signal);
  }

  stop(): void {
    this.#abort.abort();
  }

  /** Asks once. */
  async poll(): Promise<void> {
    const { peers, findPeers, onMembers } = this.#options;
    const members =
      (await this.#askAt(peers().flatMap(peer => peer.peerUrls))) ??
      (await this.#askAt(await findPeers().catch(() => [])));
    // We may have been stopped while waiting for the answer.
    if (members !== undefined && !this.#abort.signal.aborted) onMembers(members);
  }

  async #askAt(urls: readonly string[]): Promise<readonly Member[] | undefined> {
    for (const url of urls) {
      const view = await fetchMembers(this.#options.http, url).catch(() => undefined);
      // An address may have gone over to another cluster.
      if (view?.clusterId === this.#options.clusterId) return view.members;
    }
    return undefined;
  }
}
