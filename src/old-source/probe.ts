import { type SyncerError, toSyncerError } from '../base/errors/errors.ts';
import { VIRTUAL_NAME_PREFIX } from '../base/model/changes.ts';
import type { OldSourceStatus } from '../status/old-source-status.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { isEtcdError, unlessDenied } from '../etcd/client/grpc-errors.ts';
import { toId, toNumber } from '../etcd/client/int64.ts';
import { classifyAlarms } from '../etcd/client/write-fence.ts';
import type { etcdserverpb as pb } from '../etcd/wire/generated/rpc.js';

export interface Probe extends Pick<OldSourceStatus, 'state' | 'reason'> {
  /** Present if the old source's changes can be read, up to this revision. */
  readonly revision?: number;
  readonly hasWriteFence?: boolean;
  readonly error?: SyncerError;
}

export const LEADERLESS: Probe = { state: 'fenced', reason: 'it has no leader' };
const SOME_LEADERLESS = 'a member has no leader, but those that did not answer may have one';

/**
 * Finds out whether the old source would accept a write, without sending one. A linearizable read
 * needs what a write needs: a leader that a majority follows.
 *
 * @param client rejects the responses of other clusters
 * @param key a key that the client may read
 */
export async function probe(
  client: EtcdClient,
  key: Uint8Array,
  isStandby: (client: EtcdClient) => Promise<boolean>,
): Promise<Probe> {
  try {
    const revision = toNumber((await client.range({ key, count_only: true })).header?.revision);
    // The order of these reads ensures that no change up to `revision` was replicated from the
    // promoted cluster.
    if (await isStandby(client)) return { state: 'standby' };
    const errors = (await unlessDenied(client.status()))?.errors ?? [];
    const { alarms, hasWriteFence } = classifyAlarms(errors);
    const [alarm] = alarms;
    if (alarm === undefined && !hasWriteFence) return { state: 'writable', revision };
    const reason = alarm ? `it has a ${alarm} alarm` : 'etcd-syncer has stopped them';
    return { state: 'fenced', reason, revision, hasWriteFence };
  } catch (error) {
    if (!isEtcdError(error, 'no leader')) return explain(toSyncerError(error));
    const lists = await Promise.all(client.endpoints.map(each => listIfLeaderless(client, each)));
    return preventQuorum(lists.flat())
      ? LEADERLESS
      : { state: 'unreachable', reason: SOME_LEADERLESS };
  }
}

/**
 * True if the other members cannot form a majority. Otherwise those that have no leader may just be
 * on this side of a partition. Virtual members count as absent, since no client can make them vote.
 *
 * @param lists the responses of the members that have no leader
 */
export function preventQuorum(lists: readonly pb.MemberListResponse[]): boolean {
  const leaderless = new Set(lists.map(({ header }) => toId(header?.member_id)));
  const isShort = ({ members }: pb.MemberListResponse): boolean => {
    const voters = (members ?? []).filter(({ isLearner }) => !isLearner);
    const others = voters.filter(
      ({ ID, name }) => !(leaderless.has(toId(ID)) || name?.startsWith(VIRTUAL_NAME_PREFIX)),
    );
    return voters.length > 0 && 2 * others.length <= voters.length;
  };
  return lists.length > 0 && lists.every(isShort);
}

/** Returns no list if the member has a leader, does not answer, or needs a login, which takes a leader. */
async function listIfLeaderless(
  client: EtcdClient,
  endpoint: string,
): Promise<pb.MemberListResponse[]> {
  using direct = client.onNewConnection(endpoint);
  const [asked] = await Promise.allSettled([direct.memberList({ linearizable: false })]);
  if (asked.status === 'fulfilled' || !isEtcdError(asked.reason, 'no leader')) return [];
  direct.requiresLeader = false;
  return await direct.memberList({ linearizable: false }).then(
    list => [list],
    () => [],
  );
}

function explain(error: SyncerError): Probe {
  if (error.code === 'SOURCE_UNREACHABLE') return { state: 'unreachable' };
  const state = error.code === 'SOURCE_CLUSTER_MISMATCH' ? 'replaced' : 'unknown';
  return { state, reason: error.message, error };
}
