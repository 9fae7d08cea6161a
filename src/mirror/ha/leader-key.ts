import * as z from 'zod';
import { SyncerError } from '../../base/errors/errors.ts';
import { type ByteString, utf8ToByteString } from '../../base/model/bytes.ts';
import { decodeJson } from '../../base/util/stored-json.ts';
import { checkpointKey } from '../../checkpoint/checkpoint.ts';
import { LEARNER_SUFFIX } from '../../checkpoint/copies.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { toBigInt, toId, toNumber } from '../../etcd/client/int64.ts';
import type { OwnLease } from '../../etcd/client/own-writes.ts';
import { Writer } from '../../etcd/wire/cursor.ts';
import { writeCreateCompare, writePutOp, writeValueCompare } from '../../etcd/wire/txn-encode.ts';

/*
 * The keys at the destination through which etcd-syncer instances elect the active one under --ha.
 * "Leader" means that instance, not a raft leader.
 */

export const INSTANCE = z.object({
  /**
   * ID of the instance's data directory. A different directory is a different instance, even under
   * the same name.
   */
  id: z.string(),
  /** Display name. */
  name: z.string(),
  /** The URL at which other instances reach its HTTP port. */
  url: z.string(),
});

/** An instance's identity, as stored in the leader key. */
export type InstanceIdentity = Readonly<z.infer<typeof INSTANCE>>;

/**
 * Compares the URL as well as the ID, because an instance started from a copied data directory has
 * the same ID.
 */
export function isSameInstance(a: InstanceIdentity, b: InstanceIdentity): boolean {
  return a.id === b.id && a.url === b.url;
}

/** The contents of the leader key. */
export interface Leader extends InstanceIdentity {
  /** The ID of the cluster that holds the key. */
  readonly destination: bigint;
  readonly createRevision: number;
  readonly leaseId: OwnLease;
}

/** The lease to which this instance's leader key is bound. */
export interface LeaderLease {
  readonly leaseId: OwnLease;
  readonly createRevision: number;
  readonly ttlSeconds: number;
  /**
   * When the grant was sent, on the monotonic clock. The lease lasts at least `ttlSeconds` from
   * then.
   */
  readonly grantedAtMs: number;
}

/**
 * Returns the leader key for the instances of one source. It is under --checkpoint-prefix, which
 * holds etcd-syncer's own keys and is never replicated.
 */
export function leaderKey(checkpointPrefix: ByteString, clusterId: bigint): ByteString {
  return `${checkpointKey(checkpointPrefix, clusterId)}/leader` as ByteString;
}

/** Returns the key of the learner record that the instances share. */
export function learnerRecordKey(checkpointPrefix: ByteString, clusterId: bigint): ByteString {
  return (checkpointKey(checkpointPrefix, clusterId) + LEARNER_SUFFIX) as ByteString;
}

/**
 * Returns the key that names the last leader. It has no lease, so a reconnecting instance can see
 * that another one led in the meantime.
 */
export function lastLeaderKey(leaderKey: ByteString): ByteString {
  return (leaderKey + utf8ToByteString('/last')) as ByteString;
}

/**
 * Reads the current leader linearizably, if there is one. Throws DEST_CHECKPOINT_FORMAT if the key
 * is malformed.
 */
export async function readLeader(
  client: Pick<EtcdClient, 'range'>,
  key: ByteString,
): Promise<Leader | undefined> {
  const { header, kvs } = await client.range({ key: Buffer.from(key, 'latin1') });
  const found = kvs?.[0];
  if (found === undefined) return undefined;
  return {
    ...decodeInstance(found.value ?? new Uint8Array(0)),
    destination: toId(header?.cluster_id),
    createRevision: toNumber(found.create_revision),
    leaseId: toBigInt(found.lease) as OwnLease,
  };
}

/** Reads the current or most recent leader. Returns undefined if there has never been one. */
export async function readLastLeader(
  client: Pick<EtcdClient, 'range'>,
  key: ByteString,
): Promise<InstanceIdentity | undefined> {
  return await readLeader(client, lastLeaderKey(key));
}

/**
 * Grants a lease and creates the leader key with it. If the key already exists, revokes the lease
 * and returns undefined.
 *
 * @param last if given, win only if this instance is still the most recent leader
 */
export async function campaign(
  client: Pick<EtcdClient, 'txn' | 'grantOwnLease' | 'revokeOwnLease'>,
  key: ByteString,
  instance: InstanceIdentity,
  ttlSeconds: number,
  last?: InstanceIdentity,
): Promise<LeaderLease | undefined> {
  const grantedAtMs = performance.now();
  const granted = await client.grantOwnLease(ttlSeconds);
  const leaseId = granted.id;
  const writer = new Writer(1024);
  writeCreateCompare(writer, key, 0);
  if (last !== undefined) writeValueCompare(writer, lastLeaderKey(key), encodeInstance(last));
  writePutOp(writer, key, encodeInstance(instance), leaseId);
  writePutOp(writer, lastLeaderKey(key), encodeInstance(instance), 0n);
  const { succeeded, header } = await client.txn(writer.finish());
  if (!succeeded) {
    await client.revokeOwnLease(leaseId);
    return undefined;
  }
  return {
    leaseId,
    createRevision: toNumber(header?.revision),
    ttlSeconds: granted.ttl,
    grantedAtMs,
  };
}

function encodeInstance({ id, name, url }: InstanceIdentity): Uint8Array {
  return Buffer.from(JSON.stringify({ id, name, url }));
}

export function tryDecodeInstance(bytes: Uint8Array): InstanceIdentity | undefined {
  return decodeJson(INSTANCE, bytes);
}

function decodeInstance(bytes: Uint8Array): InstanceIdentity {
  const instance = tryDecodeInstance(bytes);
  if (instance !== undefined) return instance;
  throw new SyncerError('DEST_CHECKPOINT_FORMAT', 'the leader key does not identify an instance');
}
