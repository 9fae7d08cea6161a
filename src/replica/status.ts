import type { NotedError } from '../base/errors/error-log.ts';
import { statusOf } from '../mirror/status.ts';
import type { Throughput } from '../server/status/history.ts';
import type { Phase } from '../server/status/phase.ts';
import type { Status } from '../server/status/status.ts';
import type { StandbyCutOver } from './promote/promotion.ts';
import type { Transfer } from './seeding/snapshot-sender.ts';
import type { FedStandby } from './session.ts';

export interface ReplicaStatusOptions {
  readonly phase: Phase;
  readonly uptimeSeconds: number;
  readonly errors: readonly NotedError[];
  readonly throughput: Throughput;
  /** undefined until there is a seat. */
  readonly fed: FedStandby | undefined;
  readonly promotion: StandbyCutOver | undefined;
}

/** The answer of /status with --mode=replica: fields that only the other mode has are zero. */
export function replicaStatus(options: ReplicaStatusOptions): Status {
  const { phase, uptimeSeconds, errors, throughput, fed, promotion } = options;
  const empty = statusOf(phase, uptimeSeconds, errors, undefined, throughput);
  if (fed === undefined || phase === 'stopped') return empty;
  const { link, node } = fed;
  const { leader } = node;
  const { learner, transport, waitingMs } = link;
  const { commit: committed, received } = link.node;
  const { confirmed } = leader;
  const { count, at } = fed.hashes.done;
  const directWrite = fed.directWrites.last;
  const isFed = leader.isLeading && confirmed > 0;
  const there = leader.members.filter(({ state }) => state !== 'away');
  // Without writes at the source no lag shows that the members have gone.
  const lacksMajority = 2 * there.length <= leader.members.length && !fed.hasEnded;
  return {
    ...empty,
    phase: promotion?.phase ?? (isFed && fed.isCaughtUp ? 'replicating' : 'catching-up'),
    ...(promotion === undefined ? {} : { promotion: promotion.status }),
    source: {
      cluster_id: fed.seat.clusterId.toString(16),
      member_id: fed.seat.memberId.toString(16),
      leader: learner.leader.toString(16),
      term: learner.term,
      silent_seconds: Math.round(waitingMs) / 1_000,
      peers: transport.peers().map(peer => ({ ...peer, id: peer.id.toString(16) })),
    },
    positions: {
      ...empty.positions,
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
      ...empty.destination,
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
