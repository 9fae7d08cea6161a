import { randomUUID } from 'node:crypto';
import { hostname } from 'node:os';
import type { ByteString } from '../../../base/model/bytes.ts';
import { destinationCluster } from '../../../clusters/cluster.ts';
import type { Context } from '../../../config/context.ts';
import type { EtcdClient } from '../../../etcd/client/etcd-client.ts';
import { campaign, readLeader } from '../../ha/leader-key.ts';
import { fencedBy, Leadership } from '../../ha/leadership.ts';

/** A command that resumes after a crash waits this long at most. */
const TTL_SECONDS = 5;

export interface PromotionLock extends AsyncDisposable {
  /** A client that writes only while the lock is held. */
  readonly client: EtcdClient;
  readonly leaseId: bigint;
  /** Aborted with DEST_FENCED if another command takes over, because this one has stalled. */
  readonly lost: AbortSignal;
}

/**
 * Takes the leader key of --ha, or returns undefined if it is held. Of two concurrent promotions,
 * the slower one would otherwise rewrite keys and compact after clients have arrived. It also tells
 * an instance that was frozen while active that it has been replaced.
 */
export async function tryLock(
  context: Context,
  client: EtcdClient,
  key: ByteString,
): Promise<PromotionLock | undefined> {
  if ((await readLeader(client, key)) !== undefined) return undefined;
  const instance = { id: randomUUID(), name: `promote --standby-only on ${hostname()}`, url: '' };
  const lease = await campaign(client, key, instance, TTL_SECONDS);
  if (lease === undefined) return undefined;
  const { logger } = context;
  const gate = new Leadership({ client, key, instance, ttlSeconds: TTL_SECONDS, logger }, lease);
  const gated = await destinationCluster(context).connect({ gate });
  const lost = new AbortController();
  gate.start(successor => lost.abort(fencedBy(successor)));
  return {
    client: gated,
    leaseId: lease.leaseId,
    lost: lost.signal,
    [Symbol.asyncDispose]: async () => {
      gated.close();
      await gate.resign();
    },
  };
}
