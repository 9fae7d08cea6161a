import type { EtcdClient } from '../etcd/etcd-client.ts';
import { readHeader } from '../etcd/header.ts';
import { toBigInt } from '../etcd/int64.ts';
import { leaseIds, leaseTimes } from '../etcd/leases.ts';
import { keysUnder } from '../etcd/prefix.ts';
import type { ByteString } from '../model/bytes.ts';
import { inParallel } from '../ops/in-parallel.ts';
import { leaseId } from './key-check.ts';
import type { Pace } from './pace.ts';
import type { Patience } from './patience.ts';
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
    client: Pick<EtcdClient, 'leases' | 'range'>,
    readable: ByteString,
  ): Promise<Set<bigint>> =>
    patience.with('list leases', async () => {
      // A member lists only the leases that it has applied. This read makes it apply all that was committed.
      await readHeader(client, readable);
      return new Set(await leaseIds(client));
    });
  // Read the source last, so that a lease reported as missing still exists at the source.
  const there = await list(destination, checkpointPrefix);
  const own = await patience.with('list leases', () => ownLeases(destination, checkpointPrefix));
  const wanted = await list(source, sourcePrefix);
  const differences: Difference[] = [];
  const common: bigint[] = [];
  for (const id of wanted) {
    if (!there.has(id)) differences.push(difference('lease-missing', id, 'there', 'missing'));
    else if (isSampled(leaseId(id), seed, share)) common.push(id);
  }
  let foreign = 0;
  for (const id of there) {
    if (wanted.has(id) || own.has(id)) continue;
    if (keepsForeign) foreign += 1;
    else differences.push(difference('lease-extra', id, 'missing', 'there'));
  }
  differences.push(...(await ttlDifferences(common, options)));
  return { differences, compared: wanted.size, foreign };
}

async function ttlDifferences(
  ids: readonly bigint[],
  { source, destination, pace, patience, onProgress }: LeaseLookOptions,
): Promise<readonly Difference[]> {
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
    if (left > 0 && right > 0 && right < left) {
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
