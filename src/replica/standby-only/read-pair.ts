import { errorText, toSyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import type { Side } from '../../base/model/side.ts';
import { unseen } from '../../clusters/primary/decide.ts';
import { PairAccess } from '../../clusters/primary/pair-access.ts';
import type { ClusterReading, PairReading } from '../../clusters/primary/roles.ts';
import type { Context } from '../../config/context.ts';
import type { Config } from '../../config/options.ts';
import { hasPromotionMark } from '../member-lists/promotion-mark.ts';
import { configuredStandbyPeers, locateStandby } from '../observe/locate-standby.ts';
import { openStandbyClient } from '../observe/standby-client.ts';
import { openPeerClient, standbyPeerSettings } from '../peer/peer-client.ts';
import { readKnownClusters, withSourceAsStandby } from '../records/direction.ts';
import { currentPeerUrls, urlsOf } from '../records/known-clusters.ts';
import { sourceIn } from './members.ts';
import { type Survey, surveyCluster } from './survey.ts';

/* Reads a replica's clusters through their peer ports, which answer without a leader or a login. */

interface Located {
  /** The options, with the peer URLs of the present members. */
  readonly config: Config;
  readonly survey: Survey;
}

/** Returns options that reach this cluster as the standby. The logins are the same at both. */
export function asStandby(config: Config, side: Side): Config {
  return side === 'destination'
    ? config
    : { ...withSourceAsStandby(config), destUser: config.destUser };
}

/**
 * Surveys the cluster that the options name as the standby. If all members at its peer URLs have been
 * replaced, its client endpoints lead to the new ones.
 */
export async function locateCluster(context: Context): Promise<Located> {
  const { config, logger } = context;
  using peers = await openPeerClient(standbyPeerSettings(config), logger);
  const given = await configuredStandbyPeers(context);
  const at = async (urls: readonly string[]): Promise<Located> => {
    const survey = await surveyCluster(peers.http, urls, logger);
    const known = { clusterId: survey.ports.clusterId, members: survey.real, retiredUrls: urls };
    const standbyPeers = currentPeerUrls([...urls], known);
    return { config: { ...config, standbyPeers }, survey };
  };
  try {
    return await at(given);
  } catch (error) {
    if (config.standbyPeers.length === 0 || config.destEndpoints.length === 0) throw error;
    const found = await locateStandby(context).catch((reason: unknown) => {
      logger.debug({ reason: errorText(reason) }, 'the client endpoints name no members');
      return [];
    });
    if (found.every(url => given.includes(url))) throw error;
    return await at(found);
  }
}

/** Reads one cluster, and returns the options that promote it. Never rejects. */
export async function readReplicaCluster(
  context: Context,
  side: Side,
  signal: AbortSignal,
): Promise<ClusterReading & { readonly config: Config }> {
  let config = asStandby(context.config, side);
  const stored = (await readKnownClusters(config))[side === 'source' ? 'source' : 'standby'];
  let known: ClusterReading = { view: unseen(), memberUrls: memberUrlsOf(stored?.members ?? []) };
  try {
    const located = await locateCluster({ ...context, config });
    const { real, remaining, listed, ports } = located.survey;
    config = located.config;
    const hasLearner = listed.some(
      ({ isLearner, clientUrls }) => isLearner && clientUrls.length === 0,
    );
    known = { view: unseen(ports.clusterId), memberUrls: memberUrlsOf(real), hasLearner };
    if (remaining.length > 0) {
      const state = hasPromotionMark(listed) ? 'promoting' : 'following';
      const follows = [{ source: sourceIn(listed), state } as const];
      return { ...known, config, view: { ...known.view, follows } };
    }
    // The learner of a primary has no client port, which would be logged.
    const logger = context.logger.child({}, { level: 'warn' });
    using access = new PairAccess({ ...context, config, logger }, openStandbyClient);
    return { ...known, config, view: await access.read('destination', signal) };
  } catch (error) {
    return { ...known, config, error: toSyncerError(error) };
  }
}

function memberUrlsOf(members: readonly Member[]): string[][] {
  return members.map(member => urlsOf([member], 'clientUrls')).filter(urls => urls.length > 0);
}

/** Reads both clusters of a replica. Rejects only if the signal is aborted. */
export async function readReplicaPair(context: Context, signal: AbortSignal): Promise<PairReading> {
  const [source, destination] = await Promise.all([
    readReplicaCluster(context, 'source', signal),
    readReplicaCluster(context, 'destination', signal),
  ]);
  signal.throwIfAborted();
  return { source, destination };
}
