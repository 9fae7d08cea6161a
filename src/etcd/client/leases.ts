import { type ByteString, toByteString } from '../../base/model/bytes.ts';
import { inParallel } from '../../base/util/in-parallel.ts';
import type { ClusterWriter } from './cluster-writer.ts';
import type { EtcdClient } from './etcd-client.ts';
import { failsWith, isEtcdError } from './grpc-errors.ts';
import { toBigInt, toNumber } from './int64.ts';

/** grpc-js's text for a response that exceeds the client's size limit. */
const RESPONSE_TOO_LARGE = 'Received message larger than max';
const DENIED = 'permission denied';
const LOOKUPS_IN_FLIGHT = 64;

/** Returns the IDs of all leases in the cluster, regardless of which client granted them. */
export async function leaseIds(client: Pick<EtcdClient, 'leases'>): Promise<bigint[]> {
  const response = await client.leases();
  return (response.leases ?? []).map(({ ID }) => toBigInt(ID));
}

/**
 * Returns the IDs of the leases that the user is allowed to see. Recent etcd releases deny the
 * listing to a user who cannot read every leased key. In that case only the `candidates` are
 * considered, and are looked up one by one.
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

/**
 * Returns a lease's granted and remaining TTL in seconds. Both are 0 or less if the lease no longer
 * exists.
 */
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
 * Reads a lease with all its keys, which arrive in a single response. Returns undefined if they
 * cannot be listed and a retry would not help: the response is too large, or the user may not read
 * one of the keys.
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
    if (isEtcdError(error, RESPONSE_TOO_LARGE) || isEtcdError(error, DENIED)) return undefined;
    throw error;
  }
}

/**
 * Returns the keys attached to a lease, or undefined if they cannot be listed (see `leaseDetails`).
 */
export async function leaseKeys(
  client: Pick<EtcdClient, 'leaseTimeToLive'>,
  id: bigint,
): Promise<readonly ByteString[] | undefined> {
  return (await leaseDetails(client, id))?.keys;
}

/** Revokes a lease, which deletes its keys. Returns false if the lease no longer existed. */
export async function revokeLease(writer: ClusterWriter, id: bigint): Promise<boolean> {
  return !(await failsWith('requested lease not found', writer.leaseRevoke(id)));
}
