import * as z from 'zod';
import { SyncerError } from '../../../base/errors/errors.ts';
import {
  type ByteString,
  EMPTY_BYTES,
  fromByteString,
  toByteString,
} from '../../../base/model/bytes.ts';
import { decodeJson } from '../../../base/util/stored-json.ts';
import {
  checkpointKey,
  STANDBY_ONLY_FORMAT_VERSION,
  tryDecodeCheckpoint,
} from '../../../checkpoint/checkpoint.ts';
import { sourceOfCopy } from '../../../checkpoint/copies.ts';
import { isOpened, isRehearsing, type StageName, stageNameOf } from '../../../checkpoint/stage.ts';
import type { Checkpoint, OpenedCheckpoint, Rehearsing } from '../../../checkpoint/types.ts';
import { transition } from '../../../clusters/overwrite/transition.ts';
import type { EtcdClient } from '../../../etcd/client/etcd-client.ts';
import { toId, toNumber } from '../../../etcd/client/int64.ts';
import { findLastSeen, type KeyReader } from '../../../etcd/client/last-seen.ts';
import { keysUnder } from '../../../etcd/client/prefix.ts';
import { Writer } from '../../../etcd/wire/cursor.ts';
import { writePutOp, writeVersionCompare } from '../../../etcd/wire/txn-encode.ts';
import { MANUAL_PROMOTION } from '../../rehearsal/evidence.ts';
import { startOfFullComparison } from '../../writer/validate-checkpoint.ts';

/*
 * The checkpoint key, as --standby-only reads and writes it. Until the destination opens to clients,
 * the promotion record is wrapped in a format that every instance refuses. One that returns would
 * otherwise resume the promotion from its own data, and recreate leases while clients arrive.
 */

const MAX_KEYS = 10_000;
const WRAPPED = z.object({
  format: z.literal(STANDBY_ONLY_FORMAT_VERSION),
  checkpoint: z.string(),
});

export interface StoredRecord {
  readonly clusterId: bigint;
  /** The ID of the cluster that has the key. */
  readonly standbyId: bigint;
  readonly key: ByteString;
  /** The key's version; 0 if it does not exist. */
  readonly version: number;
  /** undefined if the key is missing or unreadable. */
  readonly checkpoint: Checkpoint | undefined;
  /** True while a standby-only promotion is unfinished. */
  readonly isWrapped: boolean;
  /** True if an operator has promoted the standby by overwriting the key. */
  readonly isManual: boolean;
  readonly stage: StageName;
  /** It is left out of `checkpoint`. */
  readonly rehearsal?: Rehearsing;
}

export async function readRecord(
  client: KeyReader,
  prefix: ByteString,
  clusterId: bigint,
): Promise<StoredRecord> {
  const key = checkpointKey(prefix, clusterId);
  const { header, kvs } = await client.range({ key: fromByteString(key) });
  const [found] = kvs ?? [];
  const value = found?.value ?? EMPTY_BYTES;
  const wrapped = decodeJson(WRAPPED, value);
  const checkpoint = tryDecodeCheckpoint(wrapped ? Buffer.from(wrapped.checkpoint) : value);
  const isWrapped = wrapped !== undefined && isOpened(checkpoint);
  const stored = {
    clusterId,
    standbyId: toId(header?.cluster_id),
    key,
    version: toNumber(found?.version),
    isWrapped,
    isManual: Buffer.from(value).includes(MANUAL_PROMOTION),
    stage: stageNameOf(checkpoint),
  };
  if (!isRehearsing(checkpoint)) return { ...stored, checkpoint };
  // The clients of a rehearsal may have changed any key, so this is no whole copy.
  const stage = { kind: 'seeding', progress: startOfFullComparison(checkpoint) } as const;
  return {
    ...stored,
    checkpoint: { ...checkpoint, stage },
    rehearsal: checkpoint.stage,
  };
}

/** Has no effect if the key has changed since it was read. */
export async function replaceRecord(
  client: EtcdClient,
  { key, version, checkpoint: before }: StoredRecord,
  next: OpenedCheckpoint,
): Promise<void> {
  const checkpoint = Buffer.from(transition(before, next)).toString();
  const isOpen = next.stage.openMs !== undefined;
  const value = isOpen
    ? checkpoint
    : JSON.stringify({ format: STANDBY_ONLY_FORMAT_VERSION, checkpoint });
  const writer = new Writer(1024);
  writeVersionCompare(writer, key, version);
  writePutOp(writer, key, Buffer.from(value), 0n);
  await client.txn(writer.finish());
}

/**
 * Returns the records of a cluster's sources, apart from those that `resync` has replaced, and those
 * of its primary's copiers, which date from its own time as the primary.
 */
export async function listRecords(client: KeyReader, prefix: ByteString): Promise<StoredRecord[]> {
  const { kvs } = await client.range({ ...keysUnder(prefix), keys_only: true, limit: MAX_KEYS });
  const records: StoredRecord[] = [];
  const names = (kvs ?? []).map(({ key }) => toByteString(key ?? EMPTY_BYTES).slice(prefix.length));
  const copiers = new Set(names.map(sourceOfCopy));
  for (const id of names) {
    if (!/^[0-9a-f]{1,16}$/.test(id) || copiers.has(id)) continue;
    const record = await readRecord(client, prefix, BigInt(`0x${id}`));
    if (record.checkpoint?.successor === undefined) records.push(record);
  }
  return records;
}

/**
 * Returns the record of the given source, or else of the only one. A checkpoint that a rehearsal's
 * test has deleted is read from an earlier revision, unless that has been compacted.
 */
export async function findRecord(
  client: EtcdClient,
  prefix: ByteString,
  clusterId: bigint | undefined,
): Promise<StoredRecord> {
  const list = async (from: KeyReader): Promise<StoredRecord[]> =>
    clusterId === undefined
      ? await listRecords(from, prefix)
      : [await readRecord(from, prefix, clusterId)];
  const ifReadable = (records: StoredRecord[]): StoredRecord[] | undefined =>
    records.some(({ checkpoint }) => checkpoint) ? records : undefined;
  const current = await list(client);
  // After a manual promotion, the keys that are newer than the rehearsal are those of real clients.
  if (ifReadable(current) || current.some(({ isManual }) => isManual))
    return onlyRecord(current, prefix);
  const last = await findLastSeen(client, fromByteString(prefix), past =>
    list(past).then(ifReadable),
  );
  if (!last?.some(({ rehearsal }) => rehearsal)) return onlyRecord(current, prefix);
  const deleted = onlyRecord(last, prefix);
  return { ...deleted, version: current.find(({ key }) => key === deleted.key)?.version ?? 0 };
}

/**
 * Returns the record of the destination's only source, or throws CONFIG_INVALID. Promoted sources
 * count, so that repeating a command never promotes the next one.
 */
function onlyRecord(records: readonly StoredRecord[], prefix: ByteString): StoredRecord {
  const [only, ...others] = requireRecords(records, prefix);
  if (others.length === 0) return only;
  const text = `the standby follows several clusters: choose one with ${records.map(describe).join(' or ')}`;
  throw new SyncerError('CONFIG_INVALID', text);
}

export function requireRecords(
  [first, ...others]: readonly StoredRecord[],
  prefix: ByteString,
): [StoredRecord, ...StoredRecord[]] {
  if (first !== undefined) return [first, ...others];
  const text = `the standby has no checkpoint directly under ${JSON.stringify(prefix)}: check --dest-endpoints, --checkpoint-prefix and --mode. If the checkpoint was deleted, pass the primary's --cluster-id and --accept-incomplete`;
  throw new SyncerError('CONFIG_INVALID', text);
}

function describe({ clusterId, checkpoint }: StoredRecord): string {
  const revision = checkpoint ? `revision ${checkpoint.revision}` : 'unreadable';
  const position = checkpoint?.source === 'zookeeper' ? 'ZooKeeper' : revision;
  return `--cluster-id=${clusterId.toString(16)} (${isOpened(checkpoint) ? 'promoted' : position})`;
}
