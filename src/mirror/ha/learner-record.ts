import { SyncerError } from '../../base/errors/errors.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { parseId, toId } from '../../etcd/client/int64.ts';
import type { Fence } from '../../etcd/client/write-gate.ts';
import { Writer } from '../../etcd/wire/cursor.ts';
import { writeCreateCompare, writePutOp } from '../../etcd/wire/txn-encode.ts';

const FORMAT_VERSION = 1;
/** Peer URLs that are remembered: more than a group has replicas. */
const MAX_URLS = 32;

/** The last entry that a replica acknowledged on the seat before a clean stop: a replica that holds it may go on there. */
export interface HandOver {
  readonly index: number;
  readonly term: number;
  /** raft's hard state on the seat. */
  readonly hardTerm: number;
  readonly vote: bigint;
}

/** The replicas' record of their seat in the source; kept at the destination. */
export interface SeatRecord {
  /** Cluster ID of the destination. */
  readonly destination: bigint;
  /** Replica that acknowledges on the seat, or did last. */
  readonly replicaId: string;
  /** 0n = being added. */
  readonly memberId: bigint;
  /** Every peer URL that a replica had a seat with: no other member is ever removed. The newest last. */
  readonly peerUrls: readonly string[];
  readonly handOver: HandOver | undefined;
  /** New seats in a row on which no replica caught up with the source. */
  readonly fruitless: number;
  /** The last seat, when somebody has promoted it: no replica takes another by itself. */
  readonly promoted?: bigint | undefined;
}

export interface FoundSeatRecord {
  /** undefined = there is none of this destination. */
  readonly record: SeatRecord | undefined;
  /** Cluster ID of the destination. */
  readonly destination: bigint;
}

/**
 * Reads the record, ignoring one of another destination. A destination made from another's backup has the record of that
 * one's replicas, whose seat would be taken for ours and removed. Errors: those of the client, DEST_CHECKPOINT_FORMAT.
 */
export async function readSeatRecord(
  client: Pick<EtcdClient, 'range'>,
  key: ByteString,
): Promise<FoundSeatRecord> {
  const { header, kvs } = await client.range({ key: Buffer.from(key, 'latin1') });
  const destination = toId(header?.cluster_id);
  const found = kvs?.[0];
  if (found === undefined) return { record: undefined, destination };
  const record = decodeSeatRecord(found.value ?? new Uint8Array(0), destination);
  return { record: record.destination === destination ? record : undefined, destination };
}

/** Writes the record, as only the leader may. Errors: DEST_FENCED when we no longer lead, those of the client. */
export async function writeSeatRecord(
  client: Pick<EtcdClient, 'txn'>,
  key: ByteString,
  fence: Fence,
  record: SeatRecord,
): Promise<void> {
  const writer = new Writer(1024);
  writeCreateCompare(writer, fence.key, fence.createRevision);
  writePutOp(writer, key, encodeSeatRecord(record), 0n);
  const { succeeded } = await client.txn(writer.finish());
  if (!succeeded) throw new SyncerError('DEST_FENCED', 'we do not lead any more');
}

/** Appends URLs to the list, keeping the newest MAX_URLS. */
export function withUrls(urls: readonly string[], added: readonly string[]): readonly string[] {
  return [...urls.filter(url => !added.includes(url)), ...added].slice(-MAX_URLS);
}

/** IDs are hex strings: a JSON number can't hold 64 bits. */
export function encodeSeatRecord(record: SeatRecord): Uint8Array {
  const { destination, replicaId, memberId, peerUrls, handOver, fruitless, promoted } = record;
  return Buffer.from(
    JSON.stringify({
      format: FORMAT_VERSION,
      destination: destination.toString(16),
      replica_id: replicaId,
      member_id: memberId.toString(16),
      peer_urls: peerUrls,
      fruitless,
      ...(handOver === undefined
        ? {}
        : { hand_over: { ...handOver, vote: handOver.vote.toString(16) } }),
      ...(promoted === undefined ? {} : { promoted: promoted.toString(16) }),
    }),
  );
}

/** Strips the destination's ID from a record, so that it stays valid when the destination goes on as another cluster. */
export function withoutDestination(record: Uint8Array): string {
  const { destination: _, ...kept } = fieldsOf(JSON.parse(Buffer.from(record).toString('utf8')));
  return JSON.stringify(kept);
}

/**
 * @param destination the cluster that it was read from; used when the record names none
 *
 * Errors: DEST_CHECKPOINT_FORMAT.
 */
export function decodeSeatRecord(bytes: Uint8Array, destination: bigint): SeatRecord {
  let json: unknown;
  try {
    json = JSON.parse(Buffer.from(bytes).toString('utf8'));
  } catch {
    throw unusable();
  }
  const fields = fieldsOf(json);
  const { format, replica_id, member_id, peer_urls, hand_over } = fields;
  if (format !== FORMAT_VERSION || typeof replica_id !== 'string' || !Array.isArray(peer_urls)) {
    throw unusable();
  }
  return {
    destination: fields.destination === undefined ? destination : hexId(fields.destination),
    replicaId: replica_id,
    memberId: hexId(member_id),
    peerUrls: peer_urls.filter(url => typeof url === 'string').slice(-MAX_URLS),
    handOver: hand_over === undefined ? undefined : decodeHandOver(fieldsOf(hand_over)),
    fruitless: natural(fields.fruitless),
    ...(fields.promoted === undefined ? {} : { promoted: hexId(fields.promoted) }),
  };
}

function decodeHandOver(fields: Record<string, unknown>): HandOver {
  return {
    index: natural(fields.index),
    term: natural(fields.term),
    hardTerm: natural(fields.hardTerm),
    vote: hexId(fields.vote),
  };
}

function fieldsOf(json: unknown): Record<string, unknown> {
  return (typeof json === 'object' && json !== null ? json : {}) as Record<string, unknown>;
}

function hexId(value: unknown): bigint {
  const id = parseId(value);
  if (id === undefined) throw unusable();
  return id;
}

function natural(value: unknown): number {
  if (typeof value !== 'number' || !Number.isSafeInteger(value) || value < 0) throw unusable();
  return value;
}

function unusable(): SyncerError {
  return new SyncerError('DEST_CHECKPOINT_FORMAT', 'the record of the seat cannot be read');
}
