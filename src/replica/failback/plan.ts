import { SyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { isVirtual } from '../../base/model/virtual-members.ts';
import { sourceCluster } from '../../clusters/cluster.ts';
import type { Context } from '../../config/context.ts';
import { configuredSide } from '../../config/load.ts';
import type { Config } from '../../config/options.ts';
import { advertiseUrls, standbyAdvertiseUrls } from '../../config/own-urls.ts';
import { findCluster } from '../../learner/membership/learner-member.ts';
import { requireKnownLearner } from '../../learner/membership/source-access.ts';
import { newMemberId, ownMember } from '../../learner/membership/source-members.ts';
import { checkOldHistory } from '../../old-source/rebuilt.ts';
import { type ClusterView, discover } from '../../transport/discovery.ts';
import type { PeerHttp } from '../../transport/peer-http.ts';
import type { PeerServer } from '../../transport/server.ts';
import { failbackRefused } from '../core/admission.ts';
import { termLimitAfter } from '../core/claim.ts';
import { requireDistinctIdSuffixes } from '../member-lists/standby-cluster.ts';
import { openPeerClient, sourcePeerSettings, standbyPeerSettings } from '../peer/peer-client.ts';
import { PeerPorts } from '../peer/peer-ports.ts';
import { readEndReason } from '../records/end-markers.ts';
import { readRecordSummary } from '../records/leader-record.ts';
import { readPromotionFacts } from '../records/promotion-facts.ts';
import {
  type PlannedCluster,
  type SwitchoverPlan,
  switchoverFile,
} from '../records/switchover-record.ts';
import { importPromotionKey } from '../standby-only/promotion-key.ts';
import { virtualPortProblem } from '../switchover/connections.ts';
import { warnOfExtraAccess, withExtraAccess } from '../switchover/credentials.ts';
import {
  type InstanceSurvey,
  newVirtualMembers,
  planProblems,
  problemOf,
  surveyMembers,
} from '../switchover/plan.ts';
import { checkClusters } from './check-clusters.ts';
import {
  guardFailback,
  guardPromotedData,
  requireConfirmedIds,
  requireRecordedClusters,
} from './evidence.ts';
import { findLeftovers, sharesUrl, withLeftovers } from './leftovers.ts';
import { nextLearnerProblem } from './next-learner.ts';
import { findStrayMembers, releaseStrayMembers } from './stray-members.ts';

/*
 * Plans a failback without changing either cluster. As in a switchover's plan, `source` and
 * `standby` are the roles before the promotion.
 */

const NO_COMMON_REVISION =
  'the last revision that the standby received is not known here, so every change that the old primary still has will be listed. To list only the lost ones, pass --common-revision with the `revision` from the report of `promote` or, under --ha, run this command on another instance';

export interface CheckedFailback {
  readonly plan: SwitchoverPlan;
  /** undefined if the promotion did not store it or the old source was rebuilt, unless it is given. */
  readonly commonRevision: number | undefined;
  readonly isRebuilt: boolean;
  /** If true, the plan can be run only after `releaseStrayMembers`, and must then be made again. */
  readonly hasStrayMembers: boolean;
  /** The old source's current revision; undefined if it could not be read. */
  readonly revision: number | undefined;
  /** Likewise for the promoted cluster. */
  readonly promotedRevision: number | undefined;
  /** The reasons why the failback must not start, each with its remedy. */
  readonly blockers: readonly string[];
  readonly warnings: readonly string[];
}

export interface FailbackRequest {
  readonly instances: InstanceSurvey;
  /** Returns the configuration of the direction after the failback. */
  readonly configAfter: (plan: SwitchoverPlan) => Config;
  /** The value of --common-revision. */
  readonly givenRevision: number | undefined;
  /** The switchover that the promotion overtook. It may have left the old source without a leader. */
  readonly interrupted: SwitchoverPlan | undefined;
  /** The learner's port, if the promoted session still has it open. */
  readonly learnerPort: () => PeerServer | undefined;
  readonly signal: AbortSignal;
}

/**
 * Throws FAILBACK_REFUSED if there was no promotion, or a cluster cannot be identified.
 *
 * @param context its configuration is that of the direction that the promotion ended
 */
export async function planFailback(
  context: Context,
  { instances, configAfter, givenRevision, interrupted, learnerPort, signal }: FailbackRequest,
): Promise<CheckedFailback> {
  const { config, logger } = context;
  const { dataDir } = config;
  if ((await readEndReason(dataDir))?.kind !== 'promotion') {
    const hasReversed = (await switchoverFile(dataDir).read())?.last !== undefined;
    const since = hasReversed ? ' since the last failback or switchover, which is complete' : '';
    throw failbackRefused(
      `the standby has not been promoted${since}: to swap two healthy clusters, use \`etcd-syncer switchover --to=${configuredSide('source', config) === 'source' ? 'destination' : 'source'}\``,
    );
  }
  using sourcePeers = await openPeerClient(sourcePeerSettings(config), logger);
  using standbyPeers = await openPeerClient(standbyPeerSettings(config), logger);
  const stray = interrupted ? undefined : await findStrayMembers(context);
  const findSource = async (): Promise<ClusterView | undefined> => {
    if (stray !== undefined) return stray;
    const { http } = sourcePeers;
    const known = interrupted?.source.real.flatMap(({ peerUrls }) => peerUrls);
    if (known !== undefined) return (await discover(http, [...known, ...config.sourcePeers])).at(0);
    using client = await sourceCluster(context).connect();
    return await findCluster({ http, source: client, sourcePeers: config.sourcePeers });
  };
  const earlier = interrupted?.source.virtual ?? stray?.virtual;
  const listed = await survey('old primary', sourcePeers.http, findSource, earlier);
  const isStray = (member: Member): boolean =>
    stray?.virtual.some(other => sharesUrl(member, other)) === true;
  const source = { ...listed, members: listed.members.filter(member => !isStray(member)) };
  const standby = await survey('promoted cluster', standbyPeers.http, async () =>
    (await discover(standbyPeers.http, config.standbyPeers)).at(0),
  );
  const clientPorts = { members: standby.real, http: standbyPeers.http, peerTls: standbyPeers.tls };
  const ids = { primary: standby.clusterId, standby: source.clusterId };
  const recorded = await requireRecordedClusters(context, clientPorts, ids);
  await requireConfirmedIds(context, clientPorts, recorded, ids, signal);
  // The promoted cluster's client ports may have been unreachable at the start.
  if ((await readPromotionFacts(dataDir)).commonRevision === undefined)
    await importPromotionKey(context, clientPorts, recorded.source);
  const facts = await readPromotionFacts(dataDir);
  const sourcePorts = new PeerPorts(sourcePeers.http, source.clusterId, logger);
  const leftovers = await findLeftovers(sourcePorts, source, interrupted?.source.virtual ?? []);
  const isFenced = leftovers.length > 0 || stray !== undefined;
  const virtual = withLeftovers(
    newVirtualMembers(config, instances, standby.clusterId, source.real),
    leftovers,
  );
  const { learner, endReason } = (await readRecordSummary(dataDir.standby)) ?? {};
  // A record that has missed the promotion may also have missed a new learner.
  const isOwnLearner = ({ id, clientUrls }: Member): boolean =>
    learner === 0n || endReason === undefined ? clientUrls.length === 0 : id === learner;
  const draft = {
    source: plannedCluster(config, source, virtual, isOwnLearner),
    standby: plannedCluster(config, standby, formerVirtualMembers(config, facts.virtualUrls)),
    termLimit: interrupted?.termLimit ?? 0,
  };
  const commonRevision = givenRevision ?? facts.commonRevision;
  const { term, leader, promotedLeader, ...found } = await checkClusters(context, {
    plan: draft,
    nextConfig: configAfter(draft),
    sourcePeers,
    standbyPeers,
    isFenced,
    commonRevision: commonRevision ?? 0,
    signal,
  });
  const problems = [
    ...source.problems,
    ...membershipProblems(source, standby, draft),
    ...planProblems(instances, draft, source.members),
    findRevisionProblem(givenRevision, facts.commonRevision),
    await problemOf(() => requireDistinctIdSuffixes(draft.source, standby.real)),
    ...found.blockers,
  ];
  if (stray !== undefined && !problems.some(Boolean))
    problems.push(
      await problemOf(
        () => releaseStrayMembers(context, source.real, { isDryRun: true, signal }),
        'the old primary has virtual members that cannot be removed: ',
      ),
    );
  // A fenced old source cannot be read yet. The steps ask it once it has a leader.
  if (!isFenced && !problems.some(Boolean)) {
    // A switchover's failed claim raises the term too.
    const knownTerm = interrupted ? undefined : facts.sourceTerm;
    const target = { plan: draft, nextConfig: configAfter(draft), knownTerm, signal };
    problems.push(
      await problemOf(() => guardFailback(context, target, givenRevision !== undefined)),
    );
  }
  if (!problems.some(Boolean)) {
    const target = { plan: draft, nextConfig: configAfter(draft), signal };
    problems.push(await problemOf(() => guardPromotedData(context, target, givenRevision)));
  }
  if (stray === undefined && !problems.some(Boolean)) {
    const next = { ...context, config: configAfter(draft) };
    problems.push(
      await virtualPortProblem(context, {
        cluster: draft.source,
        leader,
        peers: sourcePeers,
        signal,
      }),
    );
    const server = learnerPort();
    const inUse = server && { server, http: sourcePeers.http };
    problems.push(
      await nextLearnerProblem(next, {
        cluster: draft.standby,
        leader: promotedLeader,
        inUse,
        signal,
      }),
    );
  }
  const { isRebuilt, warnings } = await checkOldHistory(async () => {
    if (source.clusterId !== recorded.source)
      throw new SyncerError('SOURCE_HISTORY_DIVERGED', 'it has a new cluster ID');
    if ((found.revision ?? Number.POSITIVE_INFINITY) < (facts.commonRevision ?? 0))
      throw new SyncerError('SOURCE_HISTORY_DIVERGED', 'it is below the common revision');
    // A cluster that still has virtual members was not rebuilt, and may have no leader.
    if (!isFenced) await requireKnownLearner(context, learner || undefined, signal);
  });
  const compared = problems.some(Boolean)
    ? draft
    : await withExtraAccess(context, draft, configAfter(draft), signal);
  return {
    ...found,
    plan: { ...compared, termLimit: Math.max(draft.termLimit, termLimitAfter(term)) },
    commonRevision: isRebuilt ? givenRevision : commonRevision,
    isRebuilt,
    hasStrayMembers: stray !== undefined,
    warnings: [
      ...warnings,
      ...found.warnings,
      ...warnOfExtraAccess(compared, configAfter(compared)),
      ...(commonRevision === undefined && !isRebuilt ? [NO_COMMON_REVISION] : []),
      ...(instances.silent ?? []).map(
        text =>
          `${text}. The failback does without it, and it catches up from a running instance later`,
      ),
    ],
    blockers: problems.filter(problem => typeof problem === 'string'),
  };
}

interface Survey extends ClusterView {
  readonly real: readonly Member[];
  readonly problems: readonly string[];
}

function unmetRequirement({ code, details }: SyncerError): string {
  if (code === 'SOURCE_UNAUTHORISED')
    return 'accept the configured login, so repeat any change of that password there';
  return code === 'SOURCE_UNREACHABLE' && details.port === 'peer'
    ? 'be reachable at its peer ports, so check the firewall if it is running'
    : 'be running and have a leader';
}

async function survey(
  side: string,
  http: PeerHttp,
  find: () => Promise<ClusterView | undefined>,
  earlier: readonly Member[] = [],
): Promise<Survey> {
  const view = await find().catch((error: unknown) => {
    if (!(error instanceof SyncerError)) throw error;
    throw failbackRefused(`the ${side} must ${unmetRequirement(error)}: ${error.message}`);
  });
  if (view === undefined) throw failbackRefused(`the ${side} was not found at its URLs`);
  const { clusterId } = view;
  const isLeftover = (member: Member): boolean => earlier.some(other => sharesUrl(member, other));
  const isReal = (member: Member): boolean =>
    !(member.isLearner || isVirtual(member) || isLeftover(member));
  const known = view.members.filter(isReal);
  // Without a leader, a member cannot catch up on the changes of an interrupted switchover, or on
  // the learner's removal by an earlier attempt.
  const mayDiffer = (member: Member): boolean =>
    isLeftover(member) || (earlier.length > 0 && member.isLearner);
  const { members, problems } = await surveyMembers(side, http, known, mayDiffer);
  return { clusterId, members, real: members.filter(isReal), problems };
}

/** @param isOwn recognizes etcd-syncer's learner at another host's URLs */
function plannedCluster(
  config: Config,
  { clusterId, members, real }: Survey,
  virtual: PlannedCluster['virtual'],
  isOwn: (learner: Member) => boolean = () => false,
): PlannedCluster {
  const peerUrls = advertiseUrls(config);
  const learners = members.filter(({ isLearner }) => isLearner);
  const own = ownMember(learners, peerUrls) ?? learners.find(isOwn);
  const id = own?.id ?? newMemberId();
  const learner = { id, name: '', peerUrls, clientUrls: [], isLearner: true };
  return { clusterId, real, virtual, learner };
}

/** Only their URLs matter: a later switchover gives the cluster virtual members at the same ones. */
function formerVirtualMembers(
  config: Config,
  stored: readonly string[] | undefined,
): PlannedCluster['virtual'] {
  const [first = '', ...others] = stored ?? standbyAdvertiseUrls(config);
  const at = (url: string): Member => ({
    id: 0n,
    name: '',
    peerUrls: [url],
    clientUrls: [],
    isLearner: false,
  });
  return [at(first), ...others.map(at)];
}

function membershipProblems(
  source: Survey,
  standby: Survey,
  plan: SwitchoverPlan,
): readonly (string | false)[] {
  const isPlanned = ({ id }: Member): boolean =>
    plan.source.virtual.some(member => member.id === id);
  return [
    source.members.some(member => isVirtual(member) && !isPlanned(member)) &&
      'the old primary already has virtual members: check that no other etcd-syncer is using it',
    standby.members.some(isVirtual) &&
      'the promoted cluster still has virtual members: run `etcd-syncer promote` again',
  ];
}

function findRevisionProblem(given = 0, stored = given): string | undefined {
  if (given <= stored) return undefined;
  return `--common-revision=${given} could omit changes, because the clusters are known to agree only up to revision ${stored}`;
}
