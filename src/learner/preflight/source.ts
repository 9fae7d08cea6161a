import { isSourceAccessDenied } from '../../base/errors/error-codes.ts';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { type Finding, failed, ok, skipped, warning } from '../../base/errors/finding.ts';
import { ROOT } from '../../base/model/auth.ts';
import { utf8ToByteString } from '../../base/model/bytes.ts';
import { detectManager } from '../../client-apps/manager.ts';
import { ownEndpoints } from '../../clusters/identity.ts';
import type { HaConfig } from '../../config/options/ha.ts';
import type { LearnerConfig } from '../../config/options/learner.ts';
import type { ProgramConfig } from '../../config/options/program.ts';
import type { SourceConfig } from '../../config/options/source.ts';
import { advertiseUrls } from '../../config/own-urls.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import type { SourcePreflightOptions } from '../../preflight/options.ts';
import { refuseIfLeft } from '../../storage/data-dir/left-learner.ts';
import type { ClusterView } from '../../transport/discovery.ts';
import { findCluster, verifySameCluster } from '../membership/learner-member.ts';
import { refuseEtcdServer } from '../membership/learner-plan.ts';
import { requireKnownLearner, type SourceAccess } from '../membership/source-access.ts';
import { adviseAdding, describeOccupant, ownMember } from '../membership/source-members.ts';

/*
 * The individual checks that `preflight` runs against a source before a learner joins it. Each
 * returns findings for the report. "Seat", in a check's name or an error code, means the learner.
 */

/**
 * Returns the source's cluster ID and members, after verifying that its client and peer URLs lead
 * to the same cluster.
 */
export async function describeSource(
  config: SourceConfig & LearnerConfig,
  source: SourceAccess,
): Promise<ClusterView> {
  const { http, client } = source;
  const { sourcePeers } = config;
  const view = await findCluster({ http, source: client, sourcePeers });
  const peerOptions = { source: client, sourcePeers, advertiseUrls: advertiseUrls(config) };
  await verifySameCluster(peerOptions, [view]);
  return view;
}

/** Warns if the source is managed by a program that does not tolerate the learner. */
export async function checkManager(client: EtcdClient | undefined): Promise<readonly Finding[]> {
  const manager = client && (await detectManager(client));
  if (manager === undefined) return [];
  const text = `the primary appears to be managed by ${manager}. Use --source=watch with --mode=mirror, which needs no learner`;
  return [warning('source managed by', 'SEAT_PROMOTED', text)];
}

/** Checks that the learner exists in the source, or that there is a free slot for it. */
export function checkLearner(
  config: SourceConfig & LearnerConfig & HaConfig & ProgramConfig,
  { members }: ClusterView,
): Finding {
  const check = 'seat';
  const urls = advertiseUrls(config);
  const learner = ownMember(members, urls);
  if (learner !== undefined) {
    refuseEtcdServer(learner);
    const text = `member ${learner.id.toString(16)} has this instance's peer URL`;
    return learner.isLearner
      ? ok(check, text)
      : failed(check, 'SEAT_PROMOTED', `${text} and is a voting member`);
  }
  const occupant = describeOccupant(members, config.sourceMaxLearners);
  if (occupant !== undefined) {
    // With --ha, the active instance may hold the slot under its own URL.
    if (!config.ha)
      return failed(check, 'SEAT_SLOT_TAKEN', `${occupant}. --source=watch needs no slot`);
    const used = members.flatMap(({ isLearner, peerUrls }) => (isLearner ? peerUrls : []));
    const text = `the primary's learner slot is used at ${used.join(', ')}, which may be the active instance`;
    return skipped(check, text);
  }
  if (config.join)
    return ok(check, 'the primary has a free learner slot; --join will add the learner');
  const { text } = adviseAdding({
    name: config.name,
    peerUrls: urls,
    endpoints: ownEndpoints('source', config),
    members,
    maxLearners: config.sourceMaxLearners,
  });
  return failed(check, 'SEAT_MISSING', `no member has this instance's peer URL; ${text}`);
}

/**
 * Checks that the data directory, if it exists, belongs to this source. With --join, throws
 * SEAT_LEFT if `leave` removed its learner.
 */
export async function checkDataDirIdentity(
  options: SourcePreflightOptions,
  view: ClusterView,
): Promise<Finding> {
  const { config, isStandalone, signal } = options;
  const check = 'data directory';
  const storedClusterId = await config.dataDir.clusterId();
  if (storedClusterId === undefined) return ok(check, 'not used yet');
  const [storedId, sourceId] = [storedClusterId.toString(16), view.clusterId.toString(16)];
  if (storedId !== sourceId) {
    const text = `belongs to cluster ${storedId}, but the primary is cluster ${sourceId}`;
    return failed(check, 'SOURCE_CLUSTER_MISMATCH', text);
  }
  const identity = await config.dataDir.identity.read();
  if (config.join && identity !== undefined) await refuseIfLeft(config.dataDir, identity.memberId);
  try {
    // `run` checks this when it joins.
    if (isStandalone && view.members.every(({ id }) => id !== identity?.memberId))
      await requireKnownLearner(options, identity?.memberId, signal);
  } catch (error) {
    // Not an error, because `resync` may have accepted the new history already.
    const { code, message } = toSyncerError(error);
    return warning(check, code, message);
  }
  return ok(check, 'belongs to this primary');
}

/** Checks the source user's permissions. */
export async function checkSourcePermissions(
  config: SourceConfig,
  client: EtcdClient | undefined,
): Promise<Finding> {
  const check = 'source rights';
  if (client === undefined) return skipped(check, 'none needed without --source-endpoints');
  if (client.user === undefined) return await checkAnonymousAccess(config, client);
  if (!(await client.isAuthEnabled())) return ok(check, 'auth is disabled');
  const roles = await client.userRoles(utf8ToByteString(client.user));
  if (roles?.includes(ROOT) === true) return ok(check, `${client.user} has the root role`);
  const text = `${client.user} lacks the root role, which --join, check and leave require`;
  return warning(check, 'SOURCE_PERMISSION', text);
}

/**
 * Checks a source for which no user is configured. Enabled auth is only a warning, because an
 * existing learner needs no user.
 */
async function checkAnonymousAccess(config: SourceConfig, client: EtcdClient): Promise<Finding> {
  const check = 'source rights';
  try {
    if (config.sourceCert === undefined) {
      await client.range({ key: new Uint8Array([1]), serializable: true });
      return ok(check, 'auth is disabled');
    }
    // etcd takes the certificate's common name as the user, and only root may list users. AuthStatus
    // would show whether auth is enabled, but 3.4 members cannot apply its raft entry.
    await client.userNames();
    return ok(check, 'the user in --source-cert has the root role, or the primary needs no login');
  } catch (error) {
    if (!(error instanceof SyncerError) || !isSourceAccessDenied(error.code)) throw error;
    const problem =
      error.code === 'SOURCE_PERMISSION'
        ? 'the user in --source-cert lacks the root role'
        : 'auth is enabled but --source-user is not set';
    return warning(check, error.code, `${problem}: --join, check and leave will be denied`);
  }
}
