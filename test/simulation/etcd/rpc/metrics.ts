import { DATABASE_BYTES, QUOTA_BYTES } from '../database.ts';
import type { ModelMember } from '../member.ts';

/** The series of /metrics that the product decides by. */
export function metricsOf(member: ModelMember): string {
  const { cluster, transport, watchStreams } = member;
  const { revision, compacted } = member.state.store;
  const id = member.id.toString(16);
  const watchers = [...watchStreams].reduce((sum, { size }) => sum + size, 0);
  const received = [...transport.receivedBytes].map(
    ([from, bytes]) =>
      `etcd_network_peer_received_bytes_total{From="${from.toString(16)}"} ${bytes}\n`,
  );
  const active = transport.connectedPeers.map(
    peer => `etcd_network_active_peers{Local="${id}",Remote="${peer.toString(16)}"} 1\n`,
  );
  return `etcd_server_id{server_id="${id}"} 1
process_start_time_seconds ${(Date.now() - (member.now - member.startedMs)) / 1_000}
etcd_server_has_leader ${Number(member.hasLeader)}
etcd_server_is_leader ${Number(member.leading !== undefined)}
etcd_server_proposals_applied_total ${member.applied}
etcd_server_proposals_committed_total ${member.log.commit}
etcd_server_snapshot_apply_in_progress_total ${Number(member.isLoading)}
etcd_server_quota_backend_bytes ${QUOTA_BYTES}
etcd_mvcc_db_total_size_in_bytes ${DATABASE_BYTES}
etcd_mvcc_db_total_size_in_use_in_bytes ${DATABASE_BYTES}
etcd_debugging_auth_revision ${member.state.auth.revision}
etcd_debugging_mvcc_current_revision ${revision}
etcd_debugging_mvcc_compact_revision ${compacted}
etcd_debugging_mvcc_watcher_total ${watchers + Number(cluster.hasWatches)}
${received.join('')}${active.join('')}`;
}
