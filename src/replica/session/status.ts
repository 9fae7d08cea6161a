import type { Metrics } from '../../base/metrics.ts';
import { learnerStats } from '../../learner/node/learner-stats.ts';
import type { ModeStatus } from '../../server/status/build-status.ts';
import { secondsOf } from '../../server/status/figures.ts';
import type { LinkPath } from '../peer/member-link.ts';
import type { Transfer } from '../seeding/snapshot-sender.ts';
import type { ReplicaSession } from './session.ts';

/*
 * Builds replica mode's part of /status and of the metrics. `link` is the learner at the source,
 * and `leader` is etcd-syncer as the standby's raft leader. `positions` holds source indexes, where
 * `confirmed` is the last entry that a majority of the standby has. `replica` holds standby
 * indexes.
 */

export function replicaStatus(
  session: ReplicaSession,
  failoverBlocker: string | undefined,
): ModeStatus {
  const { link, node, monitor, readiness } = session;
  const { leader } = node;
  const { commit: committed, received } = link.node;
  const { confirmed } = leader;
  const { count, at } = session.hashes.successes;
  const directWrite = session.directWrites.last;
  const { stall, download } = monitor;
  const level = session.leveler.figures;
  const { revision = 0, sourceRevision = 0, leases } = readiness.figures;
  const isReplicating =
    leader.isLeading && confirmed > 0 && session.isCaughtUp && readiness.hasInitialResult;
  const pathTo = (id: bigint): LinkPath | undefined => session.standby.links.get(id)?.path;
  const path = session.cluster.real.map(({ id }) => pathTo(id)).find(Boolean);
  const entries = Math.max(0, monitor.sourceCommitted - confirmed);
  return {
    phase: isReplicating ? 'replicating' : 'catching-up',
    ...(stall && { phase: 'stalled', stall }),
    ...(download && { bootstrap: download }),
    source: {
      ...learnerStats(link, session.learner).status,
      caught_up_seconds: secondsOf(link.leaderCommit.msSinceCaughtUp),
    },
    positions: {
      received,
      committed,
      durable: session.log.durableIndex,
      confirmed,
      source_revision: sourceRevision,
    },
    lag: {
      entries,
      bytes: committed > confirmed ? session.log.bytesAfter(confirmed) : 0,
      seconds: session.lagSeconds,
    },
    destination: {
      cluster_id: session.cluster.clusterId.toString(16),
      endpoint: path?.url ?? session.cluster.real[0]?.peerUrls[0] ?? '',
      preferred_endpoint: path?.preferredUrl,
      revision,
      revision_state: undefined,
      leases,
      consistent: !readiness.hasDifference,
      blocked: monitor.isBlocked,
    },
    log_bytes: session.log.sizeBytes,
    log_full: monitor.isLogFull && entries > 0,
    replica: {
      term: leader.term,
      leading: leader.isLeading,
      withholds_heartbeats: node.isWithholdingHeartbeats,
      index: leader.lastIndex,
      committed: leader.commit,
      compared: count,
      checked_seconds: secondsOf(readiness.msSinceChecked),
      database_bytes: readiness.figures.databaseBytes,
      quota_bytes: readiness.figures.quotaBytes,
      source_full: readiness.figures.isSourceFull || undefined,
      source_write_fence: readiness.figures.hasWriteFence || undefined,
      watches: readiness.figures.watches,
      ...(at === undefined ? {} : { compared_at: at.toISOString() }),
      ...(directWrite === undefined ? {} : { last_direct_write_at: directWrite.at.toISOString() }),
      ...(leases === undefined ? {} : { leases }),
      forwards_writes:
        session.forwardsWrites && !(leader.hasEndedReplication || session.hold.isActive),
      write_hold: leader.hasEndedReplication ? undefined : session.hold.status,
      ...(level && { index_gap: level.gap, tokens_ahead: level.tokensAhead }),
      initial_cluster: session.members.initialCluster,
      problems: [...session.members.problems, ...readiness.problems].map(({ code, text }) => ({
        code,
        text,
      })),
      failover_blocker: failoverBlocker,
      members: leader.members.map(({ id, isVoter, state, match }) => ({
        id: id.toString(16),
        state,
        index: match,
        url: pathTo(id)?.url,
        preferred_url: pathTo(id)?.preferredUrl,
        ...(!isVoter && { non_voting: true }),
        ...transferStatus(session.sender.transferTo(id)),
      })),
    },
  };
}

/** Updates the metrics that are not derived from the status. */
export function exportCounters(metrics: Metrics, { link, learner, monitor }: ReplicaSession): void {
  for (const [name, total] of learnerStats(link, learner).totals) metrics.setTotal(name, total);
  const { traffic, confirmedAt } = monitor;
  metrics.setTotal('etcd_syncer_replica_entries_total', traffic.entries);
  metrics.setTotal('etcd_syncer_replica_sent_bytes_total', traffic.bytes);
  if (confirmedAt === undefined) return;
  metrics.set('etcd_syncer_last_confirmed_timestamp_seconds', confirmedAt.getTime() / 1_000);
}

function transferStatus(transfer: Transfer | undefined): object {
  if (transfer === undefined) return {};
  const { sentBytes, totalBytes, secondsLeft } = transfer;
  return {
    snapshot: { sent_bytes: sentBytes, total_bytes: totalBytes, seconds_left: secondsLeft },
  };
}
