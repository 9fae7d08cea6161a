import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { Member } from '../../base/model/changes.ts';
import { isVirtual } from '../../base/model/virtual-members.ts';
import { mostSettled } from '../../base/util/most-settled.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { withTimeout } from '../../base/util/pause.ts';
import { required } from '../../base/util/required.ts';
import { askPeers, STRAGGLER_MS } from '../../transport/discovery.ts';
import { withoutForeign } from '../../transport/foreign-peers.ts';
import type { PeerHttp } from '../../transport/peer-http.ts';
import { hasPublished } from '../member-lists/attributes.ts';
import { withoutOutdated } from '../member-lists/removals.ts';
import { byAgreement } from '../member-lists/standby-cluster.ts';
import { PeerPorts } from '../peer/peer-ports.ts';
import { isMajority, namesOf, type Voters, votersIn } from './members.ts';

/** Short, because in a disaster no response comes. Raft still protects a leader that is slower. */
const PROBE_MS = 300;

/** What a cluster's peer ports say about it. */
export interface Survey extends Voters {
  readonly ports: PeerPorts;
  /** A majority of the real members. */
  readonly responding: readonly Member[];
  /** The entries of all their lists. */
  readonly listed: readonly Member[];
  /** The virtual members that none of them has removed. */
  readonly remaining: readonly Member[];
}

/**
 * Finds a cluster from any of its peer URLs. Throws PEER_UNREACHABLE unless a majority responds.
 *
 * @param earlier see `votersIn`
 */
export async function surveyCluster(
  http: PeerHttp,
  urls: readonly string[],
  logger: Logger,
  earlier?: Voters,
): Promise<Survey> {
  const asked = await collectResults(askPeers(http, urls));
  const given = withoutForeign(asked.values);
  const [first] = byAgreement(given);
  if (first === undefined) throw asked.errors[0];
  if (given.some(({ clusterId }) => clusterId !== first.clusterId))
    throw new SyncerError('CONFIG_INVALID', `${urls.join(', ')} belong to different clusters`);

  if (!given.some(({ members }) => members.some(each => hasPublished(each) || isVirtual(each))))
    throw new SyncerError(
      'STANDBY_MEMBERS',
      `${urls.join(', ')} has never had a leader, and so has no data: if other members were seeded, pass their URLs`,
    );

  const ports = new PeerPorts(http, first.clusterId, logger);
  const { real } = votersIn(
    [first, ...given].map(({ members }) => members),
    earlier,
  );
  const { values: views, errors } = await collectResults(
    real.map(async at => ({ at, members: await ports.listAt(at) })),
  );
  const current = await withoutOutdated(views, ({ at }, id) => ports.hasRemoved(at, id));
  const outdated = views.filter(view => !current.includes(view));
  const lists = [...byAgreement(current), ...outdated, first].map(({ members }) => members);
  const voters = votersIn(lists, earlier);
  const responding = voters.real.filter(({ id }) => views.some(({ at }) => at.id === id));
  if (!isMajority(responding.length, voters)) {
    const silent = namesOf(voters.real.filter(member => !responding.includes(member)));
    const text = `most members have to run, but ${silent} did not respond (${errorText(errors[0])}): start them or, if they are lost, see "Most members are lost" in docs/4-recover/troubleshooting.md`;
    throw new SyncerError('PEER_UNREACHABLE', text);
  }

  const isRemoved = async ({ id }: Member): Promise<boolean> => {
    const lacking = views.filter(({ members }) => !members.some(member => member.id === id));
    return (await Promise.all(lacking.map(({ at }) => ports.hasRemoved(at, id)))).includes(true);
  };
  const removed = await Promise.all(voters.virtual.map(isRemoved));
  const remaining = voters.virtual.filter((_, i) => !removed[i]);
  return { ...voters, ports, responding, listed: lists.flat(), remaining };
}

/** True if the members serve linearizable reads, whether one of them leads or etcd-syncer does. */
export async function hasLeader(
  { ports, responding }: Survey,
  signal: AbortSignal,
): Promise<boolean> {
  const reads = responding.map(member => ports.awaitApplied(member).then(() => true));
  return (await firstWithin(reads, signal)) ?? false;
}

/** Returns a virtual member at whose address an etcd-syncer listens for this cluster. */
export async function findListener(
  { ports, responding, remaining }: Survey,
  signal: AbortSignal,
): Promise<Member | undefined> {
  const { id } = required(responding[0], 'a responding member');
  return await firstWithin(
    remaining.map(virtual => ports.requirePeer(virtual, id).then(() => virtual)),
    signal,
  );
}

/** Returns the first success, or undefined if there is none soon. */
export async function firstWithin<T>(
  probes: readonly Promise<T>[],
  signal: AbortSignal,
): Promise<T | undefined> {
  return await orAborted(Promise.any(probes), withTimeout(signal, PROBE_MS)).catch(
    () => void signal.throwIfAborted(),
  );
}

/** Waits for most of the requests, and briefly for the others. */
export async function collectResults<T>(
  requests: readonly Promise<T>[],
): Promise<{ values: T[]; errors: unknown[] }> {
  const results = await mostSettled(requests, STRAGGLER_MS);
  return {
    values: results.flatMap(result => (result.status === 'fulfilled' ? [result.value] : [])),
    errors: results.flatMap(result => (result.status === 'rejected' ? [result.reason] : [])),
  };
}
