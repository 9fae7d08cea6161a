import type { Member } from '../base/model/changes.ts';
import { repeat } from '../base/util/pause.ts';
import { type ClusterView, fetchMembers } from './discovery.ts';
import type { PeerHttp } from './peer-http.ts';
import type { PeerMember } from './types.ts';

const POLL_MS = 4_000;

interface MembersPollOptions {
  readonly http: PeerHttp;
  readonly clusterId: bigint;
  /** The members to query, in order, until one responds. */
  readonly peers: () => readonly PeerMember[];
  /**
   * A fallback for finding peer URLs, since all known members may have moved or been replaced while
   * disconnected.
   */
  readonly findPeers: () => Promise<readonly string[]>;
  readonly onMembers: (members: readonly Member[]) => void;
}

/**
 * Polls the source's member list every few seconds. The learner normally gets membership changes
 * from the log, but it cannot receive them from members that were added or moved while it was
 * disconnected, because it does not know where to dial them.
 */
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

  async poll(): Promise<void> {
    const { peers, findPeers, onMembers } = this.#options;
    const members =
      (await this.#fetchFromAny(peers())) ??
      (await this.#fetchFromAny(await findPeers().catch(() => [])));
    // The poller may have been stopped while the request was in flight.
    if (members !== undefined && !this.#abort.signal.aborted) onMembers(members);
  }

  /** @param targets members, or the URLs of unknown members */
  async #fetchFromAny(
    targets: readonly (PeerMember | string)[],
  ): Promise<readonly Member[] | undefined> {
    const { http, clusterId } = this.#options;
    const fetchFrom = async (target: PeerMember | string): Promise<ClusterView> =>
      fetchMembers(http, typeof target === 'string' ? target : await http.urlOf(target, clusterId));
    for (const target of targets) {
      const view = await fetchFrom(target).catch(() => undefined);
      // The address may now belong to another cluster.
      if (view?.clusterId === clusterId) return view.members;
    }
    return undefined;
  }
}
