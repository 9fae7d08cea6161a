import { type ByteString, toByteString } from '../../base/model/bytes.ts';
import { inParallel } from '../../base/util/in-parallel.ts';
import type { EtcdClient } from './etcd-client.ts';
import { isEtcdError } from './grpc-errors.ts';
import { toBigInt, toNumber } from './int64.ts';

/** The text of grpc-js for an answer over our own limit. */
const ANSWER_TOO_LARGE = 'Received message larger than max';
const DENIED = 'permission denied';
const LOOKUPS_IN_FLIGHT = 64;

/** IDs of all leases of a cluster, whoever granted them. Errors: those of the client. */
export async function leaseIds(client: Pick<EtcdClient, 'leases'>): Promise<bigint[]> {
  const answer = await client.leases();
  return (answer.leases ?? []).map(({ ID }) => toBigInt(ID));
}

/**
 * IDs of the cluster's leases, as far as the user may see them. Recent etcd releases refuse the list to a user who may not
 * read every leased key. The result is then limited to the `candidates`, which are looked up one by one.
 */
export async function visibleLeaseIds(
  client: Pick<EtcdClient, 'leases' | 'leaseTimeToLive'>,
  candidates: () => Iterable<bigint> | Promise<Iterable<bigint>>,
): Promise<Set<bigint>> {
  try {
    return new Set(await leaseIds(client));
  } catch (error) {
    if (!isEtcdError(error, DENIED)) throw error;
  }
  const found = new Set<bigint>();
  await inParallel([...(await candidates())], LOOKUPS_IN_FLIGHT, async id => {
    if ((await leaseTimes(client, id)).granted > 0) found.add(id);
  });
  return found;
}

/** The seconds that a lease was granted for, and those that it has left: 0 or less when it is gone. Errors: those of the client. */
export async function leaseTimes(
  client: Pick<EtcdClient, 'leaseTimeToLive'>,
  id: bigint,
): Promise<{ readonly granted: number; readonly left: number }> {
  const { TTL, grantedTTL } = await client.leaseTimeToLive(id, false);
  return { granted: toNumber(grantedTTL), left: toNumber(TTL) };
}

/** A lease with its keys. Times are in seconds; `granted` is 0 when the lease does not exist. */
export interface LeaseDetails {
  readonly granted: number;
  readonly left: number;
  readonly keys: readonly ByteString[];
}

/**
 * Reads a lease with all its keys, which come in one answer. Returns undefined when they cannot be listed and a retry
 * would not help: the answer is too large, or the user may not read one of them.
 */
export async function leaseDetails(
  client: Pick<EtcdClient, 'leaseTimeToLive'>,
  id: bigint,
): Promise<LeaseDetails | undefined> {
  try {
    const { TTL, grantedTTL, keys } = await client.leaseTimeToLive(id, true);
    return {
      granted: toNumber(grantedTTL),
      left: toNumber(TTL),
      keys: (keys ?? []).map(toByteString),
    };
  } catch (error) {
    if (isEtcdError(error, ANSWER_TOO_LARGE) || isEtcdError(error, DENIED)) return undefined;
    throw error;
  }
}

/** The keys that are bound to a lease; undefined when they cannot be listed (see leaseDetails). */
export async function leaseKeys(
  client: Pick<EtcdClient, 'leaseTimeToLive'>,
  id: bigint,
): Promise<readonly ByteString[] | undefined> {
  return (await leaseDetails(client, id))?.keys;
}

/** Ends a lease, and its keys with it. False when it was gone before. Errors: those of the client. */
export async function revokeLease(
  client: Pick<EtcdClient, 'leaseRevoke'>,
  id: bigint,
): Promise<boolean> {
  try {
    await client.leaseRevoke(id);
    return true;
  } catch (error) {
    if (isEtcdError(error, 'requested lease not found')) return false;
    throw error;
  }
}
