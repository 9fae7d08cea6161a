import { sourceCluster } from '../../clusters/cluster.ts';
import type { Context } from '../../config/context.ts';
import type { Config } from '../../config/options.ts';
import { adviseAfterUpgrade } from '../../status/member-list.ts';
import {
  assessMembers,
  assessQuota,
  describeProblems,
  type MemberReport,
} from '../core/readiness.ts';
import {
  findSeedingProblem,
  requireCompatibleVersions,
  versionsOf,
} from '../member-lists/versions.ts';
import { ClientPorts } from '../peer/client-ports.ts';
import type { PeerClient } from '../peer/peer-client.ts';
import { inspectCluster } from '../readiness/member-inspector.ts';
import { readRecordSummary } from '../records/leader-record.ts';
import type { PlannedCluster, SwitchoverPlan } from '../records/switchover-record.ts';
import { problemOf } from '../switchover/plan.ts';
import { endsInSkippedRevisions } from './correct-watchers.ts';
import { type PromotedState, readPromoted, seedingProblems } from './promoted.ts';
import { findV2Keys, V2_KEYS_FILE } from './v2-keys.ts';

const UNCHECKED = "the old primary's client ports can be checked only once it has a leader";

const ERASES_V2_KEYS = `the old primary has keys in the v2 API, which were not replicated and will be erased. They are saved in ${V2_KEYS_FILE}, except for hidden keys, whose names begin with "_"`;

const CORRECTS_WATCHERS =
  'to correct watchers, keys that changed only at the old primary may be rewritten at the promoted cluster, which keeps its own values';

interface CheckOptions {
  readonly plan: SwitchoverPlan;
  /** The configuration of the direction after the failback. */
  readonly nextConfig: Config;
  readonly sourcePeers: PeerClient;
  readonly standbyPeers: PeerClient;
  /** True if the old source may have no leader until it is adopted. */
  readonly isFenced: boolean;
  readonly commonRevision: number;
  readonly signal: AbortSignal;
}

interface CheckedClusters {
  /** The old source's raft term; 0 if it could not be read. */
  readonly term: number;
  readonly leader: bigint | undefined;
  readonly promotedLeader: bigint | undefined;
  readonly revision: number | undefined;
  readonly promotedRevision: number | undefined;
  readonly blockers: readonly string[];
  readonly warnings: readonly string[];
}

/** Checks that the old source can be saved, and that each cluster is fit for its next role. */
export async function checkClusters(
  context: Context,
  options: CheckOptions,
): Promise<CheckedClusters> {
  const { plan, nextConfig, sourcePeers, standbyPeers, isFenced, commonRevision } = options;
  const next = { ...context, config: nextConfig };
  const [old, promotedMembers, versions] = await Promise.all([
    inspectSource(context, plan.source, sourcePeers, !isFenced),
    inspectSource(next, plan.standby, standbyPeers, true),
    versionsOf(sourcePeers.http, plan.source.real),
  ]);
  const highest = (figure: 'term' | 'revision' | 'databaseBytes'): number =>
    Math.max(0, ...old.map(report => report[figure] ?? 0));
  // A member that has started without a leader serves no clients. The adoption checks it again.
  const unsaveable = old.flatMap(savingProblem);
  const blockers = isFenced ? [] : [...unsaveable];
  let extras: OldSourceExtras | undefined;
  if (unsaveable.length === 0) {
    const problem = await problemOf(async () => {
      extras = await readExtras(context, options);
    });
    if (problem !== undefined) blockers.push(problem);
  }
  let promoted: PromotedState | undefined;
  let keepsHistory = (await readRecordSummary(context.config.dataDir.standby))?.keepsHistory;
  // Uses the client API as replication will.
  const failure = await problemOf(async () => {
    using client = await sourceCluster(next).connect();
    promoted = await readPromoted(client, nextConfig);
    await client.requireRoot();
    // --standby-only leaves no record of its options.
    const revisions = { revision: highest('revision'), common_revision: commonRevision };
    keepsHistory ||= await endsInSkippedRevisions(client, nextConfig.checkpointPrefix, revisions);
    const upgraded = adviseAfterUpgrade(versions, [promoted.version]);
    if (upgraded !== undefined) blockers.unshift(upgraded);
    else if (versions.length > 0) requireCompatibleVersions([promoted.version], versions);
    const hasAuth = async (): Promise<boolean> => (await client.authStatus())?.enabled === true;
    const tooOld = await findSeedingProblem(versions, hasAuth);
    if (tooOld !== undefined) blockers.push(`at the old primary, ${tooOld}`);
    const needs = {
      clusterId: plan.standby.clusterId,
      commonRevision,
      dir: context.config.dataDir.path,
      unsavedBytes: highest('databaseBytes'),
    };
    blockers.push(...(await seedingProblems(promoted, needs)));
  }, 'the promoted cluster cannot become the primary: ');
  if (failure !== undefined) blockers.push(failure);
  const readiness = describeProblems([
    // A source needs only one usable client port.
    ...assessMembers(promotedMembers, 'majority').filter(
      ({ code }) => code !== 'STANDBY_CLIENT_PORT' && code !== 'SOURCE_UNAUTHORISED',
    ),
    ...old.flatMap(
      report => assessQuota({ ...report, databaseBytes: promoted?.databaseBytes }) ?? [],
    ),
  ]);
  return {
    term: highest('term'),
    leader: extras?.leader,
    promotedLeader: promoted?.leader,
    revision: highest('revision') || undefined,
    promotedRevision: promoted?.revision,
    blockers: [...blockers, ...readiness.blockers],
    warnings: [
      ...readiness.warnings,
      ...(keepsHistory ? [CORRECTS_WATCHERS] : []),
      ...(extras?.hasV2Keys ? [ERASES_V2_KEYS] : []),
      ...(isFenced && unsaveable.length > 0 ? [UNCHECKED] : []),
    ],
  };
}

/** What the members' reports do not cover. */
interface OldSourceExtras {
  readonly leader: bigint | undefined;
  readonly hasV2Keys: boolean;
}

async function readExtras(
  context: Context,
  { plan, sourcePeers: { http, tls: peerTls }, signal }: CheckOptions,
): Promise<OldSourceExtras> {
  using clientPorts = new ClientPorts(context, {
    members: plan.source.real,
    http,
    peerTls,
    isSource: true,
  });
  const ports = (await clientPorts.find()).flatMap(found => found.slice(0, 1));
  const metrics = await Promise.all(ports.map(port => port.metrics()));
  return {
    leader: metrics.find(each => each.value('etcd_server_is_leader') === 1)?.memberId,
    hasV2Keys: (await findV2Keys(ports, signal)) !== undefined,
  };
}

/** @param context its configuration names the cluster as the source */
function inspectSource(
  context: Context,
  { clusterId, real: members }: PlannedCluster,
  { http, tls: peerTls }: PeerClient,
  hasLeader: boolean,
): Promise<readonly MemberReport[]> {
  return inspectCluster(context, { clusterId, members, http, peerTls, isSource: true, hasLeader });
}

function savingProblem({ name, applyFailure, accessFailure }: MemberReport): string[] {
  if (applyFailure !== undefined)
    return [`member ${name} of the old primary must be running and have a leader: ${applyFailure}`];
  if (accessFailure === undefined) return [];
  return [
    `saving the old primary's data needs root access to the client port of ${name}: ${accessFailure}`,
  ];
}
