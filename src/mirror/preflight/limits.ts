import { SyncerError } from '../../base/errors/errors.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';

/** Bytes that gRPC allows on top of --max-request-bytes (etcd api/v3rpc/grpc.go grpcOverheadBytes). */
const OVERHEAD_BYTES = 512 * 1024;
const MIB = 1024 * 1024;
/** Request sizes to try. The first exceeds the limit of a server with default flags. */
const SIZES = [2.25 * MIB, 16 * MIB] as const;
const MOST_OPS = 8_192;
/** The error with which a member, or a proxy, refuses to receive a request. */
const NOT_TAKEN = /received message larger than max \(\d+ vs\. (\d+)\)/;
/**
 * The error with which `etcd grpc-proxy` refuses to forward a request. It reports --max-send-bytes,
 * without any overhead.
 */
const NOT_PASSED_ON = /trying to send message larger than max \(\d+ vs\. (\d+)\)/;
/** Upper bound on a request's size beyond its payload. */
const ENVELOPE_BYTES = 1024;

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
 */
export async function maxRequestBytes(client: EtcdClient): Promise<Limit> {
  for (const size of SIZES) {
    const limit = await limitBelow(client, size);
    if (limit !== undefined) return { value: limit, isExact: true };
  }
  return { value: (SIZES.at(-1) ?? 0) - OVERHEAD_BYTES, isExact: false };
}

/** Returns the limit that rejects a request of this size, or undefined if the size is accepted. */
async function limitBelow(client: EtcdClient, bytes: number): Promise<number | undefined> {
  const text = await refusalOf(client, bytes);
  const [, taken] = NOT_TAKEN.exec(text) ?? [];
  const [, most = taken] = NOT_PASSED_ON.exec(text) ?? [];
  if (most === undefined) return undefined;
  // The server behind a proxy may have a lower limit.
  const behind = await limitBelow(client, Number(most) - ENVELOPE_BYTES);
  return behind ?? Number(most) - (taken === undefined ? 0 : OVERHEAD_BYTES);
}

/** Returns the error text with which a read of this size is rejected. */
async function refusalOf(client: EtcdClient, bytes: number): Promise<string> {
  try {
    await client.range({ key: new Uint8Array(0), range_end: new Uint8Array(bytes) });
    return '';
  } catch (error) {
    const text = etcdText(error);
    const isExpected = [NOT_TAKEN, NOT_PASSED_ON, /key is not provided/].some(expected =>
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
  let taken = 0;
  let next = 128;
  while (await takesOps(client, next)) {
    taken = next;
    if (taken === MOST_OPS) return { value: taken, isExact: false };
    // Most servers use the default of 128.
    next = taken === 128 ? 129 : Math.min(MOST_OPS, taken * 2);
  }
  let refused = next;
  while (refused - taken > 1) {
    const middle = Math.floor((taken + refused) / 2);
    if (await takesOps(client, middle)) taken = middle;
    else refused = middle;
  }
  return { value: taken, isExact: true };
}

async function takesOps(client: EtcdClient, count: number): Promise<boolean> {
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
