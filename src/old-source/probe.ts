import { type SyncerError, toSyncerError } from '../base/errors/errors.ts';
import { required } from '../base/util/required.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { isEtcdError } from '../etcd/client/grpc-errors.ts';
import { toNumber } from '../etcd/client/int64.ts';
import type { OldSourceStatus } from '../server/status/old-source-status.ts';

export interface Probe extends Pick<OldSourceStatus, 'state' | 'reason'> {
  /** Present if the old source's changes can be read, up to this revision. */
  readonly revision?: number;
  readonly error?: SyncerError;
}

/** If the endpoints disagree, the first of these is reported. */
const FAILED_STATES = ['unknown', 'fenced', 'replaced', 'unreachable'] as const;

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
  const failures: Probe[] = [];
  while (failures.length < client.endpoints.length) {
    const { endpoint } = client;
    try {
      const revision = toNumber((await client.range({ key, count_only: true })).header?.revision);
      // In this order, no change up to `revision` can have come from the promoted cluster.
      if (await isStandby(client)) return { state: 'standby' };
      const alarm = /NOSPACE|CORRUPT/.exec(
        (await unlessDenied(client.status()))?.errors.join() ?? '',
      );
      if (alarm === null) return { state: 'writable', revision };
      return { state: 'fenced', reason: `it has a ${alarm[0]} alarm`, revision };
    } catch (error) {
      failures.push(explain(toSyncerError(error)));
      client.failOver(endpoint);
    }
  }
  const [first] = FAILED_STATES.flatMap(state => failures.filter(each => each.state === state));
  return required(first, 'an endpoint');
}

/** Returns undefined if the source user lacks the permission. */
export async function unlessDenied<T>(call: Promise<T>): Promise<T | undefined> {
  try {
    return await call;
  } catch (error) {
    if (toSyncerError(error).code === 'SOURCE_PERMISSION') return undefined;
    throw error;
  }
}

function explain(error: SyncerError): Probe {
  if (isEtcdError(error, 'no leader')) return { state: 'fenced', reason: 'it has no leader' };
  if (error.code === 'SOURCE_UNREACHABLE') return { state: 'unreachable' };
  const state = error.code === 'SOURCE_CLUSTER_MISMATCH' ? 'replaced' : 'unknown';
  return { state, reason: error.message, error };
}
