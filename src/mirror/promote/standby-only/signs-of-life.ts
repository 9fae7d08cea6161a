import { errorText } from '../../../base/errors/errors.ts';
import { utf8ToByteString } from '../../../base/model/bytes.ts';
import { pause } from '../../../base/util/pause.ts';
import { markerId } from '../../../checkpoint/rehearsal-marker.ts';
import type { Context } from '../../../config/context.ts';
import type { EtcdClient } from '../../../etcd/client/etcd-client.ts';
import { leaseTimes } from '../../../etcd/client/leases.ts';
import { openSocket } from '../../../server/admin-client.ts';
import { requireSameClusters } from '../../../server/same-clusters.ts';
import { ROLL_CALL_MS } from '../../guards/roll-call.ts';
import { leaderKey } from '../../ha/leader-key.ts';
import { readValidLeader } from './find-instance.ts';
import type { StoredRecord } from './record.ts';

const POLL_MS = 200;

/**
 * Describes an instance that serves a standby which is too full for a roll call. Writes nothing.
 * Other leases than these two prove nothing, because the test's clients may be renewing them.
 */
export async function findSignOfLife(
  context: Context,
  client: EtcdClient,
  { key, clusterId }: StoredRecord,
  signal: AbortSignal,
): Promise<string | undefined> {
  const { dataDir, checkpointPrefix } = context.config;
  if (await isServedLocally(context, client, clusterId, signal))
    return `the instance in ${dataDir}`;
  const leader = await readValidLeader(
    client,
    leaderKey(utf8ToByteString(checkpointPrefix), clusterId),
  );
  if (leader !== undefined) {
    const { granted } = await leaseTimes(client, leader.leaseId);
    if (await isRenewed(client, leader.leaseId, granted * 1_000, signal))
      return `the instance ${JSON.stringify(leader.name)}`;
  }
  return (await isRenewed(client, markerId(key), ROLL_CALL_MS, signal)) ? 'an instance' : undefined;
}

async function isServedLocally(
  { config, logger }: Context,
  client: EtcdClient,
  source: bigint,
  signal: AbortSignal,
): Promise<boolean> {
  try {
    using service = await openSocket(config.dataDir);
    if (service === undefined) return false;
    await requireSameClusters(service, { source, destination: client.clusterId }, signal);
    return true;
  } catch (error) {
    signal.throwIfAborted();
    logger.warn({ reason: errorText(error) }, 'the local service does not serve this standby');
    return false;
  }
}

/** True if the lease's remaining time falls more slowly than the clock, at some point within `waitMs`. */
async function isRenewed(
  client: EtcdClient,
  id: bigint,
  waitMs: number,
  signal: AbortSignal,
): Promise<boolean> {
  const first = await leaseTimes(client, id);
  const startedMs = performance.now();
  for (let elapsedMs = 0; elapsedMs <= waitMs; await pause(POLL_MS, signal)) {
    elapsedMs = performance.now() - startedMs;
    const { granted, left } = await leaseTimes(client, id);
    if (granted <= 0) return false;
    if (left > Math.max(0, first.left - Math.floor(elapsedMs / 1_000))) return true;
  }
  return false;
}
