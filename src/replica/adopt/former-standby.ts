import { SyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { FROM_KEY } from '../../base/model/ranges.ts';
import type { Context } from '../../config/context.ts';
import { standbyAdvertiseUrls } from '../../config/own-urls.ts';
import { isWildcard } from '../../config/values.ts';
import { readHeader } from '../../etcd/client/header.ts';
import { requestId } from '../../learner/membership/request-id.ts';
import type { AdoptRequest } from '../../modes/commands.ts';
import type { MemberClient } from '../virtual-members/member-clients.ts';
import { logInOnceStarted } from '../virtual-members/running-cluster.ts';
import { isOwn } from '../member-lists/own-members.ts';
import { isBeingPromoted } from '../member-lists/promotion-mark.ts';
import {
  discoverStandby,
  type StandbyCluster,
  virtualName,
} from '../member-lists/standby-cluster.ts';
import { encodeNoOp } from '../core/adoption.ts';
import { type Destination, findDataBlockers, type Source } from '../core/adoption-guards.ts';
import { encodeName } from '../core/claim.ts';
import { HeldRequests } from '../core/held-requests.ts';
import { catchUpProgress } from '../peer/catching-up.ts';
import { type ClientPort, ClientPorts, countWatchers } from '../peer/client-ports.ts';
import type { PeerClient } from '../peer/peer-client.ts';
import type { AdoptionRecord } from '../records/adoption-record.ts';
import { urlsOf } from '../records/known-clusters.ts';
import { repeatAfterSetbacks, Setback } from '../standby-only/attempts.ts';
import { Channel } from '../standby-only/channel.ts';
import { InterimLeader } from '../standby-only/interim-leader.ts';
import { namesOf, sourceIn } from '../standby-only/members.ts';
import { findListener, hasLeader, surveyCluster } from '../standby-only/survey.ts';
import { takeLead } from '../standby-only/take-lead.ts';
import { logInAtDestination } from './destination.ts';
import { refuse, refuseWithCommands, waitingFor } from './refusals.ts';

/*
 * Starts again with a cluster that is a standby already, as after a divergence. It keeps its virtual
 * members, and so never becomes writable.
 */

interface StandbyOptions {
  readonly peers: PeerClient;
  readonly request?: AdoptRequest | undefined;
  readonly signal: AbortSignal;
}

export type SaveData = (
  from: MemberClient & { readonly revision: number },
  ports: readonly ClientPort[],
  signal: AbortSignal,
) => Promise<void>;

export async function inspectStandby(
  context: Context,
  { peers: { http, tls: peerTls }, request, signal }: StandbyOptions,
  source: Source,
): Promise<{ destination: Destination; cluster: StandbyCluster; termLimit: number }> {
  const { config, logger } = context;
  const cluster = await discoverStandby(http, config.standbyPeers, undefined);
  const survey = await surveyCluster(http, config.standbyPeers, logger);
  const { clusterId, real, virtual } = cluster;
  const ownUrls = standbyAdvertiseUrls(config);
  const isServed = (await findListener(survey, signal)) || (await hasLeader(survey, signal));
  refuse(
    isServed && 'an etcd-syncer is working on the standby: stop every instance first',
    isBeingPromoted(cluster) && 'the standby is being promoted or released: finish that first',
    !(ownUrls.some(isWildcard) || virtual.some(member => isOwn(member, ownUrls))) &&
      `the standby's virtual members are at other URLs (${urlsOf(virtual, 'peerUrls').join(', ')}): run \`etcd-syncer leave --release-standby\` first`,
  );
  const silent = survey.real.filter(member => !survey.responding.includes(member));
  if (silent.length > 0) throw waitingFor(`all members of the standby: ${namesOf(silent)}`);

  const revisions = await Promise.all(real.map(each => survey.ports.revisionAt(each, signal)));
  using clientPorts = new ClientPorts(context, { members: real, http, peerTls });
  const destination: Destination = {
    clusterId,
    contents: { revision: Math.max(...revisions), leases: 0, users: 0, hasV2Keys: false },
    origin: sourceIn(virtual) === source.clusterId ? 'standby' : 'standby-of-other',
    watchers: await countWatchers((await clientPorts.find()).flatMap(ports => ports.slice(0, 1))),
    isWritten: false,
  };
  refuseWithCommands(context.config, ...findDataBlockers(source, destination, request));
  return { destination, cluster, termLimit: 0 };
}

/** Leads the standby for a login and `save`, and then names its virtual members after the source. */
export async function saveStandby(
  context: Context,
  { cluster: { real, virtual }, sourceId }: AdoptionRecord,
  options: StandbyOptions,
  save: SaveData,
): Promise<void> {
  await whileLeading(context, { ...options, members: real }, async (best, ports, leader) => {
    await save(best, ports, leader.signal);
    const named = virtual.map((member, i) => ({ ...member, name: virtualName(sourceId, i) }));
    await leader.commit(named.map(member => encodeName(member, requestId(leader.channel.self.id))));
  });
}

interface LeadOptions extends StandbyOptions {
  readonly members: readonly Member[];
  /** A virtual member whose streams a session has. */
  readonly usedId?: bigint;
}

/**
 * Leads the members with their own log, which a login needs. `work` gets the one with the highest
 * revision, and is repeated if the leadership is lost.
 */
export async function whileLeading(
  context: Context,
  { members: real, usedId, peers: { http, tls: peerTls }, signal }: LeadOptions,
  work: (
    best: Parameters<SaveData>[0],
    ports: readonly ClientPort[],
    leader: InterimLeader,
  ) => Promise<void>,
): Promise<void> {
  const { logger } = context;
  const attempt = async (): Promise<void> => {
    const survey = await surveyCluster(http, urlsOf(real, 'peerUrls'), logger);
    const progress = catchUpProgress(context, { members: real, http, peerTls });
    // A channel uses the last one.
    const remaining = survey.remaining.toSorted(
      (a, b) => Number(b.id === usedId) - Number(a.id === usedId),
    );
    using channel = new Channel({ ...survey, remaining }, logger, signal, progress);
    const lead = await takeLead(channel, () => undefined);
    if (lead === 'led') throw new Setback("the standby's members follow another leader");
    if (lead === 'own-log') {
      const text =
        'the destination is a primary that an unfinished switchover or failback has fenced';
      throw new SyncerError('ADOPTION_REFUSED', text);
    }
    using leader = new InterimLeader(channel, lead, new HeldRequests());
    await leader.commit([encodeNoOp(requestId(channel.self.id))]);

    const logIn = () => logInAtDestination(context, { members: real, http, peerTls });
    using clients = await logInOnceStarted(logIn, logger, leader.signal);
    const members = await Promise.all(
      clients.all.map(async each => ({ ...each, ...(await readHeader(each.client, FROM_KEY)) })),
    );
    const best = members.reduce((a, b) => (b.revision > a.revision ? b : a));
    await work(
      best,
      members.map(({ port }) => port),
      leader,
    );
  };
  await repeatAfterSetbacks(attempt, logger, signal);
}
