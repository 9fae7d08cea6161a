import type { Logger } from '../../base/logger.ts';
import type { OpenedCheckpoint, Promoted } from '../../checkpoint/types.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { revokeLease } from '../../etcd/client/leases.ts';
import type { PromotionRecordStore } from './promotion-record-store.ts';
import { keepThroughGrace, type SettleOptions, settleLeases } from './settle-leases.ts';
import { witnessGrantedAtMs } from './witness.ts';

/*
 * The last step of a promotion, after clients were told to switch ("the destination opened").
 * Replication had raised lease TTLs to at least --lease-ttl-floor, so a lock whose owner is dead
 * would stay held for minutes. "Settling" revokes each raised lease that no client renews within
 * its source TTL plus --lease-grace.
 */

interface SettlePromotedOptions
  extends Pick<
    SettleOptions,
    'restored' | 'ownsKeys' | 'floorSeconds' | 'retry' | 'onProgress' | 'signal'
  > {
  readonly client: EtcdClient;
  readonly store: PromotionRecordStore;
  /** The promotion record: the progress of the promotion, as stored at the destination. */
  readonly promoted: Promoted;
  /**
   * When this process opened the destination to clients, by `performance.now`. Undefined if another
   * process did.
   */
  readonly openedMs: number | undefined;
  /** Restored leases whose owners may not renew them for this many seconds; see PromotedPairs. */
  readonly keepaliveDelays: ReadonlyMap<bigint, number>;
  /** Returns the replicated leases, with their source TTLs. */
  readonly leases: () => SettleOptions['leases'];
  readonly logger: Logger;
}

/**
 * Settles the leases. Meanwhile, keeps those that already have their source TTL back (`restored`)
 * alive through the grace period, so that their owners have time to switch. Then marks the step as
 * done in the promotion record, and returns the checkpoint that contains it.
 */
export async function settlePromoted(options: SettlePromotedOptions): Promise<OpenedCheckpoint> {
  const { client, store, promoted, restored, retry, onProgress, logger, signal } = options;
  const { leaseGrace, witness } = promoted;
  const openMs = options.openedMs ?? (await recoverOpenTime(options));
  if (openMs === undefined) {
    logger.warn(
      'cannot determine when the destination opened to clients: abandoned leases are left to expire',
    );
  }
  const settling = settleLeases({
    ...options,
    leases: openMs === undefined ? [] : options.leases(),
    graceSeconds: leaseGrace,
    openMs: openMs ?? 0,
    now,
  });
  const [counts] = await Promise.all([
    settling,
    keepThroughGrace(restored, leaseGrace, client, logger, signal),
    keepUntilOwnersRenew(options),
  ]);
  onProgress(counts);
  logger.info({ ...counts }, 'settled the leases');
  // The pair that is promoted last needs the witness for the leases that were left to it.
  const keepsWitness = promoted.keys !== undefined && counts.unknown > 0;
  const updated = await retry('record that the leases are settled', () =>
    store.change({ areLeasesSettled: true, witness: keepsWitness ? witness : undefined }),
  );
  if (witness !== undefined && !keepsWitness)
    await retry('revoke a lease', () => revokeLease(client, witness));
  return updated;
}

/** Keeps shared leases alive until owners that switched earlier have seen the restored TTL. */
async function keepUntilOwnersRenew(options: SettlePromotedOptions): Promise<void> {
  const { client, restored, keepaliveDelays, logger, signal } = options;
  const leases = new Map([...restored].filter(([id]) => keepaliveDelays.has(id)));
  if (leases.size === 0) return;
  const seconds = Math.max(...new Set(keepaliveDelays.values()));
  logger.warn(
    { leases: leases.size, seconds },
    'renewing shared leases until their owners have seen the restored TTL: leave etcd-syncer running',
  );
  await keepThroughGrace(leases, seconds, client, logger, signal);
}

/**
 * Determines when another process, perhaps on another host, opened the destination. That process
 * granted the "witness", a lease that is never renewed, so its remaining TTL works as a stopwatch.
 * Wall clocks are not used, because skew could make live leases look abandoned.
 */
async function recoverOpenTime(options: SettlePromotedOptions): Promise<number | undefined> {
  const { client, promoted, retry, signal } = options;
  const { witness } = promoted;
  if (witness === undefined) return undefined;
  return await retry('determine when the destination opened to clients', () =>
    witnessGrantedAtMs(client, witness, now, signal),
  );
}

function now(): number {
  return performance.now();
}
