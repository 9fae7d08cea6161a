import { toSyncerError } from '../../../base/errors/errors.ts';
import type { Logger } from '../../../base/logger.ts';
import type { ByteString } from '../../../base/model/bytes.ts';
import { pause } from '../../../base/util/pause.ts';
import { DESTINATION_FAILOVER_WRITER, FAILBACK_WRITER } from '../../../checkpoint/stage.ts';
import type { EtcdClient } from '../../../etcd/client/etcd-client.ts';
import { leaseTimes } from '../../../etcd/client/leases.ts';
import { answersRollCalls, ROLL_CALL_MS, startRollCall } from '../../guards/roll-call.ts';
import { type Leader, leaderKey, readLeader } from '../../ha/leader-key.ts';
import { UNDO_WRITER } from '../../rehearsal/take-back.ts';
import { REFRESH_MS } from '../../writer/batch-sender.ts';
import { readRecord, type StoredRecord } from './record.ts';

const POLL_MS = 100;
/** Time for etcd to delete an expired key, or for a write that is due to arrive. */
const MARGIN_MS = 5_000;
const MAX_NAME_BYTES = 256;

interface Search {
  readonly client: EtcdClient;
  readonly prefix: ByteString;
  readonly logger: Logger;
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
  const { client, prefix, logger, signal } = search;
  const { clusterId, checkpoint, version } = record;
  const { writer = FAILBACK_WRITER } = checkpoint ?? {};
  const wouldAnswer =
    [FAILBACK_WRITER, UNDO_WRITER, DESTINATION_FAILOVER_WRITER].includes(writer) ||
    answersRollCalls(writer);
  const waitMs = wouldAnswer ? ROLL_CALL_MS : REFRESH_MS + MARGIN_MS;
  if (!wouldAnswer) {
    const text = `waiting up to ${waitMs / 1_000} s: an older etcd-syncer may be serving this standby, and writes only once a minute while it is idle`;
    logger.warn(text);
  }
  const findLeader = () => readValidLeader(client, leaderKey(prefix, clusterId));
  const first = await findLeader();
  const leaderTtl = first === undefined ? 0 : (await leaseTimes(client, first.leaseId)).granted;
  const leaderExpiryMs = leaderTtl * 1_000 + MARGIN_MS;
  const { id: lease } = await client.grantOwnLease(Math.ceil((waitMs + leaderExpiryMs) / 1_000));
  try {
    const key = await startRollCall(client, record.key, lease);
    for (const startedMs = performance.now(); ; await pause(POLL_MS, signal)) {
      const elapsedMs = performance.now() - startedMs;
      const answer = (await client.range({ key })).kvs?.[0]?.value;
      if (answer?.length) return Buffer.from(answer).toString('utf8', 0, MAX_NAME_BYTES);
      const leader = await findLeader();
      // This read comes last: another promotion takes the leader key after it has written its record.
      if ((await readRecord(client, prefix, clusterId)).version !== version) return undefined;
      if (elapsedMs > (leader === undefined ? waitMs : leaderExpiryMs)) return leader?.name;
    }
  } finally {
    await client.revokeOwnLease(lease);
  }
}
