import { errorText } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { pause } from '../../base/util/pause.ts';
import type { Context } from '../../config/context.ts';
import { encodeAddition } from '../../etcd/wire/conf-change.ts';
import { EntryType } from '../../etcd/wire/types.ts';
import { knowsMember } from '../../learner/membership/former-learner.ts';
import { requestId } from '../../learner/membership/request-id.ts';
import { openPeerClient, standbyPeerSettings } from '../peer/peer-client.ts';
import { PeerPorts } from '../peer/peer-ports.ts';
import type { PlannedCluster } from '../records/switchover-record.ts';

const RETRY_MS = 100;
/** The cluster may refuse the learner for good, because it has another. */
const TIMEOUT_MS = 5_000;

/**
 * Adds the planned learner to the promoted cluster, unless that has or has had it. A promotion from
 * an outdated record adds nothing: it lets the members elect their own leader. A source that has
 * never had the learner would later be taken for a restored one.
 */
export async function ensurePlannedLearner(
  { config, logger }: Context,
  { clusterId, real, learner }: PlannedCluster,
  signal: AbortSignal,
): Promise<void> {
  using peers = await openPeerClient(standbyPeerSettings(config), logger);
  const { http } = peers;
  const ports = new PeerPorts(http, clusterId, logger);
  const knowsLearner = async (member: Member): Promise<void> => {
    const url = await http.urlOf(member);
    const query = { clusterId, memberId: learner.id, laterMemberId: member.id };
    if (!(await knowsMember(http, url, query))) throw new Error(`${url} does not know the learner`);
  };
  const deadlineMs = performance.now() + TIMEOUT_MS;
  for (;;) {
    const failure = await Promise.any(real.map(knowsLearner)).then(() => undefined, errorText);
    if (failure === undefined) return;
    if (performance.now() >= deadlineMs) {
      logger.warn({ reason: failure }, 'could not add the learner to the new primary');
      return;
    }
    const data = encodeAddition(learner, requestId(learner.id));
    const entries = [{ type: EntryType.ConfChange, term: 0, index: 0, data }];
    for (const member of real) void ports.tryPropose(member, entries);
    await pause(RETRY_MS, signal);
  }
}
