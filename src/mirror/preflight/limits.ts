import { SyncerError } from '../../base/errors/errors.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';

/** Bytes that gRPC allows on top of --max-request-bytes (etcd api/v3rpc/grpc.go grpcOverheadBytes). */
const OVERHEAD_BYTES = 512 * 1024;
const MIB = 1024 * 1024;
/** Request sizes to try. The first is over the limit of a server with default flags. */
const SIZES = [2.25 * MIB, 16 * MIB] as const;
const MOST_OPS = 8_192;
/** The refusal of a member, or of a proxy's front side, to receive a request. */
const NOT_TAKEN = /received message larger than max \(\d+ vs\. (\d+)\)/;
/** The refusal of `etcd grpc-proxy` to pass a request on. It names --max-send-bytes, without any overhead. */
const NOT_PASSED_ON = /trying to send message larger than max \(\d+ vs\. (\d+)\)/;
/** An upper bound on a request's bytes beside its payload. */
const ENVELOPE_BYTES = 1024;

/** A limit that was found exactly, or a lower bound on it. */
export interface Limit {
  readonly value: number;
  readonly isExact: boolean;
}

/**
 * Finds --max-request-bytes of the server in use, or the limit of a proxy in front of it if that is less. It sends an
 * oversized read, which gRPC refuses unread, naming the limit. Below the limit the read is refused for its empty key, so
 * no server ever works on it or logs it as a slow request. Errors: those of the client.
 */
export async function maxRequestBytes(client: EtcdClient): Promise<Limit> {
  for (const size of SIZES) {
    const limit = await limitBelow(client, size);
    if (limit !== undefined) return { value: limit, isExact: true };
  }
  return { value: (SIZES.at(-1) ?? 0) - OVERHEAD_BYTES, isExact: false };
}

/** Returns the limit that refuses a request of this size; undefined = the size is accepted. */
async function limitBelow(client: EtcdClient, bytes: number): Promise<number | undefined> {
  const text = await refusalOf(client, bytes);
  const [, taken] = NOT_TAKEN.exec(text) ?? [];
  const [, most = taken] = NOT_PASSED_ON.exec(text) ?? [];
  if (most === undefined) return undefined;
  // Behind the proxy that refused it there may be a lower limit.
  const behind = await limitBelow(client, Number(most) - ENVELOPE_BYTES);
  return behind ?? Number(most) - (taken === undefined ? 0 : OVERHEAD_BYTES);
}

/** Returns the error text with which a read of this size is refused. */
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

/** --max-txn-ops of the server in use, by transactions that only read. Errors: those of the client. */
export async function maxTxnOps(client: EtcdClient): Promise<Limit> {
  let taken = 0;
  let next = 128;
  while (await takesOps(client, next)) {
    taken = next;
    if (taken === MOST_OPS) return { value: taken, isExact: false };
    // Most servers have 128.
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
    // The limit is looked at before the rights.
    if (etcdText(error).includes('permission denied')) return true;
    throw error;
  }
}

function etcdText(error: unknown): string {
  return error instanceof SyncerError ? String(error.details.etcd ?? '') : '';
}
