import { type ByteString, toByteString } from '../model/bytes.ts';
import type { EtcdClient } from './etcd-client.ts';
import { isEtcdError } from './grpc-errors.ts';
import { toBigInt, toLong, toNumber } from './int64.ts';

/** The text of grpc-js for an answer over our own limit. */
const ANSWER_TOO_LARGE = 'Received message larger than max';

/** IDs of all leases of a cluster, whoever granted them. Errors: those of the client. */
export async function leaseIds(client: Pick<EtcdClient, 'leases'>): Promise<bigint[]> {
  const answer = await client.leases();
  return (answer.leases ?? []).map(({ ID }) => toBigInt(ID));
}

/** The seconds that a lease was granted for, and those that it has left: 0 or less when it is gone. Errors: those of the client. */
export async function leaseTimes(
  client: Pick<EtcdClient, 'leaseTimeToLive'>,
  id: bigint,
): Promise<{ readonly granted: number; readonly left: number }> {
  const { TTL, grantedTTL } = await client.leaseTimeToLive(toLong(id), false);
  return { granted: toNumber(grantedTTL), left: toNumber(TTL) };
}

/**
 * The keys that are bound to a lease. They come in one answer; undefined = it is too large, and a retry would not help.
 * To be asked only where they are needed. Errors: those of the client.
 */
export async function leaseKeys(
  client: Pick<EtcdClient, 'leaseTimeToLive'>,
  id: bigint,
): Promise<readonly ByteString[] | undefined> {
  try {
    const { keys } = await client.leaseTimeToLive(toLong(id), true);
    return (keys ?? []).map(toByteString);
  } catch (error) {
    if (isEtcdError(error, ANSWER_TOO_LARGE)) return undefined;
    throw error;
  }
}

/** Ends a lease, and its keys with it. False when it was gone before. Errors: those of the client. */
export async function revokeLease(
  client: Pick<EtcdClient, 'leaseRevoke'>,
  id: bigint,
): Promise<boolean> {
  try {
    await client.leaseRevoke(toLong(id));
    return true;
  } catch (error) {
    if (isEtcdError(error, 'requested lease not found')) return false;
    throw error;
  }
}
