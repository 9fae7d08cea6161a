import { SyncerError } from '../base/errors/errors.ts';
import type { Member } from '../base/model/changes.ts';
import { isOwnHost } from '../base/net/own-host.ts';
import { sourceCluster } from '../clusters/cluster.ts';
import type { Context } from '../config/context.ts';
import { hostsOf } from '../config/hosts.ts';
import { peerUrl } from '../config/values.ts';
import { portOf } from '../config/virtual-urls.ts';
import { DatabaseSizes } from '../download/database-sizes.ts';
import { listMembers } from '../learner/membership/source-members.ts';
import { isLoopback, isSecure } from './endpoints.ts';
import { addedLearnerOf, type SourceFacts } from './facts.ts';
import { isFree } from './host.ts';
import { type Neighbors, portsOf, readNeighbors } from './neighbors.ts';

/* Finds the learner that `etcdctl member add --learner` has added for this host. */

export interface LearnerEvidence {
  readonly members: readonly Member[];
  readonly endpoints: readonly string[];
  /** The learner that the data directory has used. */
  readonly storedId: bigint | undefined;
  /** Those hosts in `members` and `endpoints` that are this one. */
  readonly ownHosts: readonly string[];
  /** The ports that are in use, or that another configuration has. */
  readonly takenPorts: readonly number[];
  /** The learners from which no member that serves its metrics has received anything. */
  readonly silentIds: readonly bigint[];
}

/** Returns the data directory's own learner, or else the only unstarted one that can be meant for this service. */
export function chooseAddedLearner(evidence: LearnerEvidence): Member | undefined {
  const { members, endpoints, storedId, ownHosts, takenPorts, silentIds } = evidence;
  const isHere = (urls: readonly string[]): boolean =>
    hostsOf(urls).every(host => ownHosts.includes(host));
  const voterUrls = members.flatMap(({ isLearner, peerUrls }) => (isLearner ? [] : peerUrls));
  const isPrimaryHere = isHere([...voterUrls, ...endpoints]);
  const isUsable = (url: string): boolean =>
    peerUrl.safeParse(url).success && isHere([url]) && (isPrimaryHere || !isLoopback(url));
  const here = members.filter(({ isLearner, peerUrls }) => isLearner && peerUrls.every(isUsable));
  const unused = here.filter(
    ({ id, name, peerUrls }) =>
      name === '' &&
      silentIds.includes(id) &&
      !peerUrls.some(url => takenPorts.includes(portOf(url))),
  );
  return here.find(({ id }) => id === storedId) ?? (unused.length === 1 ? unused[0] : undefined);
}

/**
 * Returns its peer URLs. Throws if the primary or the data directory cannot be read.
 *
 * @param file the service's own configuration
 */
export async function findAddedLearner(
  context: Context,
  file: string,
): Promise<readonly string[] | undefined> {
  return chooseAddedLearner(await readEvidence(context, file))?.peerUrls;
}

async function readEvidence(context: Context, file: string): Promise<LearnerEvidence> {
  const { dataDir, sourceEndpoints: endpoints } = context.config;
  using client = await sourceCluster(context).connect();
  const { members } = await listMembers(client, { linearizable: false });
  const learners = members.filter(({ isLearner }) => isLearner);
  const storedId = (await dataDir.identity.read())?.memberId;
  const none = { members, endpoints, storedId, ownHosts: [], takenPorts: [], silentIds: [] };
  if (learners.length === 0) return none;

  const ownHosts: string[] = [];
  for (const host of hostsOf([...members.flatMap(({ peerUrls }) => peerUrls), ...endpoints]))
    if (await isOwnHost(host)) ownHosts.push(host);
  const neighbors = readNeighbors(file, context.environment);
  const takenPorts: number[] = [];
  for (const { id, name, peerUrls } of learners)
    for (const url of peerUrls) {
      const [host = ''] = hostsOf([url]);
      if (id === storedId || name !== '' || !ownHosts.includes(host)) continue;
      const obstacle = await findObstacle(host, portOf(url), neighbors);
      if (obstacle === undefined) continue;
      context.logger.warn(`not using the learner at ${url}, because ${obstacle}`);
      takenPorts.push(portOf(url));
    }
  // Unlike etcd, another etcd-syncer publishes no name, so only the members' traffic shows its start.
  using sizes = await DatabaseSizes.open(context);
  const pages = await sizes.pages(members);
  const silentIds = learners
    .map(({ id }) => id)
    .filter(id => pages.length > 0 && !pages.some(page => page.bytesFrom(id)));
  return { ...none, ownHosts, takenPorts, silentIds };
}

/** Returns why this service must not take a learner's port, and what to do. */
export async function findObstacle(
  host: string,
  port: number,
  { files, unread }: Neighbors,
): Promise<string | undefined> {
  const advice = 'If it was meant for this service, add it again with another port';
  const owner = files.find(each => portsOf(each).includes(port));
  if (owner !== undefined) return `${owner.path} has its port. ${advice}`;
  const [first] = unread;
  if (first !== undefined)
    return `${first.path} cannot be read, and may have its port (${first.reason}). Correct that file, or set --listen-peer-urls`;
  const isAvailable = await isFree(host, port).catch(() => false);
  return isAvailable ? undefined : `its port is not available. ${advice}`;
}

/** @param hosts those that the certificates are for, which `init` needs before it can list the members */
export function refuseUncertifiedLearner(facts: SourceFacts, hosts: readonly string[]): void {
  const urls = addedLearnerOf(facts) ?? [];
  const needed = hostsOf(urls.filter(isSecure)).map(host => host.replace(/^\[|\]$/g, ''));
  if (hosts.length === 0 || needed.every(host => hosts.includes(host))) return;
  const text = `the primary has a learner for this host, whose name the certificate must include: add --initial-advertise-peer-urls=${urls.join()}`;
  throw new SyncerError('CONFIG_INVALID', text);
}
