import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { Member } from '../../base/model/changes.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { pause } from '../../base/util/pause.ts';
import type { Context } from '../../config/context.ts';
import { hasPublished } from '../cluster/attributes.ts';
import { hasPromotionMark, standbyOnlyMarkIn } from '../cluster/promotion-mark.ts';
import { quorumOf } from '../core/adoption.ts';
import { isStandbyReplaced } from '../membership/replaced-standby.ts';
import { CONFIRM_MS } from '../membership/standby-members.ts';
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

/*
 * Either outcome of a switchover makes one cluster writable. While it is interrupted, an operator
 * may choose the other one, by a failover or with `etcd --force-new-cluster`. These checks keep the
 * switchover from then creating a second primary. Their context is that of the old direction.
 */

/** Short, because clients may be waiting, and the cluster may be gone for good. */
const TIMEOUT_MS = 1_000;
const POLL_MS = 500;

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
  const lists = await readLists(standby, standbyPeerSettings(config), logger);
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
      readLists(source, sourcePeerSettings(config), logger),
      readLists(standby, standbyPeerSettings(config), logger),
    ]);
    if (standbyOnlyMarkIn([...atSource, ...atStandby].flat()) === undefined)
      return atStandby.some(voters => countVirtual(standby, voters) === 0);
  }
}

/**
 * Returns true if the fenced source has been made a primary again, and the standby can stay its
 * standby. If both are primaries already, the switchover completes, so that a failback can follow.
 * Throws SWITCHOVER_FAILED if the standby is in between.
 */
export async function isSourceRevived(
  { config, logger }: Context,
  { source, standby }: SwitchoverPlan,
  signal: AbortSignal,
): Promise<boolean> {
  const atSource = await readLists(source, sourcePeerSettings(config), logger);
  if (!atSource.some(voters => isIndependent(source, voters))) return false;
  // A member that has just started serves old lists.
  await pause(CONFIRM_MS, signal);
  const later = await readLists(source, sourcePeerSettings(config), logger);
  if (later.length > 0 && !later.some(voters => isIndependent(source, voters))) return false;
  for (; ; await pause(POLL_MS, signal)) {
    const lists = await readLists(standby, standbyPeerSettings(config), logger);
    if (lists.some(voters => countVirtual(standby, voters) === 0)) return false;
    if (lists.some(voters => isIndependent(standby, voters))) throw halfPromoted();
    if (lists.length >= quorumOf(standby.real.length)) return true;
  }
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

/** True if the list lets the real members elect a leader, or is about to. */
function isIndependent(cluster: PlannedCluster, voters: readonly Member[]): boolean {
  return 2 * countVirtual(cluster, voters) <= voters.length || hasPromotionMark(voters);
}

function countVirtual({ real }: PlannedCluster, voters: readonly Member[]): number {
  return voters.filter(each => !(hasPublished(each) || real.some(({ id }) => id === each.id)))
    .length;
}

/** Returns the voters that each responding member lists. */
async function readLists(
  { clusterId, real }: PlannedCluster,
  settings: PeerSettings,
  logger: Logger,
): Promise<(readonly Member[])[]> {
  using client = await openPeerClient(settings, logger);
  const ports = new PeerPorts(client.http, clusterId, logger);
  const timeout = AbortSignal.timeout(TIMEOUT_MS);
  const read = async (member: Member): Promise<readonly Member[] | undefined> => {
    try {
      return (await orAborted(ports.listAt(member), timeout)).filter(each => !each.isLearner);
    } catch (error) {
      logger.debug({ reason: errorText(error) }, 'could not read the member list');
      return undefined;
    }
  };
  return (await Promise.all(real.map(read))).filter(voters => voters !== undefined);
}
