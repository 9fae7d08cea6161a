import { errorText } from '../base/errors/errors.ts';
import type { Logger } from '../base/logger.ts';
import type { PeerHttp } from '../transport/peer-http.ts';
import {
  classifyMembers,
  fetchStandbyMembers,
  hasSameMembers,
  type StandbyCluster,
} from './cluster.ts';

/**
 * Intervals between polls of the standby's member list: normally, and during a membership change.
 */
const MEMBERSHIP_POLL_MS = 10_000;
export const FAST_MEMBERSHIP_POLL_MS = 500;

export interface MembershipPollerOptions {
  readonly http: PeerHttp;
  readonly cluster: StandbyCluster;
  /** --standby-peers */
  readonly peers: readonly string[];
  readonly source: bigint;
  /**
   * Returns true if a member is following the leader's log. Other members may have a stale member
   * list.
   */
  readonly isFollowing: (member: bigint) => boolean;
  readonly logger: Logger;
}

/** Detects changes to the standby's membership, for example after `etcdctl member add`. */
export class MembershipPoller {
  readonly #options: MembershipPollerOptions;
  #polledMs = performance.now();
  #isPolling = false;

  constructor(options: MembershipPollerOptions) {
    this.#options = options;
  }

  async pollIfDue(isChanging: boolean): Promise<StandbyCluster | undefined> {
    const isDue = isChanging || performance.now() - this.#polledMs >= MEMBERSHIP_POLL_MS;
    if (this.#isPolling || !isDue) return undefined;
    this.#isPolling = true;
    const changed = await this.poll();
    this.#isPolling = false;
    this.#polledMs = performance.now();
    return changed;
  }

  /**
   * Returns the new membership once all following members agree on it; undefined if it is unchanged
   * or they still disagree. Never rejects.
   */
  async poll(): Promise<StandbyCluster | undefined> {
    const { http, cluster, peers, source, isFollowing, logger } = this.#options;
    const following = cluster.real.filter(({ id }) => isFollowing(id));
    try {
      const views = await Promise.all(
        following.map(async member => await fetchStandbyMembers(http, await http.urlOf(member))),
      );
      const [view] = views;
      const known = [...cluster.real, ...cluster.virtual];
      if (view === undefined || hasSameMembers(view.members, known)) return undefined;
      if (!views.every(({ members }) => hasSameMembers(members, view.members))) return undefined;
      return classifyMembers(view, peers, source);
    } catch (error) {
      logger.debug({ reason: errorText(error) }, "could not read the standby's member list");
      return undefined;
    }
  }
}
