import { etcdserverpb as pb } from '../wire/generated/rpc.js';
import { type Decoder, encode } from './connection.ts';
import { toBigInt, toLong, toNumber } from './int64.ts';

/*
 * The requests that can change clients' keys, leases, users and roles, or discard history. An
 * ordinary `EtcdClient` lacks them. Only the gate in src/clusters/overwrite hands out a writer, after
 * it has examined the cluster.
 */

/** Names the method of `EtcdClient` that creates a writer. Only the gate imports it. */
export const CREATE_WRITER = Symbol('create a writer');

export type PutRequest = Omit<pb.PutRequest.$Properties, 'lease'> & { readonly lease?: bigint };

export interface GrantedLease<Id extends bigint = bigint> {
  readonly id: Id;
  /** In seconds. The server raises a TTL that is below its minimum. */
  readonly ttl: number;
  /** The response's error field; empty on success. */
  readonly error: string;
}

/** The connection of the client that a writer was made from. */
export interface WriteCalls {
  call<T>(method: string, message: Uint8Array, decoder: Decoder<T>): Promise<T>;
  txn(message: Uint8Array, deadlineFactor: number, signal?: AbortSignal): Promise<pb.TxnResponse>;
}

/**
 * Writes to the cluster that the gate has examined, until its client is closed. If another cluster
 * has taken the address since, a request is not sent, and fails with DEST_CHECKPOINT_LOST or
 * SOURCE_CLUSTER_MISMATCH.
 */
export class ClusterWriter {
  readonly #calls: WriteCalls;

  constructor(calls: WriteCalls) {
    this.#calls = calls;
  }

  /**
   * Sends a pre-encoded KV/Txn request.
   *
   * @param deadlineFactor multiplies the usual deadline
   * @param signal cancels the call
   */
  txn(message: Uint8Array, deadlineFactor = 1, signal?: AbortSignal): Promise<pb.TxnResponse> {
    return this.#calls.txn(message, deadlineFactor, signal);
  }

  put({ lease = 0n, ...fields }: PutRequest): Promise<pb.PutResponse> {
    const request = encode(pb.PutRequest, { ...fields, lease: toLong(lease) });
    return this.#calls.call('KV/Put', request, pb.PutResponse);
  }

  deleteRange(range: pb.DeleteRangeRequest.$Properties): Promise<pb.DeleteRangeResponse> {
    const request = encode(pb.DeleteRangeRequest, range);
    return this.#calls.call('KV/DeleteRange', request, pb.DeleteRangeResponse);
  }

  /** With `physical`, it waits until the member has freed the pages. */
  compact(
    revision: number,
    options: { readonly physical?: true } = {},
  ): Promise<pb.CompactionResponse> {
    const request = encode(pb.CompactionRequest, { ...options, revision: toLong(revision) });
    return this.#calls.call('KV/Compact', request, pb.CompactionResponse);
  }

  /** If `id` is 0n, the server chooses the ID. */
  async leaseGrant(id: bigint, ttl: number): Promise<GrantedLease> {
    const request = encode(pb.LeaseGrantRequest, { ID: toLong(id), TTL: toLong(ttl) });
    const granted = await this.#calls.call('Lease/LeaseGrant', request, pb.LeaseGrantResponse);
    return { id: toBigInt(granted.ID), ttl: toNumber(granted.TTL), error: granted.error };
  }

  leaseRevoke(id: bigint): Promise<pb.LeaseRevokeResponse> {
    const request = encode(pb.LeaseRevokeRequest, { ID: toLong(id) });
    return this.#calls.call('Lease/LeaseRevoke', request, pb.LeaseRevokeResponse);
  }

  /** Calls an Auth method whose response has no fields of interest. */
  auth(method: string, request: Uint8Array): Promise<pb.AuthChangeResponse> {
    return this.#calls.call(`Auth/${method}`, request, pb.AuthChangeResponse);
  }
}
