import { SyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { TlsSource } from '../../base/tls/tls.ts';
import type { Context } from '../../config/context.ts';
import { peerFilesOf, standbyFilesOf } from '../../config/load.ts';
import type { Config } from '../../config/options.ts';
import { advertiseUrls, standbyAdvertiseUrls } from '../../config/own-urls.ts';
import { openSourceClient } from '../../config/source-client.ts';
import { toNumber } from '../../etcd/client/int64.ts';
import { findCluster } from '../../sources/raft/learner-member.ts';
import { ownMember } from '../../sources/raft/source-members.ts';
import { type ClusterView, discover } from '../../transport/discovery.ts';
import { formatId, PeerHttp } from '../../transport/peer-http.ts';
import { isVirtual, requireDistinctIdSuffixes } from '../cluster.ts';
import { termLimitAfter } from '../core/claim.ts';
import { checkListenUrls } from '../peer/listen-check.ts';
import { readRecordedClusters, readRecordSummary } from '../record-file.ts';
import {
  type InstanceSurvey,
  newMemberId,
  newVirtualMembers,
  planProblems,
  problemOf,
  surveyMembers,
} from '../switchover/plan.ts';
import type { PlannedCluster, SwitchoverPlan } from '../switchover/record.ts';
import { requireCompatibleVersions } from '../versions.ts';
import { MemberClients } from './member-clients.ts';
import { type PromotedState, readPromoted, seedingProblems } from './promoted.ts';
import { readPromotionFacts } from './promotion-facts.ts';

/*
 * Plans a failback without changing either cluster. As in a switchover's plan, `source` and
 * `standby` are the roles before the promotion.
 */

export interface CheckedFailback {
  readonly plan: SwitchoverPlan;
  /** undefined if the promotion did not store it, and the operator has not given it. */
  readonly commonRevision: number | undefined;
  /** The old source's current revision; undefined if it could not be read. */
  readonly revision: number | undefined;
  /** Likewise for the promoted cluster. */
  readonly promotedRevision: number | undefined;
  /** The reasons why the failback must not start, each with its remedy. */
  readonly blockers: readonly string[];
}

/**
 * Throws FAILBACK_REFUSED if there was no promotion, or a cluster cannot be identified.
 *
 * @param context its configuration is that of the direction that the promotion ended
 * @param configAfter returns the configuration of the direction after the failback
 * @param givenRevision the value of --common-revision
 */
export async function planFailback(
  context: Context,
  instances: InstanceSurvey,
  configAfter: (plan: SwitchoverPlan) => Config,
  givenRevision: number | undefined,
): Promise<CheckedFailback> {
  const { config, logger } = context;
  const { dataDir } = config;
  if ((await dataDir.standbyPromoted.read()) === undefined)
    throw refused(
      'the standby has not been promoted: to swap two healthy clusters, use `etcd-syncer switchover`',
    );
  const recorded = await readRecordedClusters(dataDir.standby);
  if (recorded === undefined)
    throw refused(`${dataDir.standby} is missing or corrupt, so the clusters cannot be identified`);
  const facts = await readPromotionFacts(dataDir);
  const sourceTls = await TlsSource.open(peerFilesOf(config), logger);
  const standbyTls = await TlsSource.open(standbyFilesOf(config), logger);
  const [sourceHttp, standbyHttp] = [new PeerHttp(sourceTls), new PeerHttp(standbyTls)];
  try {
    const source = await survey('old source', recorded.source, sourceHttp, async () => {
      using client = await openSourceClient(context);
      const { sourcePeers } = config;
      return await findCluster({ http: sourceHttp, source: client, sourcePeers });
    });
    const standby = await survey('promoted cluster', recorded.standby, standbyHttp, async () =>
      (await discover(standbyHttp, config.standbyPeers)).at(0),
    );
    const clusters = {
      source: plannedCluster(
        config,
        source,
        newVirtualMembers(instances, recorded.standby, source.real),
        (await readRecordSummary(dataDir.standby))?.learner,
      ),
      standby: plannedCluster(config, standby, formerVirtualMembers(config, facts.virtualUrls)),
    };
    const draft = { ...clusters, termLimit: 0 };
    const members = { members: source.real, http: sourceHttp, peerTls: sourceTls };
    const found = {
      revision: undefined as number | undefined,
      term: 0,
      databaseBytes: 0,
      versions: [] as string[],
      promoted: undefined as PromotedState | undefined,
    };
    const readOldSource = async (): Promise<void> => {
      using clients = await MemberClients.open(context, members);
      for (const { client } of clients.all) {
        const { header, version, dbSize } = await client.status();
        found.revision = Math.max(found.revision ?? 0, toNumber(header?.revision));
        found.term = Math.max(found.term, toNumber(header?.raft_term));
        found.databaseBytes = Math.max(found.databaseBytes, toNumber(dbSize));
        found.versions.push(version);
      }
    };
    // Uses the client API as replication will.
    const checkPromoted = async (): Promise<void> => {
      const next = configAfter(draft);
      using client = await openSourceClient({ ...context, config: next });
      found.promoted = await readPromoted(client, next);
      await client.userNames();
      if (found.versions.length > 0)
        requireCompatibleVersions([found.promoted.version], found.versions);
    };
    const commonRevision = givenRevision ?? facts.commonRevision;
    const problems = [
      ...source.problems,
      ...membershipProblems(source, standby, clusters.standby),
      ...planProblems(instances, draft, source.members),
      ...revisionProblems(givenRevision, facts.commonRevision),
      await problemOf(() => requireDistinctIdSuffixes(clusters.source, standby.real)),
      await problemOf(() => checkListenUrls(config.switchoverListenPeerUrls, sourceTls, logger)),
      await problemOf(readOldSource),
      await problemOf(checkPromoted, 'the promoted cluster cannot become the source: '),
    ];
    if (found.promoted !== undefined) {
      const needs = {
        clusterId: standby.clusterId,
        commonRevision: commonRevision ?? 0,
        dir: dataDir.path,
        unsavedBytes: found.databaseBytes,
      };
      problems.push(...(await seedingProblems(found.promoted, needs)));
    }
    return {
      plan: { ...clusters, termLimit: termLimitAfter(found.term) },
      commonRevision,
      revision: found.revision,
      promotedRevision: found.promoted?.revision,
      blockers: problems.filter(problem => typeof problem === 'string'),
    };
  } finally {
    for (const opened of [sourceHttp, standbyHttp, sourceTls, standbyTls]) opened.close();
  }
}

export function refused(reason: string): SyncerError {
  return new SyncerError('FAILBACK_REFUSED', reason);
}

interface Survey extends ClusterView {
  readonly real: readonly Member[];
  readonly problems: readonly string[];
}

async function survey(
  side: string,
  clusterId: bigint,
  http: PeerHttp,
  find: () => Promise<ClusterView | undefined>,
): Promise<Survey> {
  const view = await find().catch((error: unknown) => {
    if (!(error instanceof SyncerError)) throw error;
    throw refused(`the ${side} must be running and have a leader: ${error.message}`);
  });
  if (view?.clusterId !== clusterId)
    throw refused(
      `the ${side} was cluster ${formatId(clusterId)}, but its URLs now lead to cluster ${formatId(view?.clusterId ?? 0n)}`,
    );
  const isReal = (member: Member): boolean => !(member.isLearner || isVirtual(member));
  const { members, problems } = await surveyMembers(side, http, view.members.filter(isReal));
  return { clusterId, members, real: members.filter(isReal), problems };
}

/** @param recordedLearner under --ha, it may be at another instance's URLs */
function plannedCluster(
  config: Config,
  { clusterId, members, real }: Survey,
  virtual: PlannedCluster['virtual'],
  recordedLearner?: bigint,
): PlannedCluster {
  const peerUrls = advertiseUrls(config);
  const learners = members.filter(({ isLearner }) => isLearner);
  const own = ownMember(learners, peerUrls) ?? learners.find(({ id }) => id === recordedLearner);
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
  { learner }: PlannedCluster,
): readonly (string | false)[] {
  const other = standby.members.find(({ id, isLearner }) => isLearner && id !== learner.id);
  return [
    source.members.some(isVirtual) &&
      'the old source already has virtual members: check that no other etcd-syncer is using it',
    standby.members.some(isVirtual) &&
      'the promoted cluster still has virtual members: run `etcd-syncer promote` again',
    other !== undefined &&
      `the promoted cluster has a learner, ${formatId(other.id)}, and may not admit etcd-syncer's: promote or remove it`,
  ];
}

function revisionProblems(
  given: number | undefined,
  stored: number | undefined,
): readonly (string | false)[] {
  return [
    (given ?? stored) === undefined &&
      'the promotion did not store the last revision that the standby received: pass --common-revision with the `revision` from the report of `promote`, or with 0 to list every change that the old source still has',
    given !== undefined &&
      stored !== undefined &&
      given > stored &&
      `--common-revision=${given} could omit changes, because the clusters are known to agree only up to revision ${stored}`,
  ];
}
