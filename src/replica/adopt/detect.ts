import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { isVirtual } from '../../base/model/virtual-members.ts';
import { required } from '../../base/util/required.ts';
import type { Context } from '../../config/context.ts';
import type { Config } from '../../config/options.ts';
import { standbyAdvertiseUrls } from '../../config/own-urls.ts';
import { askPeers, type ClusterView } from '../../transport/discovery.ts';
import { withoutForeign } from '../../transport/foreign-peers.ts';
import type { PeerHttp } from '../../transport/peer-http.ts';
import { adoptionMembers, belongsTo, reservationIn } from '../member-lists/adoption-members.ts';
import { hasPublished } from '../member-lists/attributes.ts';
import { isOwn } from '../member-lists/own-members.ts';
import { byAgreement } from '../member-lists/standby-cluster.ts';
import { TERMS_PER_LEADERSHIP } from '../core/terms.ts';
import { PeerPorts } from '../peer/peer-ports.ts';
import type { AdoptionRecord } from '../records/adoption-record.ts';
import { isListed } from '../records/known-clusters.ts';
import { namesOf } from '../standby-only/members.ts';
import { collectResults } from '../standby-only/survey.ts';
import { waitingFor } from './refusals.ts';

/** How far the destination is on its way to being a standby, according to its member lists. */
export type Stage =
  | { readonly kind: 'standby'; readonly view: ClusterView }
  /**
   * `adoptionBlocker` is set if other members may still be a standby, so that it must not be
   * adopted.
   */
  | {
      readonly kind: 'ordinary';
      readonly view: ClusterView;
      readonly adoptionBlocker?: SyncerError;
    }
  /** This instance has begun to adopt it, and may have lost its record. */
  | {
      readonly kind: 'reserved';
      readonly view: ClusterView;
      readonly record: Omit<AdoptionRecord, 'sourceId'>;
    };

/**
 * Throws STANDBY_UNREACHABLE, or ADOPTION_WAITING while another process is adopting it.
 *
 * @param makeWay awaited in the latter case
 */
export async function detectStage(
  { config, logger }: Context,
  http: PeerHttp,
  makeWay?: () => Promise<void>,
): Promise<Stage> {
  const { standbyPeers } = config;
  const { values, errors } = await collectResults(askPeers(http, standbyPeers));
  const views = byAgreement(await withoutReleased(withoutForeign(values), http, logger));
  const [view] = views;
  if (view === undefined) {
    const text = `no standby member is reachable: ${errors.map(errorText).join('; ')}`;
    throw new SyncerError('STANDBY_UNREACHABLE', text);
  }
  // `discoverStandby` reports members of different clusters.
  const isMixed = views.some(({ clusterId }) => clusterId !== view.clusterId);
  const seeded = views.find(({ members }) => members.some(isVirtual));
  const reserved = views.find(reservationIn);
  if (!isMixed && reserved && !seeded)
    return await stageOfReserved(config, reserved, views.length, makeWay);
  if (isMixed || view === seeded || reservationIn(view) || isHandMade(config, view))
    return { kind: 'standby', view: seeded ?? view };

  const unlisted = standbyPeers.filter(url => !isListed(view.members, url));
  if (seeded === undefined && 2 * unlisted.length <= standbyPeers.length)
    return { kind: 'ordinary', view };
  const text = `${namesOf(view.members)}: some members run without the virtual members, while others may still have the standby's data. Start them with the standby's --initial-cluster. If the whole cluster is new, correct --standby-peers or delete ${config.dataDir.members}`;
  return { kind: 'ordinary', view, adoptionBlocker: new SyncerError('STANDBY_INDEPENDENT', text) };
}

/** Drops the views of members that have yet to apply a rollback, which removes the reservation last. */
async function withoutReleased(
  views: readonly ClusterView[],
  http: PeerHttp,
  logger: Logger,
): Promise<readonly ClusterView[]> {
  const [view, free] = [views.find(reservationIn), views.find(each => !reservationIn(each))];
  const id = view && reservationIn(view)?.id;
  if (id === undefined || free === undefined || free.clusterId !== view?.clusterId) return views;
  const ports = new PeerPorts(http, free.clusterId, logger);
  const { values } = await collectResults(
    free.members.filter(hasPublished).map(at => ports.hasRemoved(at, id)),
  );
  return values.includes(true) ? views.filter(each => reservationIn(each)?.id !== id) : views;
}

/** True if its --initial-cluster has virtual members, which look like servers that have not started. */
function isHandMade(config: Config, { members }: ClusterView): boolean {
  const unstarted = members.filter(
    member => !(hasPublished(member) || isOwn(member, config.standbyPeers)),
  );
  if (unstarted.some(member => isOwn(member, standbyAdvertiseUrls(config)))) return true;
  return 2 * unstarted.length > members.length && !members.some(hasPublished);
}

async function stageOfReserved(
  config: Config,
  view: ClusterView,
  responses: number,
  makeWay: (() => Promise<void>) | undefined,
): Promise<Stage> {
  const { clusterId, members } = view;
  const reservation = required(reservationIn(view), 'the reservation');
  const ownUrls = standbyAdvertiseUrls(config);
  if (!isOwn(reservation, ownUrls)) {
    await makeWay?.();
    throw waitingFor(
      `the etcd-syncer at ${reservation.peerUrls.join()} to seed the new standby. If it is lost, run \`etcd-syncer leave --release-standby\``,
    );
  }
  if ((await config.dataDir.standbySaved.read()) !== undefined) return { kind: 'standby', view };
  const real = members.filter(member => !(member.isLearner || belongsTo(reservation, member)));
  // Each member may respond once on each path.
  const paths = Math.max(1, Math.floor(config.standbyPeers.length / real.length));
  if (Math.ceil(responses / paths) < Math.min(real.length, config.standbyPeers.length))
    throw waitingFor('the other members of the new standby, which may have been seeded');
  const cluster = { clusterId, real, virtual: adoptionMembers(reservation.id, real, ownUrls) };
  const [termLimit, startedMs] = [TERMS_PER_LEADERSHIP, Date.now()];
  return { kind: 'reserved', view, record: { kind: 'automatic', cluster, termLimit, startedMs } };
}
