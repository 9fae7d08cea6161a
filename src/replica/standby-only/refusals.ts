import { SyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { confirmationCommand } from '../../clusters/primary/record.ts';
import { isOwnLearner } from '../member-lists/standby-cluster.ts';
import { urlsOf } from '../records/known-clusters.ts';
import { namesOf, sourceIn } from './members.ts';
import type { Survey } from './survey.ts';

/* What keeps `promote --standby-only` from promoting a cluster, and the advice that leads to it. */

/** The options may not lead to the other cluster's peer ports. */
export const IF_REVERSED = 'If the other cluster is the standby, name it with --standby-peers';

export function served(evidence: string): SyncerError {
  const text = `${evidence}: run \`etcd-syncer promote --accept-loss\` on its host, or stop every instance first`;
  return new SyncerError('PROMOTE_STANDBY_SERVED', text);
}

export function notStandby({ responding }: Survey): SyncerError {
  const peers = responding.flatMap(({ peerUrls }) => peerUrls).join();
  const text = `this is not a standby, because its own members have led it last: an unfinished operation has added its virtual members. Start etcd-syncer to finish that. If etcd-syncer is lost, \`etcd-syncer release --source-peers=${peers}\` makes this cluster writable with its own data`;
  return new SyncerError('STANDBY_MEMBERS', text);
}

/** Returns the source that the operator has named for a cluster that shows no sign of having had one. */
export function confirmedSource(
  { real, listed, ports }: Survey,
  { clusterId }: { readonly clusterId?: bigint },
): bigint {
  const isSource = clusterId === ports.clusterId || listed.some(isOwnLearner);
  if (clusterId && !isSource) return clusterId;
  const finding = `${namesOf(real)} have no virtual members: this cluster has been promoted already, or is not a standby in replica mode`;
  const advice = `${IF_REVERSED}. If a rehearsal's test has changed its logins, pass --dest-user. If it has erased etcd-syncer's keys, pass the primary's --cluster-id and --accept-incomplete`;
  throw new SyncerError('STANDBY_MEMBERS', isSource ? finding : `${finding}. ${advice}`);
}

/**
 * A promotion cannot be rolled back, and a plain `promote` needs the data directory that began it. Once
 * finished, it has the latest primary record, which a cluster that has clients must then take back.
 */
export function describeHalfPromoted(
  clusterId: bigint,
  real: readonly Member[],
  listed: readonly Member[],
): string {
  const confirm = confirmationCommand({ primary: sourceIn(listed), standby: clusterId });
  return `a standby whose promotion has begun. Unless the instance that began it can finish it, stop etcd-syncer and run ${promoteCommand(real)}. If clients use the other cluster, keep them away from this one, and also run \`${confirm} --accept-loss\`. Then start etcd-syncer again`;
}

/** Names the cluster, which the options may have as the source. */
export function promoteCommand(real: readonly Member[]): string {
  return `\`etcd-syncer promote --accept-loss --standby-only --mode=replica --standby-peers=${urlsOf(real, 'peerUrls').join()}\``;
}
