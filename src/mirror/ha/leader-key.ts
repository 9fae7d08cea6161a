import { z } from 'zod';
import { SyncerError } from '../../base/errors/errors.ts';
import { type ByteString, utf8ToByteString } from '../../base/model/bytes.ts';
import { decodeJson } from '../../base/util/stored-json.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { toBigInt, toNumber } from '../../etcd/client/int64.ts';
import { Writer } from '../../etcd/wire/cursor.ts';
import { writeCreateCompare, writePutOp, writeValueCompare } from '../../etcd/wire/txn-encode.ts';
import { checkpointKey } from '../writer/checkpoint.ts';

/** A replica's identity, as stored in the leader's key. */
export interface ReplicaName {
  /** ID of the replica's data directory: another directory is another replica, whatever its name. */
  readonly id: string;
  /** For people. */
  readonly name: string;
  /** Where other replicas reach its HTTP port. */
  readonly url: string;
}

/** True when both name one replica. A replica made from a copy of a data directory has the same ID, but another URL. */
export function isSameReplica(a: ReplicaName, b: ReplicaName): boolean {
  return a.id === b.id && a.url === b.url;
}

/** The leader's key as it was found. */
export interface Leader extends ReplicaName {
  readonly createRevision: number;
  readonly leaseId: bigint;
}

/** A lease of ours with the leader's key bound to it. */
export interface Mandate {
  readonly leaseId: bigint;
  readonly createRevision: number;
  readonly ttlSeconds: number;
  /** When the grant was sent, on the monotonic clock: the lease lasts at least `ttlSeconds` from then. */
  readonly grantedAtMs: number;
}

/** The leader's key: one for each source, beside its checkpoint, where keys are never replicated. */
export function leaderKey(checkpointPrefix: ByteString, clusterId: bigint): ByteString {
  return below(checkpointPrefix, clusterId, 'leader');
}

/** The key of the record of the seat that the replicas share. */
export function seatKey(checkpointPrefix: ByteString, clusterId: bigint): ByteString {
  return below(checkpointPrefix, clusterId, 'seat');
}

/** The key that names the last leader. It has no lease, so a returning replica sees that another led meanwhile. */
function lastLeaderKey(leaderKey: ByteString): ByteString {
  return (leaderKey + utf8ToByteString('/last')) as ByteString;
}

function below(prefix: ByteString, clusterId: bigint, name: string): ByteString {
  return (checkpointKey(prefix, clusterId) + utf8ToByteString(`/${name}`)) as ByteString;
}

/** Reads who leads, linearizably; undefined = nobody. Errors: those of the client, DEST_CHECKPOINT_FORMAT. */
export async function readLeader(
  client: Pick<EtcdClient, 'range'>,
  key: ByteString,
): Promise<Leader | undefined> {
  const { kvs } = await client.range({ key: Buffer.from(key, 'latin1') });
  const found = kvs?.[0];
  if (found === undefined) return undefined;
  return {
    ...decodeReplica(found.value ?? new Uint8Array(0)),
    createRevision: toNumber(found.create_revision),
    leaseId: toBigInt(found.lease),
  };
}

/** Reads who led last, or leads; undefined = nobody did. Errors: as of readLeader. */
export async function readLastLeader(
  client: Pick<EtcdClient, 'range'>,
  key: ByteString,
): Promise<ReplicaName | undefined> {
  return await readLeader(client, lastLeaderKey(key));
}

/**
 * Grants a lease and creates the leader's key with it, unless there is one: undefined then, and no lease is
 * left over. Errors: those of the client.
 *
 * @param last win only if nobody has led since this replica; undefined = no such condition
 */
export async function campaign(
  client: Pick<EtcdClient, 'txn' | 'leaseGrant' | 'leaseRevoke'>,
  key: ByteString,
  replica: ReplicaName,
  ttlSeconds: number,
  last?: ReplicaName,
): Promise<Mandate | undefined> {
  const grantedAtMs = performance.now();
  const granted = await client.leaseGrant(0n, ttlSeconds);
  const leaseId = granted.id;
  const writer = new Writer(1024);
  writeCreateCompare(writer, key, 0);
  if (last !== undefined) writeValueCompare(writer, lastLeaderKey(key), encodeReplica(last));
  writePutOp(writer, key, encodeReplica(replica), leaseId);
  writePutOp(writer, lastLeaderKey(key), encodeReplica(replica), 0n);
  const { succeeded, header } = await client.txn(writer.finish());
  if (!succeeded) {
    await client.leaseRevoke(leaseId);
    return undefined;
  }
  return {
    leaseId,
    createRevision: toNumber(header?.revision),
    ttlSeconds: granted.ttl,
    grantedAtMs,
  };
}

function encodeReplica({ id, name, url }: ReplicaName): Uint8Array {
  return Buffer.from(JSON.stringify({ id, name, url }));
}

const REPLICA = z.object({ id: z.string(), name: z.string(), url: z.string() });

function decodeReplica(bytes: Uint8Array): ReplicaName {
  const replica = decodeJson(REPLICA, bytes);
  if (replica !== undefined) return replica;
  throw new SyncerError('DEST_CHECKPOINT_FORMAT', "the leader's key does not name a replica");
}
