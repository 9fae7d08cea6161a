import { type ByteString, utf8ToByteString } from '../../src/base/model/bytes.ts';
import { checkpointKey } from '../../src/checkpoint/checkpoint.ts';
import { txnLimits } from '../../src/config/txn-limits.ts';
import { EtcdClient } from '../../src/etcd/client/etcd-client.ts';
import { encodeTxn } from '../../src/mirror/writer/planner/encode.ts';
import type { KeyOp } from '../../src/mirror/writer/planner/key-op.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import type { DrillOptions } from './findings.ts';

const VALUE_BYTES = 256;
/** Number of keys written to try out a plan. */
const TRIAL_KEYS = 60_000;
const BATCHES = [250, 500, 1_000, 2_000] as const;
const WORKERS = [1, 2, 4] as const;

/** Puts per transaction (`batch`), and transactions in flight (`workers`). */
export interface Plan {
  readonly batch: number;
  readonly workers: number;
}

export interface LoadResult extends Plan {
  readonly seconds: number;
  /** Keys per second. */
  readonly rate: number;
}

/** Starts a cluster with a large quota and a short in-memory raft log. */
export function largeCluster(
  { source, destination }: DrillOptions,
  side: 'source' | 'destination',
): Promise<EtcdCluster> {
  return EtcdCluster.start({
    programs: side === 'source' ? source : destination,
    flags: ['--quota-backend-bytes=8589934592', '--snapshot-count=10000'],
  });
}

/** Tries every plan on a fresh destination, and returns the results, fastest first. */
export async function tryPlans(options: DrillOptions): Promise<LoadResult[]> {
  const trials: LoadResult[] = [];
  for (const workers of WORKERS) {
    for (const batch of BATCHES) {
      await using cluster = await largeCluster(options, 'destination');
      const keys = Math.min(TRIAL_KEYS, options.keys);
      trials.push(await load(cluster, keys, { batch, workers }));
    }
  }
  return trials.sort((a, b) => b.rate - a.rate);
}

/** Writes only puts, in nested transactions, with the plan's batch size and concurrency. */
export async function load(cluster: EtcdCluster, keys: number, plan: Plan): Promise<LoadResult> {
  const client = new EtcdClient({
    endpoints: cluster.endpoints,
    tls: undefined,
    user: undefined,
    password: undefined,
  });
  const limits = txnLimits(128, 1_572_864);
  let next = 0;
  const worker = async (_: unknown, number: number): Promise<void> => {
    const mark = checkpointKey(utf8ToByteString('__etcd_syncer__/plain-'), BigInt(number));
    for (let version = 0; next < keys; version += 1) {
      const from = next;
      next = Math.min(keys, from + plan.batch);
      const ops = new Map<ByteString, KeyOp>();
      for (let i = from; i < next; i += 1)
        ops.set(keyOf(i), { kind: 'put', value: plainValue(i), lease: 0n });
      const request = encodeTxn(
        { checkpointKey: mark, guardVersion: version, checkpoint: Buffer.from('plain'), ops },
        limits,
      );
      const { succeeded } = await client.txn(request);
      if (!succeeded) throw new Error('the guard of a plain transaction failed');
    }
  };
  const startedMs = performance.now();
  await Promise.all(Array.from({ length: plan.workers }, worker));
  const seconds = (performance.now() - startedMs) / 1_000;
  client.close();
  return { ...plan, seconds, rate: Math.round(keys / seconds) };
}

function keyOf(number: number): ByteString {
  return utf8ToByteString(`/registry/pods/${String(number).padStart(9, '0')}`);
}

function plainValue(number: number): Buffer {
  const value = Buffer.alloc(VALUE_BYTES, number & 0xff);
  value.writeUInt32BE(number, 0);
  return value;
}
