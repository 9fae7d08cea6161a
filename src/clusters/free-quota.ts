import { orAborted } from '../base/util/or-aborted.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { toNumber } from '../etcd/client/int64.ts';
import { Maintenance } from '../etcd/client/maintenance.ts';
import type { TestKeys } from './test-keys.ts';

/** The share of its size that may remain. A file can exceed the quota, and a promotion may rewrite every key. */
const MAX_REMAINING = 0.25;
const FILLED = "the rehearsal's test has filled the standby's quota";

export const WOULD_FREE_QUOTA = `${FILLED}: the promotion compacts its history and, if that frees too little, deletes the keys that were created during the rehearsal`;

/**
 * Makes a rehearsing standby writable when there is no copy to restore it from. It therefore keeps
 * the keys that the test has only changed. Returns a warning that says what it has done.
 *
 * @param clients together they reach every running member
 * @param testKeys undefined if they cannot be told from other keys
 */
export async function freeQuota(
  clients: readonly [EtcdClient, ...EtcdClient[]],
  testKeys: TestKeys | undefined,
): Promise<string> {
  const fullBytes = toNumber((await clients[0].status()).dbSize);
  const needsMore =
    (await reclaimSpace(clients)) > MAX_REMAINING * fullBytes && testKeys !== undefined;
  if (needsMore) {
    // Without the alarm, another process has finished, and new keys may be those of real clients.
    await testKeys.discard('create_revision', () => isFull(clients[0]));
    await reclaimSpace(clients);
  }
  using maintenance = await Maintenance.connect(clients[0]);
  await maintenance.disarm();
  const deleted = needsMore
    ? ", and the pair's keys that were created during the rehearsal were deleted"
    : '';
  return `${FILLED}, so its history was compacted${deleted}`;
}

export async function isFull(client: EtcdClient): Promise<boolean> {
  return (await client.status()).errors.some(text => text.includes('NOSPACE'));
}

/** Discards all history, and shrinks the members' files. Returns the size of the largest. */
export async function reclaimSpace(
  clients: readonly EtcdClient[],
  signal = new AbortController().signal,
): Promise<number> {
  let largest = 0;
  for (const client of clients) {
    using maintenance = await Maintenance.connect(client);
    await orAborted(maintenance.compact(), signal);
    largest = Math.max(largest, await orAborted(maintenance.defragment(), signal));
  }
  return largest;
}
