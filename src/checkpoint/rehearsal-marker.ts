import { createHash } from 'node:crypto';
import { type ByteString, fromByteString } from '../base/model/bytes.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { leaseTimes } from '../etcd/client/leases.ts';
import type { OwnLease } from '../etcd/client/own-writes.ts';

/**
 * A lease without keys that exists only during a rehearsal, and so proves it after a test has
 * deleted every key. Its ID follows from the checkpoint's key, so that --standby-only can remove it
 * without any record. Its TTL is the rehearsal's start in Unix seconds, which is over fifty years.
 */
export class RehearsalMarker {
  readonly id: OwnLease;
  readonly #client: EtcdClient;

  constructor(client: EtcdClient, checkpointKey: ByteString) {
    this.#client = client;
    this.id = markerId(checkpointKey);
  }

  /** Safe to repeat. */
  async set(startedMs: number): Promise<void> {
    await this.remove();
    await this.#client.grantOwnLease(ttlOf(startedMs), this.id);
  }

  async exists(): Promise<boolean> {
    return (await leaseTimes(this.#client, this.id)).granted > 0;
  }

  /** Says whether it marks the rehearsal that began then; undefined if it does not exist. */
  async compare(startedMs: number): Promise<'same' | 'other-rehearsal' | undefined> {
    const { granted } = await leaseTimes(this.#client, this.id);
    if (granted <= 0) return undefined;
    return granted === ttlOf(startedMs) ? 'same' : 'other-rehearsal';
  }

  /** Every end of a rehearsal must call this before the cluster can get real clients. */
  async remove(): Promise<void> {
    await this.#client.revokeOwnLease(this.id);
  }
}

export function markerId(checkpointKey: ByteString): OwnLease {
  const hash = createHash('sha256').update('rehearsal ').update(fromByteString(checkpointKey));
  return (hash.digest().readBigUInt64BE() >> 1n) as OwnLease;
}

function ttlOf(startedMs: number): number {
  return Math.floor(startedMs / 1_000);
}
