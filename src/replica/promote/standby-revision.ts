import { errorText, Timeout } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { startTask } from '../../base/tasks.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { pause } from '../../base/util/pause.ts';
import type { Context } from '../../config/context.ts';
import { REVISION_METRIC } from '../../etcd/client/catch-up.ts';
import { requestId } from '../../learner/membership/request-id.ts';
import { numberedMark } from '../member-lists/promotion-mark.ts';
import { encodeName } from '../core/claim.ts';
import { readMetricAfter } from '../peer/applied-metrics.ts';
import { ClientPorts, type ClientPortsOptions } from '../peer/client-ports.ts';
import { PeerPorts } from '../peer/peer-ports.ts';
import type { ReplicaSession } from '../session/session.ts';

/** Short, because a firewall may drop the connections, and clients are waiting. */
const CONNECT_TIMEOUT_MS = 1_000;
const POLL = { firstMs: 10, maxMs: 250 };

/**
 * Reads the standby's revision at the end of its log, however long the members take to apply that.
 *
 * @param hasMarked true once the promotion's mark is committed. Until then, members whose client
 *   ports are unreachable can only tell their current revision.
 */
export async function readStandbyRevision(
  context: Context,
  session: ReplicaSession,
  hasMarked: boolean,
  signal: AbortSignal,
): Promise<number> {
  const { clientPorts, node, hashes } = session;
  const { leader } = node;
  // The others may still have a rehearsal's log, with higher indexes.
  const following = clientPorts.members.filter(({ id }) => leader.isFollowing(id));
  const options = following.length > 0 ? { ...clientPorts, members: following } : clientPorts;
  const index = hasMarked || leader.isLeading ? leader.lastIndex : 0;
  const revision = await readRevisionAfter(context, options, index, signal);
  if (revision !== undefined) return revision;
  const member = hasMarked ? await findApplied(context, session, signal) : undefined;
  return await orAborted(hashes.highestRevision(member && [member]), signal);
}

/**
 * Reads the revision from the /metrics page of the first member that has applied entry `index`.
 * Returns undefined if most client ports are unreachable. The peer ports have the revision too, but
 * only with a hash of the whole database, which does not wait for any entry.
 */
export async function readRevisionAfter(
  context: Context,
  options: ClientPortsOptions,
  index: number,
  signal: AbortSignal,
): Promise<number | undefined> {
  using ports = new ClientPorts(context, options);
  const done = new AbortController();
  const until = AbortSignal.any([signal, done.signal]);
  const timer = setTimeout(() => done.abort(new Timeout(CONNECT_TIMEOUT_MS)), CONNECT_TIMEOUT_MS);
  let reached = 0;
  const read = async (member: Member): Promise<number> => {
    const [port] = await ports.findFor(member);
    if (++reached > options.members.length / 2) clearTimeout(timer);
    return await readMetricAfter(port, index, REVISION_METRIC, until);
  };
  try {
    return await orAborted(Promise.any(options.members.map(read)), until);
  } catch (error) {
    signal.throwIfAborted();
    context.logger.info({ reason: errorText(error) }, 'could not read the revision from /metrics');
    return undefined;
  } finally {
    clearTimeout(timer);
    done.abort();
  }
}

/**
 * Finds a member that has applied the whole log, through the peer ports alone: it lists a mark that
 * is appended now. Returns undefined once the leadership passes to a real member.
 */
export async function findApplied(
  { logger }: Context,
  { node, cluster, clientPorts, learner }: ReplicaSession,
  signal: AbortSignal,
): Promise<Member | undefined> {
  using _ = startTask('waiting for the standby to load its data and apply its log');
  const [own] = cluster.virtual;
  const name = numberedMark(learner.clusterId, node.leader.lastIndex);
  await node.promotion.commitFirst(
    () => encodeName({ ...own, name }, requestId(own.id)),
    signal,
    0,
  );
  const ports = new PeerPorts(clientPorts.http, cluster.clusterId, logger);
  const found = new AbortController();
  const until = AbortSignal.any([signal, found.signal]);
  const poll = async (member: Member): Promise<Member | undefined> => {
    for (let polls = 1; !node.isTransferringLeadership; polls += 1) {
      // The session reports a member that is down.
      const listed = await ports.listAt(member).catch(() => []);
      if (listed.some(each => each.name === name)) return member;
      await pause(Math.min(POLL.maxMs, polls * POLL.firstMs), until);
    }
    return undefined;
  };
  return await Promise.race(cluster.real.map(poll)).finally(() => found.abort());
}
