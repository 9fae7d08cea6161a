import type { ByteString } from '../../base/model/bytes.ts';
import { inParallel } from '../../base/util/in-parallel.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { readHeader } from '../../etcd/client/header.ts';
import { toBigInt } from '../../etcd/client/int64.ts';
import { leaseIds, leaseKeys, leaseTimes, visibleLeaseIds } from '../../etcd/client/leases.ts';
import { keysUnder } from '../../etcd/client/prefix.ts';
import { leaseId } from './key-check.ts';
import type { Pace } from './pace.ts';
import type { Patience } from './retry-budget.ts';
import { isSampled } from './sampling.ts';
import type { Difference } from './types.ts';

const LOOKUPS_IN_FLIGHT = 16;

interface LeaseLookOptions {
  readonly source: Pick<EtcdClient, 'leases' | 'leaseTimeToLive' | 'range'>;
  /** A prefix that our user may read at the source. */
  readonly sourcePrefix: ByteString;
  readonly destination: Pick<EtcdClient, 'leases' | 'leaseTimeToLive' | 'range'>;
  /** The prefix of etcd-syncer's own keys at the destination. */
  readonly checkpointPrefix: ByteString;
  /** Leases that only the destination has are no difference. */
  readonly keepsForeign: boolean;
  /** With a filter: tells whether a source key is replicated. Only leases with such keys have to match. */
  readonly replicates?: ((sourceKey: ByteString) => boolean) | undefined;
  /** The share of the leases whose TTLs are compared, 0 to 1. */
  readonly share: number;
  readonly seed: number;
  readonly pace: Pace;
  readonly patience: Patience;
  /** Called with the number of leases whose TTLs have been compared, and the total. */
  readonly onProgress?: (done: number, total: number) => void;
}

/** The result of one comparison of the leases. */
interface LeaseLook {
  readonly differences: readonly Difference[];
  readonly compared: number;
  readonly foreign: number;
}

/**
 * Compares which leases exist, and checks that each TTL at the destination is at least the source's (it may be raised).
 * Errors: those of the clients.
 */
export async function lookAtLeases(options: LeaseLookOptions): Promise<LeaseLook> {
  const { source, destination, keepsForeign, share, seed, patience } = options;
  const { sourcePrefix, checkpointPrefix } = options;
  const list = (
    client: Pick<EtcdClient, 'range'>,
    readable: ByteString,
    read: () => Promise<Iterable<bigint>>,
  ): Promise<Set<bigint>> =>
    patience.with('list leases', async () => {
      // A member lists only the leases that it has applied. This read makes it apply all that was committed.
      await readHeader(client, readable);
      return new Set(await read());
    });
  // Read the source last, so that a lease reported as missing still exists at the source.
  const there = await list(destination, checkpointPrefix, () =>
    visibleLeaseIds(destination, () => leaseIds(source)),
  );
  const own = await patience.with('list leases', () => ownLeases(destination, checkpointPrefix));
  const wanted = await list(source, sourcePrefix, () => leaseIds(source));
  const differences: Difference[] = [];
  const common: bigint[] = [];
  const missing: bigint[] = [];
  for (const id of wanted) {
    if (!there.has(id)) missing.push(id);
    else if (isSampled(leaseId(id), seed, share)) common.push(id);
  }
  await inParallel(missing, LOOKUPS_IN_FLIGHT, async id => {
    if (await isNeeded(id, options))
      differences.push(difference('lease-missing', id, 'there', 'missing'));
  });
  let foreign = 0;
  for (const id of there) {
    if (wanted.has(id) || own.has(id)) continue;
    if (keepsForeign) foreign += 1;
    else differences.push(difference('lease-extra', id, 'missing', 'there'));
  }
  differences.push(...(await ttlDifferences(common, options)));
  return { differences, compared: wanted.size, foreign };
}

/**
 * False for a lease that carries no replicated key at the source: the promotion of another prefix may have shortened it,
 * or its client may have ended it. Where its keys cannot be listed, the comparison of keys shows any that are missing.
 */
async function isNeeded(id: bigint, options: LeaseLookOptions): Promise<boolean> {
  const { source, replicates, pace, patience } = options;
  if (replicates === undefined) return true;
  const startedMs = performance.now();
  const keys = await patience.with('list the keys of a lease', () => leaseKeys(source, id));
  await pace.take(1, performance.now() - startedMs);
  return keys?.some(replicates) === true;
}

async function ttlDifferences(
  ids: readonly bigint[],
  options: LeaseLookOptions,
): Promise<readonly Difference[]> {
  const { source, destination, pace, patience, onProgress } = options;
  const found: Difference[] = [];
  const granted = (client: LeaseLookOptions['source'], id: bigint): Promise<number> =>
    patience.with('read a TTL', async () => {
      const { granted: seconds, left } = await leaseTimes(client, id);
      return left <= 0 ? 0 : seconds;
    });
  let done = 0;
  onProgress?.(done, ids.length);
  await inParallel(ids, LOOKUPS_IN_FLIGHT, async id => {
    const startedMs = performance.now();
    const [left, right] = await Promise.all([granted(source, id), granted(destination, id)]);
    await pace.take(1, performance.now() - startedMs);
    // Skip a lease that has ended meanwhile.
    if (left > 0 && right > 0 && right < left && (await isNeeded(id, options))) {
      found.push(difference('lease-ttl', id, `TTL ${left} s`, `TTL ${right} s`));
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
    subject: leaseId(id),
    source: source as ByteString,
    destination: destination as ByteString,
  };
}

/**
 * Returns the leases of keys under the checkpoint prefix: the writing replica has one that is not the source's. Errors:
 * those of the client.
 */
async function ownLeases(
  destination: Pick<EtcdClient, 'range'>,
  checkpointPrefix: ByteString,
): Promise<ReadonlySet<bigint>> {
  const { kvs } = await destination.range(keysUnder(checkpointPrefix));
  return new Set((kvs ?? []).map(({ lease }) => toBigInt(lease)));
}
