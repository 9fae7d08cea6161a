import { SyncerError } from '../../../base/errors/errors.ts';
import { type Finding, failed, ok, unknown, warning } from '../../../base/errors/finding.ts';
import { ROOT } from '../../../base/model/auth.ts';
import { utf8ToByteString } from '../../../base/model/bytes.ts';
import type { HaConfig } from '../../../config/options/ha.ts';
import type { SeatConfig } from '../../../config/options/learner.ts';
import type { ProgramConfig } from '../../../config/options/program.ts';
import type { SourceConfig } from '../../../config/options/source.ts';
import { advertiseUrls } from '../../../config/own-urls.ts';
import type { EtcdClient } from '../../../etcd/client/etcd-client.ts';
import { refuseLeft } from '../../../storage/data-dir/learner-notes.ts';
import type { ClusterView } from '../../../transport/discovery.ts';
import { refuseServer } from '../ha/learner-plan.ts';
import { findCluster, refuseElsewhere } from '../learner-member.ts';
import { managerOf } from '../learner-promoted.ts';
import type { SourceAccess } from '../source-access.ts';
import { addCommand, ownMember } from '../source-members.ts';

/** Asks the source for its cluster ID and members. Errors: those of findCluster and refuseElsewhere. */
export async function askSource(
  config: SourceConfig & SeatConfig,
  source: SourceAccess,
): Promise<ClusterView> {
  const { http, client } = source;
  const { sourcePeers } = config;
  const view = await findCluster({ http, source: client, sourcePeers });
  const asked = { source: client, sourcePeers, advertiseUrls: advertiseUrls(config) };
  await refuseElsewhere(asked, [view]);
  return view;
}

/** Warns when the source has a manager that promotes every learner to a voter. Errors: those of the client. */
export async function lookAtManager(client: EtcdClient | undefined): Promise<readonly Finding[]> {
  const manager = client && (await managerOf(client));
  if (manager === undefined) return [];
  const text = `the source has keys of ${manager}: our seat would be promoted, and end. Follow an etcd that you run yourself`;
  return [warning('source managed by', 'SEAT_PROMOTED', text)];
}

/** Checks that the source has a seat for us, or room for one. Errors: those of refuseServer. */
export function lookAtSeat(
  config: SourceConfig & SeatConfig & HaConfig,
  { members }: ClusterView,
): Finding {
  const check = 'seat';
  const urls = advertiseUrls(config);
  const own = ownMember(members, urls);
  if (own !== undefined) {
    refuseServer(own);
    const text = `${own.id.toString(16)} has our peer URL`;
    return own.isLearner
      ? ok(check, text)
      : failed(check, 'SEAT_PROMOTED', `${text} and is a voting member`);
  }
  const learners = members.filter(({ isLearner }) => isLearner);
  if (learners.length >= config.sourceMaxLearners) {
    const [other] = learners;
    const text = `the source has its learner: ${other?.id.toString(16)} at ${other?.peerUrls.join(', ')}; --source=watch needs no seat`;
    // With --ha the writing replica may hold the seat, under its own URL.
    if (config.ha) return unknown(check, `${text}: the seat of the replicas, or somebody else's`);
    return failed(check, 'SEAT_SLOT_TAKEN', text);
  }
  if (config.join) return ok(check, 'there is room for a learner: --join adds it');
  const command = addCommand(config.name, urls, config.sourceEndpoints);
  return failed(check, 'SEAT_MISSING', `nobody has our peer URL; run: ${command}`);
}

/** Checks that the data directory, if it exists, belongs to this source. Errors: DATA_DIR, LOG_FORMAT, SEAT_LEFT. */
export async function lookAtIdentity(
  config: SeatConfig & ProgramConfig,
  view: ClusterView,
): Promise<Finding> {
  const check = 'data directory';
  const before = await config.dataDir.clusterId();
  if (before === undefined) return ok(check, 'a new one');
  const [ours, theirs] = [before.toString(16), view.clusterId.toString(16)];
  if (ours !== theirs) {
    const text = `belongs to cluster ${ours}, the source is ${theirs}`;
    return failed(check, 'SOURCE_CLUSTER_MISMATCH', text);
  }
  const seat = await config.dataDir.identity.read();
  if (config.join && seat !== undefined) await refuseLeft(config.dataDir, seat.memberId);
  return ok(check, 'belongs to this source');
}

/** Checks our user's rights at the source. Errors: those of the client. */
export async function lookAtSourceRights(client: EtcdClient | undefined): Promise<Finding> {
  const check = 'source rights';
  if (client === undefined) return unknown(check, 'no --source-endpoints: none are needed');
  if (client.user === undefined) return await withoutUser(client);
  if (!(await client.authIsOn())) return ok(check, 'auth is off');
  const roles = await client.userRoles(utf8ToByteString(client.user));
  if (roles?.includes(ROOT) === true) return ok(check, `${client.user} has the role root`);
  const text = `${client.user} has not the role root, which --join, check and leave need`;
  return warning(check, 'SOURCE_PERMISSION', text);
}

/** Checks a source for which no user is given. Auth is only a warning then: an existing seat needs no user. */
async function withoutUser(client: EtcdClient): Promise<Finding> {
  const check = 'source rights';
  try {
    await client.range({ key: new Uint8Array([1]), serializable: true });
  } catch (error) {
    if (!(error instanceof SyncerError) || error.code !== 'SOURCE_UNAUTHORISED') throw error;
    const text = 'auth is on and there is no --source-user: --join, check and leave are refused';
    return warning(check, error.code, text);
  }
  return ok(check, 'auth is off');
}
