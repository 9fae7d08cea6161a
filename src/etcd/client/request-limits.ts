import { SyncerError } from '../../base/errors/errors.ts';
import type { EtcdClient } from './etcd-client.ts';
import { isDeadlineExceeded } from './grpc-errors.ts';

/** Bytes that gRPC allows on top of --max-request-bytes (etcd api/v3rpc/grpc.go grpcOverheadBytes). */
const OVERHEAD_BYTES = 512 * 1024;
const MIB = 1024 * 1024;
/** Above the usual limits, because only a request that is accepted crosses the link in full. */
const PROBE_BYTES = 16 * MIB;
/** gRPC's default limit on received requests, which `etcd grpc-proxy` does not change. */
const PROXY_RECEIVE_BYTES = 4 * MIB;
const MAX_PROBED_OPS = 8_192;
/** The error with which a member, or a proxy, refuses to receive a request. */
const RECEIVE_LIMIT = /received message larger than max \(\d+ vs\. (\d+)\)/;
/**
 * The error with which `etcd grpc-proxy` refuses to forward a request. It reports --max-send-bytes,
 * without any overhead.
 */
const SEND_LIMIT = /trying to send message larger than max \(\d+ vs\. (\d+)\)/;
/** Upper bound on a request's size beyond its payload. */
const ENVELOPE_BYTES = 1024;

type Reader = Pick<EtcdClient, 'paddedRange'>;

/** A server limit: either its exact value, or a lower bound. */
export interface Limit {
  readonly value: number;
  readonly isExact: boolean;
}

/**
 * Discovers --max-request-bytes of the current server, or the limit of a proxy in front of it if
 * that is lower.
 *
 * It sends an oversized read, which gRPC rejects unread with an error that states the limit. A read
 * within the limit is rejected for its empty key, so no server ever executes it or logs it as slow.
 *
 * Returns undefined if a read times out, as one that is accepted does on a slow link.
 */
export async function maxRequestBytes(client: Reader): Promise<Limit | undefined> {
  try {
    const limit = await limitBelow(client, PROBE_BYTES);
    return { value: limit ?? PROBE_BYTES - OVERHEAD_BYTES, isExact: limit !== undefined };
  } catch (error) {
    if (isDeadlineExceeded(error)) return undefined;
    throw error;
  }
}

/** Returns the limit that rejects a request of this size, or undefined if the size is accepted. */
async function limitBelow(client: Reader, bytes: number): Promise<number | undefined> {
  const text = await rejectionText(client, bytes);
  const [, receiveLimit] = RECEIVE_LIMIT.exec(text) ?? [];
  const [, limit = receiveLimit] = SEND_LIMIT.exec(text) ?? [];
  if (limit === undefined) return undefined;
  const mayBeProxy = receiveLimit === undefined || Number(limit) === PROXY_RECEIVE_BYTES;
  // The server behind a proxy may have a lower limit.
  const backendLimit = mayBeProxy
    ? await limitBelow(client, Number(limit) - ENVELOPE_BYTES)
    : undefined;
  return backendLimit ?? Number(limit) - (receiveLimit === undefined ? 0 : OVERHEAD_BYTES);
}

/** Returns the error text with which a read of this size is rejected. */
async function rejectionText(client: Reader, bytes: number): Promise<string> {
  try {
    await client.paddedRange(bytes);
    return '';
  } catch (error) {
    const text = etcdText(error);
    const isExpected = [RECEIVE_LIMIT, SEND_LIMIT, /key is not provided/].some(expected =>
      expected.test(text),
    );
    if (!isExpected) throw error;
    return text;
  }
}

/**
 * Discovers --max-txn-ops of the current server, by a binary search with read-only transactions.
 */
export async function maxTxnOps(client: EtcdClient): Promise<Limit> {
  let accepted = 0;
  let next = 128;
  while (await acceptsOps(client, next)) {
    accepted = next;
    if (accepted === MAX_PROBED_OPS) return { value: accepted, isExact: false };
    // Most servers use the default of 128.
    next = accepted === 128 ? 129 : Math.min(MAX_PROBED_OPS, accepted * 2);
  }
  let refused = next;
  while (refused - accepted > 1) {
    const middle = Math.floor((accepted + refused) / 2);
    if (await acceptsOps(client, middle)) accepted = middle;
    else refused = middle;
  }
  return { value: accepted, isExact: true };
}

async function acceptsOps(client: EtcdClient, count: number): Promise<boolean> {
  const read = { request_range: { key: new Uint8Array([1]), serializable: true } };
  try {
    await client.txnOf({ success: Array.from({ length: count }, () => read) });
    return true;
  } catch (error) {
    if (etcdText(error).includes('too many operations')) return false;
    // etcd checks the limit before the permissions.
    if (etcdText(error).includes('permission denied')) return true;
    throw error;
  }
}

function etcdText(error: unknown): string {
  return error instanceof SyncerError ? String(error.details.etcd ?? '') : '';
}
