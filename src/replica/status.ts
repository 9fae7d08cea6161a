import { EMPTY_STATUS, type ModeStatus } from '../server/status/status-of.ts';
import { learnerStats } from '../sources/raft/learner-stats.ts';
import type { Transfer } from './seeding/snapshot-sender.ts';
import type { FedStandby } from './session.ts';

export function replicaStatus(fed: FedStandby): ModeStatus {
  const { link, node } = fed;
  const { leader } = node;
  const { commit: committed, received } = link.node;
  const { confirmed } = leader;
  const { count, at } = fed.hashes.done;
  const directWrite = fed.directWrites.last;
  const isFed = leader.isLeading && confirmed > 0;
  const there = leader.members.filter(({ state }) => state !== 'away');
  // Without writes at the source no lag shows that the members have gone.
  const lacksMajority = 2 * there.length <= leader.members.length && !fed.hasEnded;
  return {
    phase: isFed && fed.isCaughtUp ? 'replicating' : 'catching-up',
    source: learnerStats(link, fed.seat).status,
    positions: {
      ...EMPTY_STATUS.positions,
      received,
      committed,
      durable: fed.log.durableIndex,
      resolved: committed,
      confirmed,
    },
    lag: {
      entries: Math.max(0, Math.max(committed, link.leaderCommit.index) - confirmed),
      bytes: committed > confirmed ? fed.log.bytesAfter(confirmed) : 0,
      seconds: fed.lagSeconds,
    },
    destination: {
      ...EMPTY_STATUS.destination,
      cluster_id: fed.cluster.clusterId.toString(16),
      endpoint: fed.cluster.real[0]?.peerUrls[0] ?? '',
      blocked: !leader.isLeading || lacksMajority,
    },
    log_bytes: fed.log.sizeBytes,
    replica: {
      term: leader.term,
      leading: leader.isLeading,
      index: leader.end,
      committed: leader.commit,
      compared: count,
      ...(at === undefined ? {} : { compared_at: at.toISOString() }),
      ...(directWrite === undefined ? {} : { last_direct_write_at: directWrite.at.toISOString() }),
      members: leader.members.map(({ id, state, match }) => ({
        id: id.toString(16),
        state,
        index: match,
        ...progressOf(fed.sender.transferTo(id)),
      })),
    },
  };
}

function progressOf(transfer: Transfer | undefined): object {
  if (transfer === undefined) return {};
  const { sentBytes, totalBytes, secondsLeft } = transfer;
  return {
    snapshot: { sent_bytes: sentBytes, total_bytes: totalBytes, seconds_left: secondsLeft },
  };
}
