import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { utf8ToByteString } from '../../base/model/bytes.ts';
import type { Member } from '../../base/model/changes.ts';
import { sourceCluster } from '../../clusters/cluster.ts';
import { type Context, contextOf } from '../../config/context.ts';
import type { Config } from '../../config/options.ts';
import { isWildcard } from '../../config/values.ts';
import { onAllPaths } from '../../config/virtual-urls.ts';
import { readHeader } from '../../etcd/client/header.ts';
import { hasUrl, newMemberId } from '../../learner/membership/source-members.ts';
import { hasV2Keys } from '../../preflight/v2-keys.ts';
import { fetchMembers } from '../../transport/discovery.ts';
import type { PeerHttp } from '../../transport/peer-http.ts';
import { hasPublished, withAttributes } from '../member-lists/attributes.ts';
import {
  hasSameMembers,
  isOwnLearner,
  requireDistinctIdSuffixes,
  unstartedIn,
  virtualName,
} from '../member-lists/standby-cluster.ts';
import { oldestMinorVersion } from '../member-lists/versions.ts';
import { termLimitAfter } from '../core/claim.ts';
import { describeProblems } from '../core/readiness.ts';
import { awaitServing } from '../peer/catching-up.ts';
import { openPeerClient, sourcePeerSettings, standbyPeerSettings } from '../peer/peer-client.ts';
import { checkStandbyCompaction } from '../promote/standby-compaction.ts';
import type { SwitchoverPlan } from '../records/switchover-record.ts';
import type { ReplicaSession } from '../session/session.ts';
import { learnerPortProblem, virtualPortProblem } from './connections.ts';
import { warnOfExtraAccess, withExtraAccess } from './credentials.ts';

/* Plans a switchover, and checks everything that can be checked without changing either cluster. */

const READ_INDEX_TIMEOUT_MS = 5_000;
const V2_KEYS_STAY =
  'the primary has keys in the v2 API, which the standby lacks. As a standby, it loses them with its next snapshot: save them first';

export interface CheckedPlan {
  readonly plan: SwitchoverPlan;
  /** The reasons why the switchover must not start, each with its remedy. */
  readonly blockers: readonly string[];
  readonly warnings: readonly string[];
}

/** What the instances contribute to a plan. Without --ha, there is one. */
export interface InstanceSurvey {
  /** For each instance, starting with this one: the URLs that it offers for virtual members. */
  readonly virtualUrls: readonly (readonly string[])[];
  readonly problems: readonly string[];
  /** Describes each instance that does not respond. It may have been lost with the old primary. */
  readonly silent?: readonly string[];
  /** See `virtualFlagPrefix`. */
  readonly flagPrefix?: string;
}

/**
 * @param context its configuration is that of the current direction
 * @param configAfter returns the configuration of the direction after a switchover
 */
export async function planSwitchover(
  context: Context,
  session: ReplicaSession,
  instances: InstanceSurvey,
  configAfter: (plan: SwitchoverPlan) => Config,
  signal: AbortSignal,
): Promise<CheckedPlan> {
  const { config, logger } = context;
  using sourcePeers = await openPeerClient(sourcePeerSettings(config), logger);
  using standbyPeers = await openPeerClient(standbyPeerSettings(config), logger);
  const isSourceLive = (await session.link.readIndex(READ_INDEX_TIMEOUT_MS, signal)) !== undefined;
  const listProblem = isSourceLive && (await problemOf(() => session.changes.settle()));
  const [source, standby] = await Promise.all([
    surveyMembers(
      'primary',
      sourcePeers.http,
      session.link.members.filter(({ isLearner }) => !isLearner),
    ),
    surveyMembers('standby', standbyPeers.http, session.cluster.real),
  ]);
  const plan = planOf(config, instances, session, source.members, standby.members);
  const risk = await session.hold.readRisk();
  const ports = { clusterId: plan.standby.clusterId, ...session.clientPorts };
  const awaitStandby = async (): Promise<void> => {
    if (!isSourceLive || standby.problems.length > 0) return;
    await Promise.allSettled(
      ports.members.map(member => awaitServing(context, ports, member, signal)),
    );
    signal.throwIfAborted();
  };
  const problems = [
    risk?.isBlocker && risk.text,
    !isSourceLive &&
      'the primary has no leader: if it is down, use `etcd-syncer promote --accept-loss`',
    ...source.problems,
    ...standby.problems,
    listProblem,
    ...standby.members.map(member => joiningProblem(member, session)),
    ...replicationProblems(session),
    ...(instances.silent ?? []).map(
      text =>
        `${text}. Start it or, if it is gone for good, see "Retire an instance" in docs/3-operate/maintenance.md`,
    ),
    // The plan lacks the virtual members of an instance that does not respond.
    ...(instances.silent?.length
      ? instances.problems
      : planProblems(instances, plan, source.members)),
    await problemOf(() => requireDistinctIdSuffixes(plan.standby, plan.source.real)),
    await problemOf(
      () => readFromStandby(contextOf(configAfter(plan), logger), awaitStandby),
      "the standby's client port is needed once it is the primary, but a read failed (set --dest-endpoints, --dest-cacert, --dest-cert and --dest-key): ",
    ),
  ];
  const blockers = problems.filter(problem => typeof problem === 'string');
  if (blockers.length === 0) {
    const {
      transport: { server },
      learner: { leader },
    } = session.link;
    const fromSource = { cluster: plan.source, leader, peers: sourcePeers, signal };
    const fromStandby = { cluster: plan.standby, peers: standbyPeers, signal };
    const found = [
      await virtualPortProblem(context, fromSource),
      await learnerPortProblem(context, fromStandby, server && { server, http: sourcePeers.http }),
    ];
    blockers.push(...found.filter(problem => problem !== undefined));
  }
  // The comparison of all keys loads both clusters, so it runs only if nothing else is wrong.
  if (blockers.length > 0) return { plan, blockers, warnings: [] };
  const compactionWarnings = checkStandbyCompaction(context, session.clientPorts, signal);
  const compared = await withExtraAccess(context, plan, configAfter(plan), signal);
  const found = [...(await session.readiness.prove('all', signal, 'keys'))];
  for (const text of warnOfExtraAccess(compared, configAfter(compared)))
    found.push({ code: 'STANDBY_FORWARDS', text, isBlocker: false });
  if (await hasV2Keys(config, logger, signal))
    found.push({ code: 'V2_KEYS_LEFT_OUT', text: V2_KEYS_STAY, isBlocker: false });
  const described = describeProblems(found);
  const warnings = described.warnings.concat(risk?.text ?? [], await compactionWarnings);
  return { plan: compared, ...described, warnings };
}

/** The URLs at which the source's members will dial their virtual members, from each instance in turn. */
function virtualUrlsOf({ virtualUrls }: InstanceSurvey): readonly string[] {
  const offered = virtualUrls.flatMap(urls => urls.map((url, round) => ({ url, round })));
  return [...new Set(offered.toSorted((a, b) => a.round - b.round).map(({ url }) => url))];
}

function planOf(
  config: Config,
  instances: InstanceSurvey,
  session: ReplicaSession,
  sourceMembers: readonly Member[],
  standbyMembers: readonly Member[],
): SwitchoverPlan {
  const { learner, cluster, link } = session;
  const real = sourceMembers.filter(({ isLearner }) => !isLearner);
  const virtual = newVirtualMembers(config, instances, cluster.clusterId, real);
  const asLearner = { name: '', peerUrls: learner.peerUrls, clientUrls: [], isLearner: true };
  return {
    source: {
      clusterId: learner.clusterId,
      real,
      virtual,
      learner: { ...asLearner, id: learner.memberId },
    },
    standby: {
      clusterId: cluster.clusterId,
      virtual: cluster.virtual,
      // The session's list dates from before the members published their client URLs.
      real: cluster.real.map(known => standbyMembers.find(({ id }) => id === known.id) ?? known),
      learner: { ...asLearner, id: newMemberId() },
    },
    termLimit: termLimitAfter(link.learner.term),
  };
}

/**
 * Returns the virtual members that make a cluster of `real` members a standby.
 *
 * @param sourceId the cluster that it will follow
 */
export function newVirtualMembers(
  config: Config,
  instances: InstanceSurvey,
  sourceId: bigint,
  real: readonly Member[],
): readonly [Member, ...Member[]] {
  const urls = virtualUrlsOf(instances);
  // Members are listed by ID, and the first virtual member leads.
  const firstId = newMemberId();
  const virtualAt = (i: number): Member => ({
    id: firstId + BigInt(i),
    name: virtualName(sourceId, i),
    peerUrls: urls.slice(i, i + 1).flatMap(url => onAllPaths(config, url).sort()),
    clientUrls: [],
    isLearner: false,
  });
  return [virtualAt(0), ...real.map((_, i) => virtualAt(i + 1))];
}

/**
 * Reads the member list from each of the given members, all of which must respond and agree.
 *
 * @param mayDiffer true for a member that counts as listed if any of them lists it
 */
export async function surveyMembers(
  side: string,
  http: PeerHttp,
  known: readonly Member[],
  mayDiffer: (member: Member) => boolean = () => false,
): Promise<{ members: readonly Member[]; problems: readonly string[] }> {
  const results = await Promise.allSettled(
    known.map(async member => await fetchMembers(http, await http.urlOf(member))),
  );
  const lists = results.flatMap(result =>
    result.status === 'fulfilled' ? [result.value.members] : [],
  );
  const agreed = lists.map(list => list.filter(member => !mayDiffer(member)));
  const others = new Map(
    lists
      .flat()
      .filter(mayDiffer)
      .map(member => [member.id, member]),
  );
  const [members = known] = agreed;
  const problems = results.flatMap(result =>
    result.status === 'rejected'
      ? [
          `a member of the ${side} is unreachable, so start or remove it: ${errorText(result.reason)}`,
        ]
      : [],
  );
  if (!agreed.every(list => hasSameMembers(list, members)))
    problems.push(`the ${side}'s membership is changing: try again when that has finished`);
  return { members: withAttributes([...members, ...others.values()], lists.flat()), problems };
}

function joiningProblem(member: Member, { cluster }: ReplicaSession): string | false {
  const id = member.id.toString(16);
  if (isOwnLearner(member))
    return 'the former learner is still being removed from the standby: try again in a few seconds';
  if (member.isLearner)
    return `the standby has a learner, ${id}, and may not admit etcd-syncer's: promote or remove it`;
  return (
    member.id === unstartedIn(cluster)?.id &&
    `standby member ${id} has not finished starting: wait for it, or remove it`
  );
}

function replicationProblems(session: ReplicaSession): readonly (string | false)[] {
  const { node, link, standby, cluster } = session;
  const isFollowedByAll = cluster.real.every(({ id }) => node.leader.isFollowing(id));
  const versions = [
    ...link.versions,
    ...cluster.real.flatMap(({ id }) => standby.versions.versionOf(id) ?? []),
  ];
  const minors = new Set(versions.map(version => oldestMinorVersion([version])));
  return [
    !(isFollowedByAll && session.isCaughtUp) &&
      'not every member of the standby has caught up: see `etcd-syncer status`',
    minors.size > 1 &&
      `the members run etcd ${[...minors].sort().join(' and ')}, and a standby cannot be older than its primary: finish the upgrade first`,
  ];
}

export function planProblems(
  instances: InstanceSurvey,
  { source, standby }: SwitchoverPlan,
  sourceMembers: readonly Member[],
): readonly (string | false)[] {
  const urls = virtualUrlsOf(instances);
  const { flagPrefix = '--switchover' } = instances;
  const needed = source.virtual.length;
  const { length: instanceCount } = instances.virtualUrls;
  const hasEachItsOwn =
    instances.virtualUrls.every(own => own.length > 0) &&
    instances.virtualUrls.flat().length === urls.length;
  const isPlanned = ({ id }: Member): boolean => source.virtual.some(member => member.id === id);
  const taken = sourceMembers
    .filter(member => !isPlanned(member))
    .flatMap(({ peerUrls }) => peerUrls);
  const otherLearner = sourceMembers.find(
    ({ id, isLearner }) => isLearner && id !== source.learner.id,
  );
  const real = [...source.real, ...standby.real];
  const allUrls = [
    ...urls,
    ...source.learner.peerUrls,
    ...real.flatMap(({ peerUrls }) => peerUrls),
  ];
  return [
    ...instances.problems,
    urls.length < needed &&
      `the primary has ${source.real.length} voting members, so it needs ${needed} virtual members: widen --virtual-member-ports or set ${flagPrefix}-listen-peer-urls to ${needed} free ports${instanceCount > 1 ? ' over all instances' : ''}, and restart etcd-syncer${instances.silent?.length ? ', or start the instance that does not respond' : ''}`,
    instanceCount > 1 &&
      !hasEachItsOwn &&
      `every instance needs virtual members of its own: give each one different ${flagPrefix}-listen-peer-urls or ${flagPrefix}-advertise-peer-urls`,
    instanceCount > needed &&
      `the primary gets ${needed} virtual members, which is too few for ${instanceCount} instances`,
    urls.some(isWildcard) &&
      `the primary cannot connect to a wildcard address: set ${flagPrefix}-advertise-peer-urls`,
    urls.some(url => hasUrl(taken, url)) &&
      `a member of the primary already has one of the URLs for the virtual members: choose other ${flagPrefix}-listen-peer-urls`,
    otherLearner !== undefined &&
      `the primary has another learner, ${otherLearner.id.toString(16)}, which a standby cannot have: promote or remove it`,
    ...real
      .filter(member => !hasPublished(member))
      .map(
        ({ id, name }) =>
          `member ${name || id.toString(16)} lists no client URL: restart it or, if it has never started, start or remove it`,
      ),
    new Set(allUrls.map(url => new URL(url).protocol)).size > 1 &&
      "both clusters will use the learner's port, so their peer URLs and etcd-syncer's must be all http or all https",
  ];
}

/**
 * @param context has the standby as its source
 * @param awaitStandby waits for members that are behind, as they are after computing a large hash
 */
async function readFromStandby(context: Context, awaitStandby: () => Promise<void>): Promise<void> {
  if (context.config.sourceEndpoints.length === 0)
    throw new SyncerError('STANDBY_CLIENT_URLS', 'no member lists a client URL');
  await awaitStandby();
  using client = await sourceCluster(context).connect();
  const key = utf8ToByteString(context.config.checkpointPrefix);
  await readHeader(client, key);
}

export async function problemOf(check: () => unknown, prefix = ''): Promise<string | undefined> {
  try {
    await check();
    return undefined;
  } catch (error) {
    if (!(error instanceof SyncerError)) throw error;
    return `${prefix}${error.message}`;
  }
}
