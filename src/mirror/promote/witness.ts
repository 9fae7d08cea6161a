import { setTimeout as sleep } from 'node:timers/promises';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { leaseTimes } from '../../etcd/client/leases.ts';

const POLL_MS = 50;

type Client = Pick<EtcdClient, 'leaseGrant' | 'leaseTimeToLive'>;

/**
 * Grants a lease that nobody refreshes when clients are let in: what it has left tells how long ago that was, also after a
 * restart or on another host, where a clock may say anything. Returns its ID. Errors: those of the client.
 *
 * @param ttl seconds for which the lease can be asked
 */
export async function grantWitness(client: Client, ttl: number): Promise<bigint> {
  return (await client.leaseGrant(0n, ttl)).id;
}

/**
 * When a witness was granted, on the clock of `now` and never later than it was; undefined when it has ended. A server cuts
 * what a lease has left to whole seconds, so this waits for one to pass. Errors: those of the client; the signal's reason.
 */
export async function grantedMs(
  client: Client,
  witness: bigint,
  now: () => number,
  signal: AbortSignal,
): Promise<number | undefined> {
  let before: { readonly left: number; readonly askedMs: number } | undefined;
  for (;;) {
    const askedMs = now();
    const { granted, left } = await leaseTimes(client, witness);
    if (left <= 0) return undefined;
    if (before?.left === left + 1) return before.askedMs - (granted - before.left) * 1_000;
    before = { left, askedMs };
    await sleep(POLL_MS, undefined, { signal });
  }
}
