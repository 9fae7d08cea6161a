import { toSyncerError } from '../../../base/errors/errors.ts';
import type { ByteString } from '../../../base/model/bytes.ts';
import { pause } from '../../../base/util/pause.ts';
import type { EtcdClient } from '../../../etcd/client/etcd-client.ts';
import { leaseTimes } from '../../../etcd/client/leases.ts';
import { ROLL_CALL_MS, startRollCall } from '../../guards/roll-call.ts';
import { type Leader, leaderKey, readLeader } from '../../ha/leader-key.ts';
import { readRecord, type StoredRecord } from './record.ts';

const POLL_MS = 100;
/** Time for etcd to delete an expired key. */
const MARGIN_MS = 5_000;
const MAX_NAME_BYTES = 256;

interface Search {
  readonly client: EtcdClient;
  readonly prefix: ByteString;
  readonly signal: AbortSignal;
}

/** A rehearsal's test may have overwritten the key. */
export async function readValidLeader(
  client: EtcdClient,
  key: ByteString,
): Promise<Leader | undefined> {
  try {
    return await readLeader(client, key);
  } catch (error) {
    if (toSyncerError(error).code === 'DEST_CHECKPOINT_FORMAT') return undefined;
    throw error;
  }
}

/**
 * Returns the name of an instance that answers a roll call, or keeps the leader key of --ha alive.
 * Returns undefined if there is none, or as soon as the checkpoint changes, so the caller must read
 * that again. An instance that is missed is still locked out by the promotion record.
 */
export async function findInstance(
  record: StoredRecord,
  search: Search,
): Promise<string | undefined> {
  const { client, prefix, signal } = search;
  const { clusterId, version } = record;
  const findLeader = () => readValidLeader(client, leaderKey(prefix, clusterId));
  const first = await findLeader();
  const leaderTtl = first === undefined ? 0 : (await leaseTimes(client, first.leaseId)).granted;
  const leaderExpiryMs = leaderTtl * 1_000 + MARGIN_MS;
  const { id: lease } = await client.grantOwnLease(
    Math.ceil((ROLL_CALL_MS + leaderExpiryMs) / 1_000),
  );
  try {
    const key = await startRollCall(client, record.key, lease);
    for (const startedMs = performance.now(); ; await pause(POLL_MS, signal)) {
      const elapsedMs = performance.now() - startedMs;
      const answer = (await client.range({ key })).kvs?.[0]?.value;
      if (answer?.length) return Buffer.from(answer).toString('utf8', 0, MAX_NAME_BYTES);
      const leader = await findLeader();
      // This read comes last: another promotion takes the leader key after it has written its record.
      if ((await readRecord(client, prefix, clusterId)).version !== version) return undefined;
      if (elapsedMs > (leader === undefined ? ROLL_CALL_MS : leaderExpiryMs)) return leader?.name;
    }
  } finally {
    await client.revokeOwnLease(lease);
  }
}
