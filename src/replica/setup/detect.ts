import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Context } from '../../config/context.ts';
import { standbyAdvertiseUrls } from '../../config/own-urls.ts';
import { type ClusterView, fetchMembers } from '../../transport/discovery.ts';
import type { PeerHttp } from '../../transport/peer-http.ts';
import { adoptionMembers, belongsTo, reservationIn } from '../cluster/adoption-members.ts';
import { hasPublished } from '../cluster/attributes.ts';
import { isOwn } from '../cluster/own-members.ts';
import { byAgreement, isVirtual } from '../cluster/standby-cluster.ts';
import { TERMS_PER_LEADERSHIP } from '../core/terms.ts';
import type { AdoptionRecord } from '../records/adoption-record.ts';
import { isListed } from '../records/known-clusters.ts';
import { settle } from '../recovery/survey.ts';
import { waitingFor } from './refusals.ts';

/** How far the destination is on its way to being a standby, according to its member lists. */
export type Stage =
  | { readonly kind: 'ordinary' | 'standby'; readonly view: ClusterView }
  /** This instance has begun to adopt it, and may have lost its record. */
  | {
      readonly kind: 'reserved';
      readonly view: ClusterView;
      readonly record: Omit<AdoptionRecord, 'sourceId'>;
    };

/** Throws STANDBY_UNREACHABLE, or ADOPTION_WAITING while another process is adopting it. */
export async function detectStage({ config }: Context, http: PeerHttp): Promise<Stage> {
  const { standbyPeers, dataDir } = config;
  const { values, errors } = await settle(standbyPeers.map(url => fetchMembers(http, url)));
  const views = byAgreement(values);
  const view =
    views.find(({ members }) => members.some(isVirtual)) ?? views.find(reservationIn) ?? views[0];
  if (view === undefined) {
    const text = `no standby member is reachable: ${errors.map(errorText).join('; ')}`;
    throw new SyncerError('STANDBY_UNREACHABLE', text);
  }
  const { clusterId, members } = view;
  const isMixed = views.some(other => other.clusterId !== clusterId);
  // `discoverStandby` reports what is wrong with it.
  if (isMixed || members.some(isVirtual)) return { kind: 'standby', view };

  const ownUrls = standbyAdvertiseUrls(config);
  const reservation = reservationIn(view);
  if (reservation === undefined) {
    const unstarted = members.filter(
      member => !(hasPublished(member) || standbyPeers.some(url => isListed([member], url))),
    );
    const isHandMade = 2 * unstarted.length > members.length && !members.some(hasPublished);
    const isStandby = isHandMade || unstarted.some(member => isOwn(member, ownUrls));
    return { kind: isStandby ? 'standby' : 'ordinary', view };
  }
  if (!isOwn(reservation, ownUrls))
    throw waitingFor(
      `the etcd-syncer at ${reservation.peerUrls.join()} to seed the destination. If it is lost, run \`etcd-syncer leave --release-standby\``,
    );
  if ((await dataDir.standbySaved.read()) !== undefined) return { kind: 'standby', view };
  const real = members.filter(member => !(member.isLearner || belongsTo(reservation, member)));
  const cluster = { clusterId, real, virtual: adoptionMembers(reservation.id, real, ownUrls) };
  const [termLimit, startedMs] = [TERMS_PER_LEADERSHIP, Date.now()];
  return { kind: 'reserved', view, record: { kind: 'automatic', cluster, termLimit, startedMs } };
}
