import { addAbortListener } from 'node:events';
import { SyncerError } from '../base/errors/errors.ts';
import {
  collectFindings,
  type Finding,
  failed,
  ok,
  skipped,
  unknown,
  warning,
} from '../base/errors/finding.ts';
import type { Member } from '../base/model/changes.ts';
import type { SourceIdentity } from '../base/model/source-identity.ts';
import { TlsSource } from '../base/tls/tls.ts';
import { orAborted } from '../base/util/or-aborted.ts';
import { findObjection } from '../clusters/overwrite/gate.ts';
import { peerFilesOf } from '../config/load.ts';
import type { Config } from '../config/options.ts';
import { standbyAdvertiseUrls } from '../config/own-urls.ts';
import { knowsMember } from '../learner/membership/former-learner.ts';
import { openSource, type SourceAccess } from '../learner/membership/source-access.ts';
import { checkInbound } from '../learner/preflight/inbound.ts';
import { raftPreflight } from '../learner/preflight/join-checks.ts';
import { describeSource } from '../learner/preflight/source.ts';
import { checkServerCertificates } from '../preflight/certificate-expiry.ts';
import { checkClients } from '../preflight/clients.ts';
import { hostPreflight } from '../preflight/host.ts';
import { checkMembers } from '../preflight/members.ts';
import { checkOneCluster } from '../preflight/one-cluster.ts';
import type { SourcePreflightOptions } from '../preflight/options.ts';
import { checkPeerKey } from '../preflight/peer-key.ts';
import { checkSkipCompaction } from '../preflight/skip-compaction.ts';
import { serversOfStandby } from '../server/status/probes/certificate-watch.ts';
import { ReplacedLearners } from '../storage/data-dir/replaced-learners.ts';
import { fetchMembers } from '../transport/discovery.ts';
import type { PeerHttp } from '../transport/peer-http.ts';
import { hasPublished } from './member-lists/attributes.ts';
import { learnerIn } from './member-lists/learner-mark.ts';
import { firstOwnMember, isOwn } from './member-lists/own-members.ts';
import { isBeingPromoted } from './member-lists/promotion-mark.ts';
import {
  discoverStandby,
  isSeeded,
  requireDistinctIdSuffixes,
  requireMajority,
  type StandbyCluster,
} from './member-lists/standby-cluster.ts';
import {
  findSeedingProblem,
  mayDiffer,
  requireCompatibleVersions,
  versionsOf,
} from './member-lists/versions.ts';
import { withStandbyPeers } from './observe/locate-standby.ts';
import { checkListenUrls } from './peer/listen-check.ts';
import { openPeerClient, standbyPeerSettings } from './peer/peer-client.ts';
import { directedConfig, readKnownClusters, virtualFlagPrefix } from './records/direction.ts';
import { readRecordedClusters, readRecordSummary } from './records/leader-record.ts';
import {
  NO_SWITCHOVER,
  type SwitchoverRecord,
  switchoverFile,
} from './records/switchover-record.ts';
import { collectResults } from './standby-only/survey.ts';
import { checkForwarding } from './requests/forwarding-checks.ts';
import { checkLimits } from './adopt/check-limits.ts';
import { checkAdoption, describeNetwork } from './adopt/adoption-checks.ts';
import { checkSwitchoverOptions } from './switchover/option-checks.ts';

/*
 * The preflight checks of replica mode: those of the host and the source, then the standby's
 * members, certificates, versions and limits. The real members must be able to dial the virtual
 * ones.
 */

export async function* replicaPreflight(given: SourcePreflightOptions): AsyncGenerator<Finding> {
  yield* hostPreflight(given);
  let record = NO_SWITCHOVER;
  yield* await collectFindings('direction', async () => {
    record = (await switchoverFile(given.config.dataDir).read()) ?? NO_SWITCHOVER;
    if (record.count % 2 === 0) return [];
    return ok('direction', 'reversed by a switchover: the configured standby is now the primary');
  });
  const unfinished = findUnfinished(record);
  if (unfinished !== undefined) {
    yield unfinished;
    yield unknown('standby', 'repeat `preflight` once that has ended');
    return;
  }
  const known = await readKnownClusters(given.config);
  const options = { ...given, config: directedConfig(given.config, record, () => known) };
  const identity = yield* raftPreflight(options);
  yield* await checkOneCluster('source', options);
  yield* await checkOneCluster('dest', options);
  if (options.isStandalone) yield* await checkSkipCompaction(options);
  if (options.isStandalone && identity !== undefined) yield* await checkClients(options);
  // If `run` is resuming a promotion, skip the standby checks, since some virtual members may have
  // been removed already.
  const isPromoting =
    !options.isStandalone &&
    (await readRecordSummary(options.config.dataDir.standby))?.endReason !== undefined;
  if (options.signal.aborted || isPromoting) return;
  let located = options;
  yield* await collectFindings('standby', async () => {
    located = await orAborted(withStandbyPeers(options), options.signal);
    return [];
  });
  if (located.config.standbyPeers.length > 0)
    yield* checkStandby(located, identity, virtualFlagPrefix(record));
  if (options.isStandalone) yield* await collectFindings('firewall', () => listNetwork(located));
}

/** The clusters' roles are changing during these operations, so the other checks would mislead. */
function findUnfinished({ pending, failback, undo }: SwitchoverRecord): Finding | undefined {
  if (pending !== undefined) {
    const text =
      'a switchover is unfinished, so the clusters were not checked: `run` ends it or, after a failover, `failback` does';
    return warning('switchover', 'SWITCHOVER_UNDER_WAY', text);
  }
  if (failback !== undefined) {
    const text = 'a failback is unfinished, so the clusters were not checked: `run` resumes it';
    return warning('failback', 'FAILBACK_UNDER_WAY', text);
  }
  if (undo?.promotion === undefined) return undefined;
  const text = 'a rehearsal or an undo is in progress, so the clusters were not checked';
  return warning('rehearsal', 'PROMOTE_UNDER_WAY', text);
}

/** A cluster that does not respond is left out. The other checks report it. */
async function listNetwork(options: SourcePreflightOptions): Promise<readonly Finding[]> {
  const { config, logger } = options;
  using source = await openSource(options);
  using peers = await openPeerClient(standbyPeerSettings(config), logger);
  const views = await Promise.allSettled([
    describeSource(config, source),
    Promise.any(config.standbyPeers.map(url => fetchMembers(peers.http, url))),
  ]);
  const members = views.flatMap(view => (view.status === 'fulfilled' ? view.value.members : []));
  const isServer = (member: Member): boolean =>
    hasPublished(member) || isOwn(member, config.standbyPeers);
  return describeNetwork(config, members.filter(isServer));
}

async function* checkStandby(
  options: SourcePreflightOptions,
  identity: SourceIdentity | undefined,
  flagPrefix: string,
): AsyncGenerator<Finding> {
  const { config, logger, signal, isStandalone } = options;
  using source = await openSource(options);
  using peers = await openPeerClient(standbyPeerSettings(config), logger);
  const { http, tls } = peers;
  // Closing the connections makes in-flight requests fail immediately.
  using _ = addAbortListener(signal, () => {
    source.close();
    http.close();
  });
  const { standbyPeers: urls } = config;
  yield* await collectFindings('standby members', () => checkMembers('standby', urls, tls, signal));
  yield* await checkPeerKey(config.standbyListenPeerUrls, urls, tls.material);
  yield* await collectFindings('standby certificates', () =>
    checkServerCertificates('standby', serversOfStandby(config)),
  );
  let cluster: StandbyCluster | undefined;
  let planned: StandbyCluster | undefined;
  yield* await collectFindings('standby', async () => {
    const adoption = config.managesStandby && (await checkAdoption(options, peers));
    if (adoption) {
      ({ planned } = adoption);
      return adoption.finding;
    }
    cluster = await discoverUnlessPromoted(options, http, identity?.clusterId);
    if (cluster === undefined) return unknown('standby', 'it no longer has virtual members');
    // Another instance is promoting the standby, and this one will copy its record.
    if (config.ha && isBeingPromoted(cluster)) return ok('standby', 'being promoted');
    requireMajority(cluster);
    if (config.ha && !config.managesStandby) firstOwnMember(cluster, standbyAdvertiseUrls(config));
    // `run` asks the same before it replaces any data.
    const caveat =
      isStandalone && isSeeded(cluster) && (await checkHistory(options, source, cluster));
    return caveat || describe(cluster);
  });
  const standby = cluster ?? planned;
  if (standby === undefined || signal.aborted) return;
  yield* await collectFindings('standby releases', async () => {
    const { members } = await describeSource(config, source);
    const voters = members.filter(({ isLearner }) => !isLearner);
    signal.throwIfAborted();
    const releases = await checkVersions(config, source, http, standby, voters);
    signal.throwIfAborted();
    const limits = await orAborted(
      checkLimits(options, source, voters, { members: standby.real, http, peerTls: tls }),
      signal,
    );
    const forwarding = checkForwarding(config.forwardWrites, voters, standby.real);
    const switchover = await checkSwitchover(options, voters.length, flagPrefix);
    return [releases, ...limits, forwarding, switchover];
  });
  const own = standby.virtual.filter(
    member => !config.ha || isOwn(member, standbyAdvertiseUrls(config)),
  );
  if (isStandalone && planned === undefined && own.length > 0) {
    const dialed = own.flatMap(({ peerUrls }) => peerUrls).join(', ');
    const about = { check: 'standby reaches us', code: 'STANDBY_NOT_DIALED' } as const;
    yield* await collectFindings(about.check, () =>
      checkInbound(config.dataDir, config.standbyListenPeerUrls, dialed, true, signal, about),
    );
  }
}

/**
 * Returns undefined within `run` if another instance may have promoted the standby. `findStandby`
 * decides what that means.
 */
async function discoverUnlessPromoted(
  { config, isStandalone }: SourcePreflightOptions,
  http: PeerHttp,
  sourceId: bigint | undefined,
): Promise<StandbyCluster | undefined> {
  const recorded =
    config.ha && !isStandalone ? await readRecordedClusters(config.dataDir.standby) : undefined;
  try {
    return await discoverStandby(http, config.standbyPeers, sourceId, false, recorded?.standby);
  } catch (error) {
    if (error instanceof SyncerError && error.code === 'STANDBY_REMOVED') return undefined;
    throw error;
  }
}

async function checkSwitchover(
  { config, logger, isStandalone }: SourcePreflightOptions,
  voters: number,
  flagPrefix: string,
): Promise<Finding> {
  const finding = checkSwitchoverOptions(config, voters, flagPrefix);
  // Within `run`, binding the ports could get in the way of a switchover.
  if (finding.state !== 'ok' || !isStandalone) return finding;
  using tls = await TlsSource.open(peerFilesOf(config), logger);
  try {
    await checkListenUrls(config.switchoverListenPeerUrls, tls, logger);
    return finding;
  } catch (error) {
    if (!(error instanceof SyncerError)) throw error;
    return warning(finding.check, 'SWITCHOVER_PORTS', error.message);
  }
}

/** Returns a finding unless the source still has the learner through which the standby got its data. */
async function checkHistory(
  { config, logger }: SourcePreflightOptions,
  source: SourceAccess,
  { virtual }: StandbyCluster,
): Promise<Finding | undefined> {
  const caveat = (reason: string): string =>
    `seeded from a cluster with the primary's ID, but ${reason}: \`run\` compares the data before it replaces any`;
  const leftToRun = (reason: string): Finding => skipped('standby', caveat(reason));
  const learnerId = learnerIn(virtual);
  if (learnerId === undefined) return leftToRun('it has no record of its learner');
  const { clusterId, members } = await describeSource(config, source);
  if (members.some(({ id }) => id === learnerId)) return undefined;
  const ask = async (member: Member): Promise<boolean | undefined> => {
    const query = { clusterId, memberId: learnerId, laterMemberId: member.id };
    return await knowsMember(source.http, await source.http.urlOf(member, clusterId), query);
  };
  const { values } = await collectResults(members.filter(({ isLearner }) => !isLearner).map(ask));
  if (values.includes(true)) {
    const isReplaced = await new ReplacedLearners(config.dataDir, logger).has(learnerId);
    return isReplaced ? undefined : leftToRun('its learner has been removed');
  }
  const continuity = { kind: 'unknown-learner', learnerId } as const;
  const objection =
    values.includes(false) && findObjection({ kind: 'new-learner', history: { continuity } });
  return objection
    ? failed('standby', 'SOURCE_HISTORY_DIVERGED', objection.reason)
    : unknown('standby', caveat('the primary has not said whether it knows its learner'));
}

function describe(cluster: StandbyCluster): Finding {
  const { real, virtual } = cluster;
  const members = `${real.length} real and ${virtual.length} virtual members`;
  const contents = isSeeded(cluster)
    ? 'already seeded from this primary'
    : 'new, and will be seeded from the primary';
  return ok('standby', `${members}; ${contents}`);
}

/**
 * Compares the etcd versions of both clusters. Throws STANDBY_VERSION if they are incompatible, and
 * STANDBY_MEMBERS if member IDs collide under --forward-writes.
 */
async function checkVersions(
  config: Config,
  source: SourceAccess,
  http: PeerHttp,
  cluster: StandbyCluster,
  members: readonly Member[],
): Promise<Finding> {
  const check = 'standby releases';
  if (config.forwardWrites) requireDistinctIdSuffixes(cluster, members);
  const [sourceVersions, standbyVersions] = [
    await versionsOf(source.http, members),
    await versionsOf(http, cluster.real),
  ];
  if (sourceVersions.length === 0 || standbyVersions.length === 0)
    return unknown(check, 'could not read the etcd versions of both clusters');
  requireCompatibleVersions(sourceVersions, standbyVersions);
  const hasAuth = async (): Promise<boolean> =>
    (await source.client?.authStatus())?.enabled === true;
  const problem = await findSeedingProblem(standbyVersions, hasAuth);
  if (problem !== undefined && isSeeded(cluster))
    return warning(check, 'STANDBY_PATCH_FIRST', problem);
  if (problem !== undefined) throw new SyncerError('STANDBY_VERSION', problem);
  const text = `the primary runs ${sourceVersions.join(', ')} and the standby runs ${standbyVersions.join(', ')}`;
  if (mayDiffer(sourceVersions, standbyVersions))
    return warning(check, 'STANDBY_RELEASE_DIFFERS', text);
  return ok(check, text);
}
