import { SyncerError } from '../base/errors/errors.ts';
import { type ByteString, EMPTY_BYTES, toByteString } from '../base/model/bytes.ts';
import { inParallel } from '../base/util/in-parallel.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { isEtcdError } from '../etcd/client/grpc-errors.ts';
import { toNumber } from '../etcd/client/int64.ts';
import { keysUnder } from '../etcd/client/prefix.ts';
import type { etcdserverpb as pb } from '../etcd/wire/generated/rpc.js';

const READS_IN_FLIGHT = 32;

type Row = pb.RangeResponse['kvs'][number];

interface Run {
  readonly key: Uint8Array;
  range_end?: Uint8Array;
}

/** @param name a key without --checkpoint-prefix */
export function isCheckpointName(name: string): boolean {
  return /^[0-9a-f]+$/.test(name);
}

/** @param name a key without --checkpoint-prefix */
export function isTtlPage(name: string): boolean {
  return /^[0-9a-f]+\/ttls\//.test(name);
}

/**
 * Reads some of the keys under --checkpoint-prefix, linearizably and at one revision. It avoids the
 * values of the others, because a mirror's TTL pages grow with its leases.
 *
 * @param isWanted gets each key without the prefix
 * @param limit throws CONFIG_INVALID if the prefix has more keys; 0 = no limit
 */
export async function readOwnKeys(
  client: Pick<EtcdClient, 'range'>,
  prefix: ByteString,
  isWanted: (name: string) => boolean,
  limit = 0,
): Promise<Pick<pb.RangeResponse, 'header' | 'kvs'>> {
  const all = { ...keysUnder(prefix), limit };
  const { header = null, kvs, more } = await client.range({ ...all, keys_only: true });
  if (more) {
    const text = `there are more than ${limit} keys under --checkpoint-prefix, which must not contain an application's keys`;
    throw new SyncerError('CONFIG_INVALID', text);
  }
  const selects = ({ key }: Row): boolean =>
    isWanted(toByteString(key ?? EMPTY_BYTES).slice(prefix.length));
  const revision = toNumber(header?.revision);
  const rows: Row[][] = [];
  try {
    await inParallel(
      [...runsOf(kvs ?? [], selects).entries()],
      READS_IN_FLIGHT,
      async ([i, run]) => {
        rows[i] = (await client.range({ ...run, revision })).kvs;
      },
    );
    return { header, kvs: rows.flat() };
  } catch (error) {
    if (!isEtcdError(error, 'has been compacted')) throw error;
    // A single request cannot lose the race against another compaction.
    const latest = await client.range(all);
    return { header: latest.header ?? null, kvs: latest.kvs.filter(selects) };
  }
}

/** Returns one range for each run of adjacent selected keys. */
function runsOf(rows: readonly Row[], selects: (row: Row) => boolean): Run[] {
  const runs: Run[] = [];
  let run: Run | undefined;
  for (const row of rows) {
    const key = row.key ?? EMPTY_BYTES;
    if (!selects(row)) run = undefined;
    else if (run) run.range_end = Buffer.concat([key, Uint8Array.of(0)]);
    else {
      run = { key };
      runs.push(run);
    }
  }
  return runs;
}
