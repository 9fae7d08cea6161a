import { errorText } from '../base/errors/errors.ts';
import type { Logger } from '../base/logger.ts';
import { fetchMembers } from '../transport/discovery.ts';
import type { PeerHttp } from '../transport/peer-http.ts';
import { isSameSet, judgeStandby, type StandbyCluster } from './cluster.ts';

export interface MembersWatchOptions {
  readonly http: PeerHttp;
  readonly cluster: StandbyCluster;
  /** --standby-peers */
  readonly peers: readonly string[];
  readonly source: bigint;
  /** Returns true when a member follows our log: other members may have an old list of members. */
  readonly isFollowing: (member: bigint) => boolean;
  readonly logger: Logger;
}

/** Notices that the standby has other members than we know, after `etcdctl member add` for example. */
export class MembersWatch {
  readonly #options: MembersWatchOptions;

  constructor(options: MembersWatchOptions) {
    this.#options = options;
  }

  /**
   * Returns the standby as all following members list it; undefined = it is unchanged, or they do not agree yet. Never
   * rejects.
   */
  async look(): Promise<StandbyCluster | undefined> {
    const { http, cluster, peers, source, isFollowing, logger } = this.#options;
    const asked = cluster.real.filter(({ id }) => isFollowing(id));
    try {
      const views = await Promise.all(
        asked.map(({ peerUrls: [url = ''] }) => fetchMembers(http, url)),
      );
      const [view] = views;
      const known = [...cluster.real, ...cluster.own];
      if (view === undefined || isSameSet(view.members, known)) return undefined;
      if (!views.every(({ members }) => isSameSet(members, view.members))) return undefined;
      return judgeStandby(view, peers, source);
    } catch (error) {
      logger.debug({ reason: errorText(error) }, 'members of the standby do not say who they are');
      return undefined;
    }
  }
}
