import { z } from 'zod';
import { SyncerError } from '../../base/errors/errors.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import { decodeJson, HEX_ID, NATURAL, validItems } from '../../base/util/stored-json.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { toId } from '../../etcd/client/int64.ts';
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
  // Not decoded with the schema, which would drop the fields of a later release.
  const json: unknown = JSON.parse(Buffer.from(record).toString('utf8'));
  return JSON.stringify(typeof json === 'object' ? { ...json, destination: undefined } : {});
}

const STORED = z.object({
  format: z.literal(FORMAT_VERSION),
  destination: HEX_ID.optional(),
  replica_id: z.string(),
  member_id: HEX_ID,
  peer_urls: validItems(z.string()),
  hand_over: z
    .object({ index: NATURAL, term: NATURAL, hardTerm: NATURAL, vote: HEX_ID })
    .optional(),
  fruitless: NATURAL,
  promoted: HEX_ID.optional(),
});

/**
 * @param destination the cluster that it was read from; used when the record names none
 *
 * Errors: DEST_CHECKPOINT_FORMAT.
 */
export function decodeSeatRecord(bytes: Uint8Array, destination: bigint): SeatRecord {
  const fields = decodeJson(STORED, bytes);
  if (fields === undefined) {
    throw new SyncerError('DEST_CHECKPOINT_FORMAT', 'the record of the seat cannot be read');
  }
  return {
    destination: fields.destination ?? destination,
    replicaId: fields.replica_id,
    memberId: fields.member_id,
    peerUrls: fields.peer_urls.slice(-MAX_URLS),
    handOver: fields.hand_over,
    fruitless: fields.fruitless,
    ...(fields.promoted === undefined ? {} : { promoted: fields.promoted }),
  };
}
