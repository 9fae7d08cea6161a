import type { ByteString } from '../base/model/bytes.ts';
import { inParallel } from '../base/util/in-parallel.ts';
import { isTtlPage, readOwnKeys } from '../checkpoint/own-keys.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { readHeader } from '../etcd/client/header.ts';
import { toBigInt } from '../etcd/client/int64.ts';
import { leaseIds, leaseKeys, leaseTimes, visibleLeaseIds } from '../etcd/client/leases.ts';
import type { Pace } from '../etcd/paging/pace.ts';
import type { Ownership } from '../ownership/ownership.ts';
import { formatLeaseId } from './key-check.ts';
import type { RetryBudget } from './retry-budget.ts';
import { isSampled } from './sampling.ts';
import type { Difference } from './types.ts';

const LOOKUPS_IN_FLIGHT = 16;

interface LeaseComparisonOptions {
  readonly source: Pick<EtcdClient, 'leases' | 'leaseTimeToLive' | 'range'>;
  /** A source prefix that etcd-syncer's user may read. */
  readonly sourcePrefix: ByteString;
  readonly destination: Pick<EtcdClient, 'leases' | 'leaseTimeToLive' | 'range'>;
  /** The prefix of etcd-syncer's own keys at the destination. */
  readonly checkpointPrefix: ByteString;
  /** A lease that exists only at the destination is a difference if the pair owns it. */
  readonly ownership: Pick<Ownership, 'leases'>;
  /**
   * Set when keys are filtered: returns true if a source key is replicated. Only leases with such
   * keys have to match.
   */
  readonly replicates?: ((sourceKey: ByteString) => boolean) | undefined;
  /** Fraction of the leases whose TTLs are compared, from 0 to 1. */
  readonly share: number;
  /** Selects which leases are in that sample. */
  readonly seed: number;
  readonly pace: Pace;
  readonly retryBudget: RetryBudget;
  /** Called with the number of leases whose TTLs have been compared, and the total. */
  readonly onProgress?: (done: number, total: number) => void;
}

interface LeaseComparison {
  readonly differences: readonly Difference[];
  readonly compared: number;
  /** Number of leases that exist only at the destination, and are allowed to. */
  readonly foreign: number;
}

/**
 * Compares the sets of leases, and checks that each TTL at the destination is at least the
 * source's. It may be higher, because of --lease-ttl-floor.
 */
export async function compareLeases(options: LeaseComparisonOptions): Promise<LeaseComparison> {
  const { source, destination, ownership, share, seed, retryBudget } = options;
  const { sourcePrefix, checkpointPrefix } = options;
  const list = (
    client: Pick<EtcdClient, 'range'>,
    readable: ByteString,
    read: () => Promise<Iterable<bigint>>,
  ): Promise<Set<bigint>> =>
    retryBudget.run('list leases', async () => {
      // A member lists only the leases that it has applied. This linearizable read waits until it
      // has applied everything committed.
      await readHeader(client, readable);
      return new Set(await read());
    });
  // Read the source last, so that a lease reported as missing still exists at the source.
  const atDestination = await list(destination, checkpointPrefix, () =>
    visibleLeaseIds(destination, () => leaseIds(source)),
  );
  const ofSyncer = await retryBudget.run('list leases', () =>
    syncerLeases(destination, checkpointPrefix),
  );
  const atSource = await list(source, sourcePrefix, () => leaseIds(source));
  const differences: Difference[] = [];
  const common: bigint[] = [];
  const missing: bigint[] = [];
  for (const id of atSource) {
    if (!atDestination.has(id)) missing.push(id);
    else if (isSampled(formatLeaseId(id), seed, share)) common.push(id);
  }
  await inParallel(missing, LOOKUPS_IN_FLIGHT, async id => {
    if (await isNeeded(id, options))
      differences.push(difference('lease-missing', id, 'there', 'missing'));
  });
  let foreign = 0;
  for (const id of atDestination) {
    if (atSource.has(id) || ofSyncer.has(id)) continue;
    if (!ownership.leases) foreign += 1;
    else differences.push(difference('lease-extra', id, 'missing', 'there'));
  }
  differences.push(...(await ttlDifferences(common, options)));
  return { differences, compared: atSource.size, foreign };
}

/**
 * Returns true if the destination must have this source lease. With a key filter, that requires a
 * replicated key on it. Any other lease may be gone for a good reason: the promotion of another
 * prefix may have shortened it, or its client may have revoked it. Returns false if its keys cannot
 * be listed, since the key comparison reports any that are missing.
 */
async function isNeeded(id: bigint, options: LeaseComparisonOptions): Promise<boolean> {
  const { source, replicates, pace, retryBudget } = options;
  if (replicates === undefined) return true;
  const startedMs = performance.now();
  const keys = await retryBudget.run('list the keys of a lease', () => leaseKeys(source, id));
  await pace.take(1, performance.now() - startedMs);
  return keys?.some(replicates) === true;
}

async function ttlDifferences(
  ids: readonly bigint[],
  options: LeaseComparisonOptions,
): Promise<readonly Difference[]> {
  const { source, destination, pace, retryBudget, onProgress } = options;
  const found: Difference[] = [];
  const granted = (client: LeaseComparisonOptions['source'], id: bigint): Promise<number> =>
    retryBudget.run('read a TTL', async () => {
      const { granted: seconds, left } = await leaseTimes(client, id);
      return left <= 0 ? 0 : seconds;
    });
  let done = 0;
  onProgress?.(done, ids.length);
  await inParallel(ids, LOOKUPS_IN_FLIGHT, async id => {
    const startedMs = performance.now();
    const [sourceTtl, destinationTtl] = await Promise.all([
      granted(source, id),
      granted(destination, id),
    ]);
    await pace.take(1, performance.now() - startedMs);
    // Skip a lease that has expired in the meantime.
    if (
      sourceTtl > 0 &&
      destinationTtl > 0 &&
      destinationTtl < sourceTtl &&
      (await isNeeded(id, options))
    ) {
      found.push(difference('lease-ttl', id, `TTL ${sourceTtl} s`, `TTL ${destinationTtl} s`));
    }
    done += 1;
    onProgress?.(done, ids.length);
  });
  return found;
}

function difference(
  kind: Difference['kind'],
  id: bigint,
  source: string,
  destination: string,
): Difference {
  return {
    kind,
    subject: formatLeaseId(id),
    source: source as ByteString,
    destination: destination as ByteString,
  };
}

/**
 * Returns the leases of etcd-syncer's own keys at the destination. They do not come from the
 * source: under --ha, the active instance has one for its leader key.
 */
async function syncerLeases(
  destination: Pick<EtcdClient, 'range'>,
  checkpointPrefix: ByteString,
): Promise<ReadonlySet<bigint>> {
  // A keys-only read would not do, because etcd 3.7 omits the leases from it.
  const { kvs } = await readOwnKeys(destination, checkpointPrefix, name => !isTtlPage(name));
  return new Set(kvs.map(({ lease }) => toBigInt(lease)));
}
