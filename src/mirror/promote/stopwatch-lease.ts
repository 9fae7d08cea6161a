import { setTimeout as sleep } from 'node:timers/promises';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { leaseTimes } from '../../etcd/client/leases.ts';

const POLL_MS = 50;

type Client = Pick<EtcdClient, 'grantOwnLease' | 'leaseTimeToLive'>;

/**
 * Grants the stopwatch lease, and returns its ID. A promotion grants it when it tells clients to
 * switch, because their leases' TTLs count from that moment. It is never renewed, so its remaining
 * TTL measures the time since then. That works after a restart or on another host, without trusting
 * any wall clock.
 *
 * @param ttl for how many seconds the lease stays available
 */
export async function grantStopwatchLease(client: Client, ttl: number): Promise<bigint> {
  return (await client.grantOwnLease(ttl)).id;
}

/**
 * Returns when the stopwatch lease was granted, on the clock of `now`, or undefined if it has
 * expired. The result is never later than the true time. The server truncates the remaining TTL to
 * whole seconds, so this polls until the value ticks over.
 */
export async function stopwatchStartMs(
  client: Client,
  stopwatchLease: bigint,
  now: () => number,
  signal: AbortSignal,
): Promise<number | undefined> {
  let previous: { readonly left: number; readonly sentMs: number } | undefined;
  for (;;) {
    const sentMs = now();
    const { granted, left } = await leaseTimes(client, stopwatchLease);
    if (left <= 0) return undefined;
    if (previous?.left === left + 1) return previous.sentMs - (granted - previous.left) * 1_000;
    previous = { left, sentMs };
    await sleep(POLL_MS, undefined, { signal });
  }
}
