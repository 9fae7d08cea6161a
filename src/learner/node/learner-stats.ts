import type { SourceStats } from '../../status/source-stats.ts';
import type { LearnerMembership } from '../membership/learner-member.ts';
import type { SourceLink } from './source-link.ts';

/** Returns the status fields and counters of the learner's connection. Used in both modes. */
export function learnerStats(
  { learner, node, transport, waitingMs }: SourceLink,
  { clusterId, memberId }: LearnerMembership,
): Omit<SourceStats, 'backlog' | 'isBacklogFull' | 'sections'> {
  const { stats } = transport;
  const peers = transport.peers();
  return {
    received: node.received,
    receivedBytes: stats.receivedBytes,
    status: {
      cluster_id: clusterId.toString(16),
      member_id: memberId.toString(16),
      leader: learner.leader.toString(16),
      term: learner.term,
      silent_seconds: Math.round(waitingMs) / 1_000,
      connected: peers.some(peer => peer.msgappStream),
      peers: peers.map(peer => ({ ...peer, id: peer.id.toString(16) })),
    },
    totals: [
      ['etcd_syncer_log_dropped_appends_total', node.droppedAppends],
      ['etcd_syncer_peer_received_bytes_total', stats.receivedBytes],
      ['etcd_syncer_peer_received_messages_total', stats.receivedMessages],
      ['etcd_syncer_peer_sent_messages_total', stats.sentMessages],
      ['etcd_syncer_peer_dropped_messages_total', stats.droppedMessages],
      ['etcd_syncer_peer_lost_streams_total', stats.lostStreams],
      ['etcd_syncer_peer_refused_requests_total', stats.refusedRequests],
    ],
  };
}
