import { logSettled, UNWATCHED_TTL } from '../../client-apps/inherited-leases/lease-watch.ts';
import { nameLease } from '../../client-apps/inherited-leases/name-lease.ts';
import {
  type LeaseCounts,
  type LeaseReport,
  MAX_NAMED_LEASES,
  type NamedLease,
} from '../../client-apps/inherited-leases/report.ts';
import { Grace } from '../../client-apps/inherited-leases/running-grace.ts';
import { isKubernetesLease } from '../../client-apps/kubernetes.ts';
import type { Logger } from '../../base/logger.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import { inParallel } from '../../base/util/in-parallel.ts';
import type { OpenedCheckpoint, Promoted } from '../../checkpoint/types.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { leaseTimes, revokeLease } from '../../etcd/client/leases.ts';
import type { PromotionRecordStore } from './promotion-record-store.ts';
import { keepThroughGrace, type SettleOptions, settleLeases } from './settle-leases.ts';
import { stopwatchStartMs } from './stopwatch-lease.ts';

/*
 * The last step of a promotion, after clients were told to switch ("the destination opened").
 * Replication had raised lease TTLs to at least --lease-ttl-floor, so a lock whose owner is dead
 * would stay held for minutes. "Settling" revokes each raised lease that no client renews within
 * its source TTL plus --lease-grace.
 */

const LOOKUPS_IN_FLIGHT = 64;

interface SettlePromotedOptions
  extends Pick<
    SettleOptions,
    'writer' | 'restored' | 'ownsKeys' | 'floorSeconds' | 'retry' | 'signal'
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
  /** Present if `leases` may be incomplete. Finds the leases at the destination that get the grace. */
  readonly findGraced?: ((onFound: (id: bigint) => void) => Promise<void>) | undefined;
  /** A lease's replicated keys, as the destination names them. */
  readonly keysOf: (id: bigint) => Iterable<ByteString>;
  readonly hasGrace: (id: bigint) => boolean;
  /** Called once, with a function that returns the current report. */
  readonly onStart: (report: () => LeaseReport) => void;
  readonly logger: Logger;
}

/**
 * Settles the leases. Meanwhile, keeps those that already have their source TTL back (`restored`)
 * alive through the grace period, so that their owners have time to switch. Then marks the step as
 * done in the promotion record, and returns the checkpoint that contains it.
 */
export async function settlePromoted(options: SettlePromotedOptions): Promise<OpenedCheckpoint> {
  const { writer, store, promoted, retry, logger } = options;
  const { stopwatchLease } = promoted;
  const openMs = options.openedMs ?? (await recoverOpenTime(options));
  if (openMs === undefined) {
    logger.warn(
      'cannot determine when the standby opened to clients: abandoned leases are left to expire',
    );
  }
  const leases = openMs === undefined ? [] : [...options.leases()];
  const counts = await settleWithGrace(
    openMs === undefined ? { ...options, findGraced: undefined } : options,
    leases,
    openMs ?? 0,
  );
  // The pair that is promoted last needs the stopwatch lease for the leases that were left to it.
  const keepsStopwatch = promoted.keys !== undefined && counts.unknown > 0;
  const updated = await retry('record that the leases are settled', () =>
    store.change({
      areLeasesSettled: true,
      stopwatchLease: keepsStopwatch ? stopwatchLease : undefined,
    }),
  );
  if (stopwatchLease !== undefined && !keepsStopwatch)
    await retry('revoke a lease', () => revokeLease(writer, stopwatchLease));
  return updated;
}

async function settleWithGrace(
  options: SettlePromotedOptions,
  leases: readonly (readonly [bigint, { readonly ttl: number }])[],
  openMs: number,
): Promise<LeaseCounts> {
  const { client, promoted, keysOf, retry, logger, signal } = options;
  const graced = new Set(leases.map(([id]) => id).filter(options.hasGrace));
  const endMs = openMs + promoted.leaseGrace * 1_000;
  using grace = new Grace(client, logger, endMs, promoted);
  const unrenewed: NamedLease[] = [];
  let progress: LeaseCounts | undefined;
  const report = (): LeaseReport => ({
    leases: progress,
    lease_grace: grace.status,
    unrenewed_leases: [...unrenewed],
  });
  options.onStart(report);

  const restored = new Map(options.restored);
  for (const id of restored.keys()) if (graced.has(id)) grace.add(id);
  // Other leases have their source TTL too: an earlier process restored it, or it was never raised.
  const others = leases
    .filter(([id]) => graced.has(id) && !restored.has(id))
    .toSorted(([, a], [, b]) => a.ttl - b.ttl);
  await inParallel(others, LOOKUPS_IN_FLIGHT, async ([id, { ttl }]) => {
    const { granted } = await retry("read a lease's TTL", () => leaseTimes(client, id));
    if (granted > ttl) return;
    // One that has expired, as during a takeover, is reported without waiting for the grace.
    if (granted <= 0) graced.delete(id);
    else if (now() < endMs) grace.add(id);
    if (ttl < UNWATCHED_TTL) restored.set(id, ttl);
  });

  if (options.findGraced !== undefined && now() < endMs) {
    const known = new Set(leases.map(([id]) => id));
    await options.findGraced(id => {
      if (!known.has(id)) grace.add(id);
    });
  }

  const hasKubernetes = leases.some(([id]) => isKubernetesLease(keysOf(id)));
  const settling = settleLeases({
    ...options,
    leases,
    restored,
    graced,
    graceSeconds: promoted.leaseGrace,
    openMs,
    now,
    onProgress: current => {
      progress = current;
    },
    isMeantToExpire: id => isKubernetesLease(keysOf(id)) ?? hasKubernetes,
    onUnrenewed: (id, ttl) => {
      if (unrenewed.length < MAX_NAMED_LEASES) unrenewed.push(nameLease(id, ttl, keysOf(id)));
    },
  });
  const [counts] = await Promise.all([
    settling,
    grace.finish(signal),
    keepThroughGrace(options.restored, 0, client, logger, signal),
    keepUntilOwnersRenew(options),
  ]);
  progress = counts;
  logSettled(logger, report());
  return counts;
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
 * granted the stopwatch lease, which is never renewed, so its remaining TTL gives the time since then.
 * Wall clocks are not used, because skew could make live leases look abandoned.
 */
async function recoverOpenTime(options: SettlePromotedOptions): Promise<number | undefined> {
  const { client, promoted, retry, signal } = options;
  const { stopwatchLease } = promoted;
  if (stopwatchLease === undefined) return undefined;
  return await retry('determine when the standby opened to clients', () =>
    stopwatchStartMs(client, stopwatchLease, now, signal),
  );
}

function now(): number {
  return performance.now();
}
