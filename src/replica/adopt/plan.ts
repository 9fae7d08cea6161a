import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { FROM_KEY } from '../../base/model/ranges.ts';
import { isVirtual } from '../../base/model/virtual-members.ts';
import { pause } from '../../base/util/pause.ts';
import { required } from '../../base/util/required.ts';
import { isOpened } from '../../checkpoint/stage.ts';
import { readClusterCheckpoints } from '../../checkpoint/upstream.ts';
import { findObjection, type Objection } from '../../clusters/overwrite/gate.ts';
import type { Context } from '../../config/context.ts';
import { standbyAdvertiseUrls } from '../../config/own-urls.ts';
import { isWildcard } from '../../config/values.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { readHeader } from '../../etcd/client/header.ts';
import { openSource, type SourceAccess } from '../../learner/membership/source-access.ts';
import { listMembers } from '../../learner/membership/source-members.ts';
import type { AdoptRequest } from '../../modes/commands.ts';
import type { ClusterView } from '../../transport/discovery.ts';
import { formatId } from '../../transport/peer-http.ts';
import type { MemberClients } from '../virtual-members/member-clients.ts';
import { ATTEMPTS, adoptionMembers, reservationId } from '../member-lists/adoption-members.ts';
import { hasPublished } from '../member-lists/attributes.ts';
import { isOwn } from '../member-lists/own-members.ts';
import { hasPromotionMark } from '../member-lists/promotion-mark.ts';
import {
  followedSources,
  hasSameMembers,
  requireDistinctIdSuffixes,
  type StandbyCluster,
} from '../member-lists/standby-cluster.ts';
import {
  findSeedingProblem,
  requireCompatibleVersions,
  versionsOf,
} from '../member-lists/versions.ts';
import {
  type Destination,
  EMPTY_REVISION,
  findDataBlockers,
  findPairBlocker,
  type Source,
} from '../core/adoption-guards.ts';
import { termLimitAfter } from '../core/claim.ts';
import { countWatchers } from '../peer/client-ports.ts';
import type { PeerClient } from '../peer/peer-client.ts';
import { PeerPorts } from '../peer/peer-ports.ts';
import type { AdoptionRecord } from '../records/adoption-record.ts';
import { isSyncerLearner } from '../records/dispute.ts';
import { urlsOf } from '../records/known-clusters.ts';
import { namesOf, votersIn } from '../standby-only/members.ts';
import { describeHalfPromoted } from '../standby-only/refusals.ts';
import { virtualPortProblem } from '../switchover/connections.ts';
import { findOrigin, logInAtDestination, readContents } from './destination.ts';
import { readAdoptionEvidence } from './evidence.ts';
import { inspectStandby } from './former-standby.ts';
import { ownLearners } from './own-learners.ts';
import {
  refuse,
  refuseWithCommands,
  waitingFor,
  waitingForConfirmation,
  waitingForFirstWrite,
} from './refusals.ts';

/* Plans an adoption. It only reads, from both clusters. */

/** How long a cluster that is to be overwritten is observed for writes. */
const QUIET_MS = 1_000;
const TRANSIENT: readonly string[] = [
  'STANDBY_UNREACHABLE',
  'DEST_UNREACHABLE',
  'PEER_UNREACHABLE',
];

export interface PlanOptions {
  /** The destination's member list. */
  readonly view: ClusterView;
  readonly peers: PeerClient;
  /** undefined for `run`. */
  readonly request?: AdoptRequest | undefined;
  readonly signal: AbortSignal;
}

export interface AdoptionPlan {
  readonly record: AdoptionRecord;
  readonly source: Source & ClusterView;
  readonly destination: Destination;
  /** The guard's objection, if --force has overruled one. */
  readonly overruled?: Objection | undefined;
}

type Inspection = Pick<AdoptionPlan, 'destination' | 'overruled'> &
  Pick<AdoptionRecord, 'cluster' | 'termLimit'>;

/** Throws ADOPTION_REFUSED, or ADOPTION_WAITING if the destination may yet become fit. */
export async function planAdoption(context: Context, options: PlanOptions): Promise<AdoptionPlan> {
  const plan = await draftAdoption(context, options);
  if (needsFirstWrite(plan, options.request)) throw waitingForFirstWrite();
  return plan;
}

export function needsFirstWrite({ source }: AdoptionPlan, request?: AdoptRequest): boolean {
  return request === undefined && source.revision === EMPTY_REVISION;
}

/** Makes every check but `needsFirstWrite`, so the result is only for inspection. */
export async function draftAdoption(context: Context, options: PlanOptions): Promise<AdoptionPlan> {
  const { view, peers, request, signal } = options;
  const { clusterId, members } = view;
  using access = await openSource(context);
  const client = required(access.client, "the source's client");
  const source = await readSource(context, client);
  const { config } = context;
  const endpoints =
    config.destEndpoints.length > 0 ? config.destEndpoints : urlsOf(members, 'clientUrls');
  const learnerId = members.find(({ isLearner }) => isLearner)?.id;
  if (source.upstream.includes(clusterId) && hasPromotionMark(source.members)) {
    const { real } = votersIn([source.members]);
    const finding = describeHalfPromoted(source.clusterId, real, source.members);
    refuseWithCommands(config, `the source is ${finding}`);
  }
  refuseWithCommands(config, findPairBlocker(source, { clusterId, endpoints, learnerId }));

  const isStandby = members.some(isVirtual);
  const { destination, overruled, ...found }: Inspection = isStandby
    ? await inspectStandby(context, options, source)
    : await inspectOrdinary(context, options, source, access);
  await client.requireRoot();
  await requireVersions(access, source, await versionsOf(peers.http, found.cluster.real));
  if (config.forwardWrites) requireDistinctIdSuffixes(found.cluster, source.members);
  refuse(...urlBlockers(found.cluster), await findLearnerBlocker(context, source, request));
  refuse(await virtualPortProblem(context, { cluster: found.cluster, peers, signal }, 'standby'));
  const kind = isStandby ? 'reseed' : kindOf(request);
  const record = { ...found, kind, sourceId: source.clusterId, startedMs: Date.now() };
  return { record, source, destination, overruled };
}

function kindOf(request: AdoptRequest | undefined): AdoptionRecord['kind'] {
  if (request === undefined) return 'automatic';
  return request.overwrite === undefined ? 'confirmed' : 'overwrite';
}

async function readSource({ config }: Context, client: EtcdClient): Promise<Source & ClusterView> {
  const view = await listMembers(client);
  const { revision, checkpoints } = await readClusterCheckpoints(client, config.checkpointPrefix);
  const upstream = [
    ...followedSources(view.members.map(({ name }) => name)).map(hex => BigInt(`0x${hex}`)),
    ...checkpoints.filter(each => !isOpened(each)).map(({ clusterId }) => clusterId),
  ];
  const isReversed = config.reversedEndpoints !== undefined;
  const hasChangedRoles = config.dataDir.path !== config.dataDir.root.path;
  const learnerId = view.members.find(isSyncerLearner)?.id;
  return { ...view, revision, upstream, isReversed, hasChangedRoles, learnerId };
}

/** Checks the data first, so that a wrong cluster is refused even while a member is down. */
async function inspectOrdinary(
  context: Context,
  { view: { clusterId, members: real }, peers, request, signal }: PlanOptions,
  source: Source & ClusterView,
  access: SourceAccess,
): Promise<Inspection> {
  const sourceClient = required(access.client, "the source's client");
  const ports = new PeerPorts(peers.http, clusterId, context.logger);
  const failures = await Promise.all(real.map(member => findFailure(ports, member, real)));
  const working = real.filter((_, i) => failures[i] === undefined);
  const throwNotReady = async (): Promise<never> => {
    // A healthy member that runs etcd 3.4 also fails the probe, and waiting would not help.
    await requireVersions(access, source, await versionsOf(peers.http, real));
    throw waitingFor(`all members of the new standby: ${failures.filter(Boolean).join('; ')}`);
  };
  if (working.length === 0) await throwNotReady();

  using clients = await logIn(context, peers, working);
  const { client } = required(clients.all[0], "a member's client");
  const clientPorts = clients.all.map(({ port }) => port);
  const overwrites = request?.overwrite !== undefined;
  const contents = await readContents(client, clientPorts, signal);
  if (overwrites) await pause(QUIET_MS, signal);
  const { term, revision } = await readHeader(client, FROM_KEY);
  const query = { destination: client, term, sourceId: source.clusterId };
  const destination = {
    clusterId,
    contents,
    origin: await findOrigin(context, { ...query, source: overwrites ? sourceClient : undefined }),
    watchers: await countWatchers(clientPorts),
    isWritten: revision > contents.revision,
  };
  const evidence = await readAdoptionEvidence(
    context,
    sourceClient,
    clients.all.map(each => each.client),
  );
  const objection = findObjection(evidence, request?.force);
  // A promoted cluster that was restored under a new ID still has its record.
  const mayBeUnproven =
    (destination.origin === 'promoted' && contents.revision > EMPTY_REVISION) ||
    evidence.pair.destination.records.some(({ standby }) => standby === source.clusterId);
  if (mayBeUnproven && request === undefined && context.config.afterPromote && !objection)
    throw waitingForConfirmation({ primary: clusterId, standby: source.clusterId });
  refuseWithCommands(
    context.config,
    objection &&
      `${objection.reason}: only if clients use the source instead, run \`etcd-syncer promote --confirm-primary=${formatId(source.clusterId)} --accept-loss\``,
    ...findDataBlockers(source, destination, request),
  );
  if (working.length < real.length) await throwNotReady();

  const urls = standbyAdvertiseUrls(context.config);
  const virtual = adoptionMembers(await nextReservation(ports, real), real, urls);
  return {
    destination,
    cluster: { clusterId, real, virtual },
    termLimit: termLimitAfter(term),
    overruled: findObjection(evidence),
  };
}

/** Returns undefined if the member has a leader, and the list is current. */
async function findFailure(
  ports: PeerPorts,
  member: Member,
  listed: readonly Member[],
): Promise<string | undefined> {
  const name = namesOf([member]);
  if (!hasPublished(member)) return `${name} has not started`;
  try {
    await ports.awaitApplied(member);
    return hasSameMembers(await ports.listAt(member), listed)
      ? undefined
      : `${name} lists other members`;
  } catch (error) {
    return `${name} is down or has no leader (${errorText(error)})`;
  }
}

async function logIn(
  context: Context,
  { http, tls: peerTls }: PeerClient,
  members: readonly Member[],
): Promise<MemberClients> {
  try {
    return await logInAtDestination(context, { members, http, peerTls });
  } catch (error) {
    const { message, cause } = toSyncerError(error);
    if (TRANSIENT.includes(toSyncerError(cause).code))
      throw waitingFor(`a client port: ${message}`);
    const text = `could not check that the destination is empty, so check --dest-endpoints and --dest-user: ${message}`;
    throw new SyncerError('ADOPTION_REFUSED', text);
  }
}

async function nextReservation(ports: PeerPorts, real: readonly Member[]): Promise<bigint> {
  const member = required(real[0], 'a member');
  for (let attempt = 0; attempt < ATTEMPTS; attempt += 1) {
    const reservation = reservationId(ports.clusterId, attempt);
    const planned = adoptionMembers(reservation, real, []);
    const removed = await Promise.all(planned.map(({ id }) => ports.hasRemoved(member, id)));
    if (!removed.includes(true)) return reservation;
  }
  throw new SyncerError('ADOPTION_REFUSED', 'too many adoptions have failed: use a new cluster');
}

async function requireVersions(
  { http, client }: SourceAccess,
  { members }: ClusterView,
  standby: readonly string[],
): Promise<void> {
  const voters = members.filter(({ isLearner }) => !isLearner);
  requireCompatibleVersions(await versionsOf(http, voters), standby);
  const hasAuth = async (): Promise<boolean> => (await client?.authStatus())?.enabled === true;
  const problem = await findSeedingProblem(standby, hasAuth);
  if (problem !== undefined) throw new SyncerError('STANDBY_VERSION', problem);
}

/** A fenced cluster is of no use unless the source then admits a learner. */
async function findLearnerBlocker(
  context: Context,
  { members }: ClusterView,
  request: AdoptRequest | undefined,
): Promise<string | undefined> {
  if (members.some(isVirtual))
    return 'the source is a standby in replica mode itself: use --source=watch in mirror mode';
  const hasOwn = (await ownLearners(context, members)).length > 0;
  if (!(context.config.join || (hasOwn && request === undefined)))
    return 'etcd-syncer needs a new learner at the primary: add --join';
  const other = members.find(({ isLearner }) => isLearner);
  // Only the source knows its --max-learners, and an empty destination has nothing to lose.
  if (other === undefined || hasOwn || request?.overwrite === undefined || request.force)
    return undefined;
  return `the primary has another learner, ${other.id.toString(16)}, and may not admit a second: if it is another instance's, run this command there, and otherwise remove it with \`etcdctl member remove\` or add --force`;
}

function urlBlockers({ real, virtual }: StandbyCluster): readonly (string | false)[] {
  const urls = virtual.flatMap(({ peerUrls }) => peerUrls);
  const isSecure = (url: string): boolean => url.startsWith('https:');
  return [
    new Set(urls).size < virtual.length &&
      `the new standby has ${real.length} members, so --virtual-member-ports needs ${2 * virtual.length} ports, or --standby-listen-peer-urls ${virtual.length} URLs`,
    urls.some(isWildcard) &&
      'the new standby cannot connect to a wildcard address: set --standby-advertise-peer-urls',
    real.some(member => isOwn(member, urls)) &&
      "a member of the new standby has one of the virtual members' URLs: choose other --virtual-member-ports",
    real.every(({ peerUrls }) => peerUrls.every(isSecure)) &&
      !urls.every(isSecure) &&
      "the new standby's peer ports use TLS, and the virtual members would not: use https in --listen-peer-urls or --standby-listen-peer-urls",
  ];
}
