import type { Context } from '../../config/context.ts';
import { withStandbyPeers } from '../observe/locate-standby.ts';
import { openPeerClient, standbyPeerSettings } from '../peer/peer-client.ts';
import { findListener, hasLeader, surveyCluster } from '../standby-only/survey.ts';

/** Asks the standby whether an etcd-syncer is leading it, and describes that instance. */
export async function findLeadingInstance(context: Context): Promise<string | undefined> {
  const { config, logger } = await withStandbyPeers(context);
  using peers = await openPeerClient(standbyPeerSettings(config), logger);
  const survey = await surveyCluster(peers.http, config.standbyPeers, logger);
  // Unless the virtual members are a majority, the leader may be a real member.
  if (survey.remaining.length <= survey.real.length) return undefined;
  // Each probe has its own timeout.
  const { signal } = new AbortController();
  const listener = await findListener(survey, signal);
  if (listener !== undefined) return `the instance at ${listener.peerUrls.join()}`;
  return (await hasLeader(survey, signal)) ? 'the instance that leads the standby' : undefined;
}
