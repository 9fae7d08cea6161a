import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { Member } from '../../base/model/changes.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { pause } from '../../base/util/pause.ts';
import type { Context } from '../../config/context.ts';
import { hasPublished } from '../member-lists/attributes.ts';
import { hasPromotionMark, standbyOnlyMarkIn } from '../member-lists/promotion-mark.ts';
import { quorumOf } from '../core/adoption.ts';
import { isStandbyReplaced } from '../observe/replaced-standby.ts';
import { CONFIRM_MS } from '../observe/standby-members.ts';
import {
  openPeerClient,
  type PeerSettings,
  sourcePeerSettings,
  standbyPeerSettings,
} from '../peer/peer-client.ts';
import { PeerPorts } from '../peer/peer-ports.ts';
import { isMarkedPromoted } from '../records/end-markers.ts';
import { urlsOf } from '../records/known-clusters.ts';
import { readRecordSummary } from '../records/leader-record.ts';
import type { PlannedCluster, SwitchoverPlan } from '../records/switchover-record.ts';
import { namesOf } from '../standby-only/members.ts';

/*
 * Either outcome of a switchover makes one cluster writable. While it is interrupted, an operator
 * may choose the other one, by a failover, a restore or `etcd --force-new-cluster`. These checks keep
 * the switchover from then creating a second primary. Their context is that of the old direction.
 */

/** Short, because clients may be waiting, and the cluster may be gone for good. */
const TIMEOUT_MS = 1_000;
const POLL_MS = 500;

/** What the addresses of a cluster's real members have answered. */
interface Answers {
  /** The voters that each responding member lists. */
  readonly lists: readonly (readonly Member[])[];
  /** The members at whose address another cluster responds. */
  readonly replaced: readonly Member[];
}

/** True if a promotion of the standby has begun, in any process or by hand. */
export async function isStandbyPromoted(
  context: Context,
  plan: SwitchoverPlan,
  signal: AbortSignal,
): Promise<boolean> {
  const { config, logger } = context;
  const { standby } = plan;
  const { dataDir } = config;
  if (await isMarkedPromoted(dataDir)) return true;
  if ((await readRecordSummary(dataDir.standby))?.endReason !== undefined) return true;
  const { lists } = await askMembers(standby, standbyPeerSettings(config), logger);
  if (!lists.some(voters => isIndependent(standby, voters))) return false;
  return !(await isPlannedStandbyReplaced(context, plan, signal));
}

/**
 * Waits while `promote --standby-only` works on either cluster. Returns true if the standby then has
 * no virtual members.
 */
export async function awaitOtherPromotion(
  { config, logger }: Context,
  { source, standby }: SwitchoverPlan,
  signal: AbortSignal,
): Promise<boolean> {
  for (; ; await pause(POLL_MS, signal)) {
    const [atSource, atStandby] = await Promise.all([
      askMembers(source, sourcePeerSettings(config), logger),
      askMembers(standby, standbyPeerSettings(config), logger),
    ]);
    if (standbyOnlyMarkIn([...atSource.lists, ...atStandby.lists].flat()) === undefined)
      return atStandby.lists.some(voters => countVirtual(standby, voters) === 0);
  }
}

/**
 * Returns true if the fenced source has been made a primary again, or replaced by another cluster, and
 * the standby has not been promoted. If both are primaries already, the switchover completes, so that a
 * failback can follow. Throws SWITCHOVER_FAILED if either cluster is in between.
 */
export async function isSourceRevived(
  { config, logger }: Context,
  { source, standby }: SwitchoverPlan,
  signal: AbortSignal,
): Promise<boolean> {
  const isRevived = ({ lists, replaced }: Answers): boolean =>
    replaced.length > 0 || lists.some(voters => isIndependent(source, voters));
  const first = await askMembers(source, sourcePeerSettings(config), logger);
  if (!isRevived(first)) return false;
  // A member that has just started serves old lists.
  await pause(CONFIRM_MS, signal);
  const later = await askMembers(source, sourcePeerSettings(config), logger);
  if (later.lists.length > 0 && !isRevived(later)) return false;
  for (; ; await pause(POLL_MS, signal)) {
    const { lists, replaced } = await askMembers(standby, standbyPeerSettings(config), logger);
    if (lists.some(voters => countVirtual(standby, voters) === 0)) return false;
    if (lists.some(voters => isIndependent(standby, voters))) throw halfPromoted();
    if (lists.length + replaced.length >= quorumOf(standby.real.length)) break;
  }
  // A rollback can end only once a majority of the members has been released or replaced.
  const { replaced } = isRevived(later) ? later : first;
  if (replaced.length > 0 && replaced.length < quorumOf(source.real.length))
    throw partlyReplaced(replaced);
  return true;
}

/** True if the standby has been erased or restored. */
export async function isPlannedStandbyReplaced(
  { config, logger }: Context,
  { standby: { clusterId, real, virtual } }: SwitchoverPlan,
  signal: AbortSignal,
): Promise<boolean> {
  using client = await openPeerClient(standbyPeerSettings(config), logger);
  const known = { clusterId, peerUrls: urlsOf(real, 'peerUrls'), virtualId: virtual[0].id };
  return await isStandbyReplaced(client.http, known, signal);
}

function halfPromoted(): SyncerError {
  const text =
    'the old primary has been promoted since the switchover was interrupted, so promoting the standby would create a second primary. Keep clients away from the standby, finish its promotion with `etcd-syncer promote --accept-loss --standby-only`, start etcd-syncer, and run `etcd-syncer failback` to overwrite it';
  return new SyncerError('SWITCHOVER_FAILED', text);
}

function partlyReplaced(members: readonly Member[]): SyncerError {
  const text = `another cluster responds in place of the old primary's ${namesOf(members)}, so finishing the switchover could create a second primary. Unless clients use that cluster, stop it. If they do, run \`etcd-syncer reset\` at every instance. Then start etcd-syncer again`;
  return new SyncerError('SWITCHOVER_FAILED', text);
}

/** True if the list lets the real members elect a leader, or is about to. */
function isIndependent(cluster: PlannedCluster, voters: readonly Member[]): boolean {
  return 2 * countVirtual(cluster, voters) <= voters.length || hasPromotionMark(voters);
}

function countVirtual({ real }: PlannedCluster, voters: readonly Member[]): number {
  return voters.filter(each => !(hasPublished(each) || real.some(({ id }) => id === each.id)))
    .length;
}

async function askMembers(
  { clusterId, real }: PlannedCluster,
  settings: PeerSettings,
  logger: Logger,
): Promise<Answers> {
  using client = await openPeerClient(settings, logger);
  const ports = new PeerPorts(client.http, clusterId, logger);
  const timeout = AbortSignal.timeout(TIMEOUT_MS);
  const ask = async (member: Member): Promise<readonly Member[] | 'replaced' | 'silent'> => {
    try {
      return (await orAborted(ports.listAt(member), timeout)).filter(each => !each.isLearner);
    } catch (error) {
      logger.debug({ reason: errorText(error) }, 'could not read the member list');
      return toSyncerError(error).code === 'PEER_CLUSTER_MISMATCH' ? 'replaced' : 'silent';
    }
  };
  const answers = await Promise.all(real.map(ask));
  return {
    lists: answers.filter(answer => typeof answer !== 'string'),
    replaced: real.filter((_, i) => answers[i] === 'replaced'),
  };
}
