import {
  type ByteString,
  EMPTY_BYTES,
  toByteString,
  utf8ToByteString,
} from '../../base/model/bytes.ts';
import { tryDecodeCheckpoint } from '../../checkpoint/checkpoint.ts';
import { originOfCopy, sharedPrefixesOf } from '../../checkpoint/copies.ts';
import { readOwnKeys } from '../../checkpoint/own-keys.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { unlessDenied } from '../../etcd/client/grpc-errors.ts';
import { toId, toNumber } from '../../etcd/client/int64.ts';
import { nestedPrefixOf } from './read.ts';
import { decodePrimaryRecord, type PrimaryRecord } from './record.ts';

/** etcd logs each denied request. */
const DENIED_RETRY_MS = 600_000;
const TRAILING_IDS = /(?:([0-9a-f]+)-)?([0-9a-f]+)$/;

export interface Stored {
  /** The --checkpoint-prefix of the pair that has written the key. */
  readonly prefix: ByteString;
  /** The revision of its last write. */
  readonly revision: number;
}

export interface StoredRecord extends Stored {
  readonly record: PrimaryRecord;
}

export interface StoredCheckpoint extends Stored {
  readonly checkpoint: Checkpoint;
}

/** See checkpoint/copies.ts. */
export interface CopiedCheckpoint {
  readonly key: ByteString;
  readonly origin: bigint;
  readonly checkpoint: Checkpoint;
}

/** What other pairs have stored at a cluster. */
export interface OtherPairs {
  readonly clusterId: bigint;
  readonly records: StoredRecord[];
  readonly checkpoints: StoredCheckpoint[];
  readonly copies: CopiedCheckpoint[];
}

/** Reads the keys of other pairs, under the default checkpoint prefix and under this pair's. */
export class OtherPairsReader {
  readonly #checkpointPrefix: string;
  #deniedUntilMs = 0;

  constructor(checkpointPrefix: string) {
    this.#checkpointPrefix = checkpointPrefix;
  }

  /**
   * Takes one request if there are no other pairs.
   *
   * @param ignored the clusters whose checkpoints and records are not wanted
   */
  async read(client: Pick<EtcdClient, 'range'>, ignored: readonly bigint[]): Promise<OtherPairs> {
    const ids = ignored.map(id => id.toString(16));
    const own = utf8ToByteString(this.#checkpointPrefix);
    if (performance.now() < this.#deniedUntilMs) return await readUnder(client, [own], ids);
    const found = await unlessDenied(
      readUnder(client, sharedPrefixesOf(this.#checkpointPrefix), ids),
    );
    if (found !== undefined) return found;
    this.#deniedUntilMs = performance.now() + DENIED_RETRY_MS;
    return await readUnder(client, [own], ids);
  }
}

async function readUnder(
  client: Pick<EtcdClient, 'range'>,
  roots: readonly ByteString[],
  ignored: readonly string[],
): Promise<OtherPairs> {
  const isWanted = (name: string): boolean => {
    if (originOfCopy(name) !== undefined) return true;
    const [, ...ids] = TRAILING_IDS.exec(name) ?? [];
    return nestedPrefixOf(name) !== undefined && !ids.some(id => ignored.includes(id));
  };
  const found: Omit<OtherPairs, 'clusterId'> = { records: [], checkpoints: [], copies: [] };
  let clusterId = 0n;
  for (const root of roots) {
    const { header, kvs } = await readOwnKeys(client, root, isWanted);
    clusterId = toId(header?.cluster_id);
    for (const row of kvs) {
      const [key, value] = [toByteString(row.key ?? EMPTY_BYTES), row.value ?? EMPTY_BYTES];
      const [record, checkpoint] = [decodePrimaryRecord(value), tryDecodeCheckpoint(value)];
      const origin = originOfCopy(key);
      const prefix = (root + (nestedPrefixOf(key.slice(root.length)) ?? '')) as ByteString;
      const stored = { prefix, revision: toNumber(row.mod_revision) };
      if (record) found.records.push({ ...stored, record });
      else if (checkpoint && origin !== undefined) found.copies.push({ key, origin, checkpoint });
      else if (checkpoint) found.checkpoints.push({ ...stored, checkpoint });
    }
  }
  return { clusterId, ...found };
}
