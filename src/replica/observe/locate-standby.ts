import { existsSync } from 'node:fs';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { TlsSource } from '../../base/tls/tls.ts';
import { mostSettled } from '../../base/util/most-settled.ts';
import { clientFilesOf } from '../../clusters/client-files.ts';
import { destinationCluster } from '../../clusters/cluster.ts';
import { connectToMember } from '../../clusters/member-client.ts';
import type { Context } from '../../config/context.ts';
import { loadLogin, standbyFilesOf } from '../../config/load.ts';
import type { Config } from '../../config/options.ts';
import { standbyAdvertiseUrls, switchoverAdvertiseUrls } from '../../config/own-urls.ts';
import { maySendSourceLogin } from '../../config/schemes.ts';
import { ANONYMOUS, type Login } from '../../etcd/client/auth-token.ts';
import { urlOf } from '../../etcd/client/endpoint-url.ts';
import { isEtcdError } from '../../etcd/client/grpc-errors.ts';
import { listMembers } from '../../learner/membership/source-members.ts';
import { type ClusterView, fetchMembers, STRAGGLER_MS } from '../../transport/discovery.ts';
import { hasPublished } from '../member-lists/attributes.ts';
import { unseededServers } from '../member-lists/own-members.ts';
import { openPeerClient } from '../peer/peer-client.ts';
import { readKnownClusters, standbyPeersOf } from '../records/direction.ts';
import { isListed, urlsOf } from '../records/known-clusters.ts';
import { NO_SWITCHOVER } from '../records/switchover-record.ts';

/* Finds the standby's peer URLs through --dest-endpoints, whether or not it has a leader. */

const DEADLINE_MS = 2_000;

/** Returns the context with the standby's peer URLs. Throws STANDBY_UNREACHABLE or CONFIG_INVALID. */
export async function withStandbyPeers<C extends Context>(context: C): Promise<C> {
  const { config } = context;
  if (config.standbyPeers.length > 0) return context;
  return { ...context, config: { ...config, standbyPeers: await locateStandby(context) } };
}

export async function listStandby(context: Context): Promise<ClusterView> {
  const { config, logger } = await withStandbyPeers(context);
  using peers = await openPeerClient(standbyFilesOf(config), logger);
  return await Promise.any(config.standbyPeers.map(url => fetchMembers(peers.http, url)));
}

/** Returns the peer URLs of the cluster that the options name as the standby, whatever its role. */
export async function configuredStandbyPeers(context: Context): Promise<readonly string[]> {
  const { config } = context;
  if (config.standbyPeers.length > 0) return config.standbyPeers;
  const stored = standbyPeersOf(config, NO_SWITCHOVER, (await readKnownClusters(config)).standby);
  return stored.length > 0 ? stored : await locateStandby(context);
}

export async function locateStandby(context: Context): Promise<string[]> {
  const { destEndpoints } = context.config;
  if (destEndpoints.length === 0) {
    const text = 'specify the standby with --standby-peers or --dest-endpoints';
    throw new SyncerError('CONFIG_INVALID', text);
  }
  const lists = destEndpoints.map(async endpoint => {
    const view = await listAt(context, endpoint);
    return { ...view, endpoint, clientUrls: view.members.flatMap(member => member.clientUrls) };
  });
  const results = await mostSettled(lists, STRAGGLER_MS);
  const views = await destinationCluster(context).ownAnswers(
    results.flatMap(result => (result.status === 'fulfilled' ? [result.value] : [])),
  );
  const urls = urlsOf(
    views.flatMap(view => serversIn(view, context.config)),
    'peerUrls',
  );
  if (urls.length > 0) return urls;
  const reasons = results.map(each => ('reason' in each ? errorText(each.reason) : 'no peer URLs'));
  const text = `could not list the members at --dest-endpoints (${reasons.join('; ')}). If that is a proxy, or a standby without a leader, set --standby-peers to the members' peer URLs`;
  throw new SyncerError('STANDBY_UNREACHABLE', text);
}

/** Returns the host and the peer port that by convention go with a client endpoint, if any. */
export function usualPeerHost(endpoint: string): string | undefined {
  if (!endpoint.endsWith('379')) return undefined;
  return new URL(urlOf(endpoint)).host.replace(/379$/, '380');
}

function serversIn({ members }: ClusterView, config: Config): readonly Member[] {
  const ownUrls = [...standbyAdvertiseUrls(config), ...switchoverAdvertiseUrls(config)];
  return [...members.filter(hasPublished), ...unseededServers(members, ownUrls, !config.ha)];
}

/** A login comes last, because it needs a leader. Once seeded, a standby has the source's users. */
async function listAt(context: Context, endpoint: string): Promise<ClusterView> {
  const { config, environment } = context;
  // The source's password may have been lost with its site.
  const { sourcePasswordFile: file } = config;
  const hasSource = maySendSourceLogin(config) && (file === undefined || existsSync(file));
  const logins = (hasSource ? (['dest', 'source'] as const) : (['dest'] as const))
    .map(side => loadLogin(side, config, environment))
    .filter(({ user }) => user !== undefined);
  let failure: unknown;
  for (const login of [ANONYMOUS, ...logins]) {
    try {
      return await listAs(context, endpoint, login);
    } catch (error) {
      if (login !== ANONYMOUS && !isEtcdError(error, 'authentication failed')) throw error;
      failure = error;
    }
    const view = login === ANONYMOUS ? await listAtUsualPeerPort(context, endpoint) : undefined;
    if (view !== undefined) return view;
  }
  throw failure;
}

async function listAs(
  { config, logger }: Context,
  endpoint: string,
  login: Login,
): Promise<ClusterView> {
  using tls = await TlsSource.open(clientFilesOf('dest', config), logger);
  using client = connectToMember(endpoint, tls, { deadlineMs: DEADLINE_MS, ...login });
  client.requiresLeader = false;
  return await listMembers(client, { linearizable: false });
}

/**
 * A member that has started without a leader serves only its peer port, which by convention follows
 * a client port such as 2379. The response counts only if it lists the endpoint or, while it has no
 * client URLs, a virtual member of this instance.
 */
async function listAtUsualPeerPort(
  { config, logger }: Context,
  endpoint: string,
): Promise<ClusterView | undefined> {
  const host = usualPeerHost(endpoint);
  if (host === undefined) return undefined;
  const files = standbyFilesOf(config);
  const usesTls = files.ca !== undefined || standbyAdvertiseUrls(config)[0]?.startsWith('https:');
  const url = `${usesTls ? 'https' : 'http'}://${host}`;
  using peers = await openPeerClient(files, logger);
  try {
    const view = await fetchMembers(peers.http, url);
    const isUnseeded = serversIn(view, config).some(member => !hasPublished(member));
    return isUnseeded || isListed(view.members, endpoint) ? view : undefined;
  } catch (error) {
    logger.debug({ url, reason: errorText(error) }, 'no member responds at the usual peer port');
    return undefined;
  }
}
