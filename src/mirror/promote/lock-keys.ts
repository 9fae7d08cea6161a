import {
  folderOf,
  isNamedLikeLock,
  type LeasedKey,
  useOf,
} from '../../client-apps/survey/leased-keys.ts';
import { readValue, sampleValues } from '../../client-apps/survey/sample-values.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import type { KeyFilter } from '../../base/model/key-filter.ts';
import { inParallel } from '../../base/util/in-parallel.ts';
import { formatCountOf } from '../../base/util/units.ts';
import { yieldTurn } from '../../base/util/yield-turn.ts';
import type { PromotionIssue } from '../../promotion/issues.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { leaseDetails } from '../../etcd/client/leases.ts';
import { quote } from '../../etcd/wire/describe.ts';
import type { ConfirmedState } from '../writer/leases/lease-recovery.ts';
import type { LockKeys } from './facts.ts';

/** A session holds a few locks. A lease with more keys than this expires data, such as events. */
const MAX_KEYS_PER_LEASE = 1_000;
/** The search lets the promotion's other work run after this long. */
const SLICE_MS = 2;
const LOOKUPS_IN_FLIGHT = 64;
const KEY_CHARACTERS = 80;

/** Searches the replicated keys in the local state. Returns undefined if none is found. */
export async function findLockKeys(
  state: Pick<ConfirmedState, 'leases' | 'scanAttachments' | 'getKey'>,
  filter: Pick<KeyFilter, 'map'>,
): Promise<LockKeys | undefined> {
  const candidates: (LeasedKey & { readonly sourceKey: ByteString })[] = [];
  let sliceStartedMs = performance.now();
  // Copied, because a store cursor must not stay open while other work runs.
  for (const [id] of [...state.leases()]) {
    let scanned = 0;
    for (const key of state.scanAttachments(id)) {
      const mapped = isNamedLikeLock(key, id) ? filter.map(key) : undefined;
      if (mapped !== undefined) candidates.push({ key: mapped, lease: id, sourceKey: key });
      scanned += 1;
      if (scanned === MAX_KEYS_PER_LEASE) break;
    }
    if (performance.now() - sliceStartedMs < SLICE_MS) continue;
    await yieldTurn();
    sliceStartedMs = performance.now();
  }
  return await locksAmong(candidates, async ({ sourceKey }) => state.getKey(sourceKey)?.value);
}

/** Searches these leases at the standby, for a promotion whose local state is missing or behind. */
export async function readLockKeys(
  client: EtcdClient,
  leases: readonly bigint[],
  filter: Pick<KeyFilter, 'isTarget'>,
): Promise<LockKeys | undefined> {
  const candidates: LeasedKey[] = [];
  await inParallel(leases, LOOKUPS_IN_FLIGHT, async lease => {
    for (const key of (await leaseDetails(client.bulk, lease))?.keys ?? [])
      if (isNamedLikeLock(key, lease) && filter.isTarget(key)) candidates.push({ key, lease });
  });
  return await locksAmong(candidates, ({ key }) => readValue(client, key));
}

/** Tells locks from registrations as the survey for `status` and `init` does. */
async function locksAmong<Key extends LeasedKey>(
  candidates: readonly Key[],
  read: (key: Key) => Promise<Uint8Array | undefined>,
): Promise<LockKeys | undefined> {
  const values = await sampleValues(candidates, read);
  const locks = candidates.filter(each => useOf(each, values.get(folderOf(each.key))) === 'locks');
  const hasWaiters = new Set(locks.map(({ key }) => folderOf(key))).size < locks.length;
  return locks[0] && { count: locks.length, example: locks[0].key, hasWaiters };
}

/** Locks order their waiters by create revision, which keys written in one batch have in common. */
export function lockWarnings(found: Omit<LockKeys, 'hasWaiters'> | undefined): PromotionIssue[] {
  if (found === undefined) return [];
  const example = quote(found.example.slice(0, KEY_CHARACTERS));
  const text = `found ${formatCountOf(found.count, 'key')} named like a lock or an election, such as ${example}. Mirror mode does not preserve their revisions: start their clients with new sessions`;
  return [{ kind: 'locks', text }];
}
