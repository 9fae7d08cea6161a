import { errorText } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { Member } from '../../base/model/changes.ts';
import { isVirtual } from '../../base/model/virtual-members.ts';
import { EntryType } from '../../etcd/wire/types.ts';
import { requestId } from '../../learner/membership/request-id.ts';
import { ownMember } from '../../learner/membership/source-members.ts';
import type { ClusterView } from '../../transport/discovery.ts';
import type { PeerHttp } from '../../transport/peer-http.ts';
import { encodeNoOp } from '../core/adoption.ts';
import { PeerPorts } from '../peer/peer-ports.ts';

/**
 * A member that has missed a failover gets a snapshot far beyond its log. etcd updates its applied
 * index only with the next entry, and until then rejects requests as "too many", even the one that it
 * needs to start serving. An idle cluster has no next entry, so this class proposes one.
 */
export class LateMembers {
  readonly #logger: Logger;
  /** The peer URLs of the members that have been down, until they have had their entry. */
  readonly #absent = new Set<string>();

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  /**
   * Call this for each poll of a cluster that is or was a standby. Never rejects.
   *
   * @param view undefined if the member has not responded
   */
  async polled(http: PeerHttp, url: string, view: ClusterView | undefined): Promise<void> {
    if (view === undefined) this.#absent.add(url);
    if (view === undefined || view.members.some(isVirtual) || !this.#absent.delete(url)) return;
    const member = ownMember(view.members, [url]);
    try {
      if (member) await appendEntry(new PeerPorts(http, view.clusterId, this.#logger), member);
    } catch (error) {
      this.#absent.add(url);
      this.#logger.debug({ url, reason: errorText(error) }, 'a member has not caught up yet');
    }
  }
}

async function appendEntry(ports: PeerPorts, member: Member): Promise<void> {
  await ports.awaitApplied(member);
  const data = encodeNoOp(requestId(0n));
  await ports.propose(member, [{ type: EntryType.Normal, term: 0, index: 0, data }]);
}
