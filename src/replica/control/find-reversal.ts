import { errorText } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { isVirtual } from '../../base/model/virtual-members.ts';
import { decidePrimary, unseen } from '../../clusters/primary/decide.ts';
import { findOwnRecord } from '../../clusters/primary/promoted-data.ts';
import { readClusterView } from '../../clusters/primary/read.ts';
import type { Context } from '../../config/context.ts';
import { standbyFilesOf } from '../../config/load.ts';
import {
  advertiseUrls,
  standbyAdvertiseUrls,
  switchoverAdvertiseUrls,
} from '../../config/own-urls.ts';
import type { ClusterView } from '../../transport/discovery.ts';
import { belongsTo, reservationIn } from '../member-lists/adoption-members.ts';
import { hasPublished } from '../member-lists/attributes.ts';
import { fetchInstance } from '../member-lists/instance-info.ts';
import { learnerIn } from '../member-lists/learner-mark.ts';
import { isOwn } from '../member-lists/own-members.ts';
import { findStrayMembers } from '../failback/stray-members.ts';
import { listStandby } from '../observe/locate-standby.ts';
import { openStandby } from '../observe/standby-client.ts';
import type { ClientPortsOptions } from '../peer/client-ports.ts';
import { openPeerClient } from '../peer/peer-client.ts';
import { withSourceAsStandby } from '../records/direction.ts';
import { isSyncerLearner } from '../records/dispute.ts';
import { urlsOf } from '../records/known-clusters.ts';
import {
  type PlannedCluster,
  RECOVERED_TERM_LIMIT,
  type SwitchoverPlan,
} from '../records/switchover-record.ts';
import { sourceIn } from '../standby-only/members.ts';
import { findPromotion, readView } from '../standby-only/promotion-key.ts';
import { collectResults } from '../standby-only/survey.ts';

/*
 * Recovers the direction of a pair whose data directories were lost while its roles were reversed.
 * The configured source must follow the configured standby, or have done so until its promotion. And
 * replication must have begun in that direction: the configured standby has etcd-syncer's learner, or a
 * primary record from its time as the primary, or the configured source names the learner that supplied
 * its data. Only the last survives a restore of the primary, which the guard before a reseeding then finds.
 * A configured source that was erased or restored proves nothing, so the configured standby must then have
 * both this instance's learner and the latest primary record.
 */

const REMOVED_LEARNER: Member = { id: 0n, name: '', peerUrls: [], clientUrls: [], isLearner: true };

/**
 * Returns a plan that stands for the lost switchover; undefined without proof. Changes nothing.
 *
 * @param context in the configured direction
 */
export async function findReversal(
  context: Context,
  signal: AbortSignal,
): Promise<SwitchoverPlan | undefined> {
  const { config, logger } = context;
  try {
    const standby = await listStandby(context);
    if (standby.members.some(isVirtual)) return undefined;
    const found = standby.members.find(isSyncerLearner);
    const learner = found ?? REMOVED_LEARNER;
    const reversed = { ...context, config: withSourceAsStandby(config) };
    const source = await listStandby(reversed);
    const isProven =
      isBeingAdopted(reversed, source) ||
      (source.members.some(isVirtual)
        ? (learnerIn(source.members) !== undefined ||
            (found !== undefined && sourceIn(source.members) === standby.clusterId)) &&
          (await awaitsThisInstance(reversed, source, signal))
        : ((found !== undefined || (await wasPrimaryEarlier(context, standby, reversed, source))) &&
            (await wasPromoted(reversed, source, standby.clusterId, learner))) ||
          (await hasLostItsStandby(context, standby, reversed, source)));
    if (!isProven) return undefined;
    return {
      source: planned(source, learner, switchoverAdvertiseUrls(config)),
      standby: planned(standby, learner, standbyAdvertiseUrls(config)),
      termLimit: RECOVERED_TERM_LIMIT,
    };
  } catch (error) {
    // The start continues in the configured direction, and reports a cluster that does not respond.
    logger.debug({ reason: errorText(error) }, 'could not check for reversed roles');
    return undefined;
  }
}

/** True if the destination's primary record names it, and it follows no other cluster. */
export async function isDestinationPrimary(context: Context): Promise<boolean> {
  using access = await openStandby(context);
  const destination = await readClusterView(access.client, context.config.checkpointPrefix);
  const { primary } = decidePrimary({ source: unseen(), destination });
  return primary === 'destination' && destination.follows.length === 0;
}

/**
 * Returns the source if a lost failback may have left it without a leader: it has virtual members, but
 * the destination has neither those nor the learner that would replicate in the other direction.
 */
export async function findFencedSource(context: Context): Promise<ClusterView | undefined> {
  const source = await findStrayMembers(context);
  if (source === undefined) return undefined;
  const { members } = await listStandby(context);
  return members.some(each => isVirtual(each) || isSyncerLearner(each)) ? undefined : source;
}

/**
 * Each cluster has its own ports for virtual members, so endpoints that were swapped by mistake do not
 * pass. Another running instance has the real record, and sends it.
 */
async function awaitsThisInstance(
  { config, logger }: Context,
  { clusterId, members }: ClusterView,
  signal: AbortSignal,
): Promise<boolean> {
  const virtual = members.filter(isVirtual);
  if (!virtual.some(member => isOwn(member, standbyAdvertiseUrls(config)))) return false;
  if (!config.ha) return true;
  using peers = await openPeerClient(standbyFilesOf(config), logger);
  const asked = urlsOf(virtual, 'peerUrls').map(url =>
    fetchInstance(peers.http, url, clusterId, signal),
  );
  return (await collectResults(asked)).values.length === 0;
}

/** Any host may fail back, but only the learner's own continues a rehearsal. */
async function wasPromoted(
  context: Context,
  view: ClusterView,
  sourceId: bigint,
  learner: Member,
): Promise<boolean> {
  const key = await atClientPorts(context, view, ports => findPromotion(context, ports, sourceId));
  if (key === undefined) return false;
  return key.kind !== 'rehearsal' || isOwn(learner, advertiseUrls(context.config));
}

/** For an old primary whose learner has been removed: both have been promoted, and this one first. */
async function wasPrimaryEarlier(
  context: Context,
  standby: ClusterView,
  reversed: Context,
  source: ClusterView,
): Promise<boolean> {
  // A source with a learner is being replicated, or was until the destination's promotion.
  if (source.members.some(isSyncerLearner)) return false;
  const atSource = await atClientPorts(reversed, source, ports => readView(reversed, ports));
  const later = atSource && findOwnRecord(atSource, standby.clusterId);
  if (later === undefined) return false;
  const atStandby = await atClientPorts(context, standby, ports => readView(context, ports));
  const earlier = atStandby && findOwnRecord(atStandby, source.clusterId);
  return earlier !== undefined && earlier.epoch < later.epoch;
}

/** Only an adoption in the reversed direction reserves the configured source, and at these ports. */
function isBeingAdopted({ config }: Context, view: ClusterView): boolean {
  const reservation = view.members.some(isVirtual) ? undefined : reservationIn(view);
  return reservation !== undefined && isOwn(reservation, standbyAdvertiseUrls(config));
}

/** Nothing is overwritten on this evidence: the former standby is adopted only if it is empty. */
async function hasLostItsStandby(
  context: Context,
  standby: ClusterView,
  reversed: Context,
  source: ClusterView,
): Promise<boolean> {
  const learners = standby.members.filter(isSyncerLearner);
  const hasOwn = learners.some(learner => isOwn(learner, advertiseUrls(context.config)));
  if (!hasOwn || source.members.some(isSyncerLearner)) return false;
  const atStandby = await atClientPorts(context, standby, ports => readView(context, ports));
  const atSource = await atClientPorts(reversed, source, ports => readView(reversed, ports));
  if (atStandby === undefined || atSource === undefined) return false;
  const [latest] = [...atStandby.records, ...atSource.records].sort((a, b) => b.epoch - a.epoch);
  return latest?.primary === standby.clusterId && source.clusterId !== standby.clusterId;
}

/** @param context one in which that cluster is the standby */
async function atClientPorts<T>(
  { config, logger }: Context,
  view: ClusterView,
  read: (ports: ClientPortsOptions) => Promise<T>,
): Promise<T> {
  using peers = await openPeerClient(standbyFilesOf(config), logger);
  return await read({
    members: view.members.filter(hasPublished),
    http: peers.http,
    peerTls: peers.tls,
  });
}

/** Only the URLs of removed members are still read, so those members borrow the learner's ID. */
function planned(
  { clusterId, members }: ClusterView,
  learner: Member,
  virtualUrls: readonly string[],
): PlannedCluster {
  const removed = { ...learner, isLearner: false, peerUrls: virtualUrls };
  const [first = removed, ...others] = members.filter(isVirtual);
  const reservation = reservationIn({ clusterId, members });
  const isAdded = (member: Member): boolean =>
    isVirtual(member) || (reservation !== undefined && belongsTo(reservation, member));
  const real = members.filter(member => !(member.isLearner || isAdded(member)));
  return { clusterId, real, virtual: [first, ...others], learner };
}
