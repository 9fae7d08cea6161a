import type { ByteString } from '../src/base/model/bytes.ts';
import { txnLimits } from '../src/config/txn-limits.ts';
import { Writer } from '../src/etcd/wire/cursor.ts';
import { writeDeleteOp, writeNestedTxnHead, writePutOp } from '../src/etcd/wire/txn-encode.ts';
import type { EtcdCluster } from '../test/kit/cluster.ts';
import { forEachNumber, RawClient } from './raw-client.ts';
import { type Operation, type PlainBacklog, putsOnly } from './workloads.ts';

const { childOps } = txnLimits(128, 1.5 * 1024 ** 2);
export const LOAD_OPS = 1_000;
const LOAD_IN_FLIGHT = 2;

/**
 * Encodes operations [from, to) as one Txn request, nested to fit etcd's default limits. No key may
 * occur twice in the range.
 */
export function encodeBulkTxn(operation: Operation, from: number, to: number): Uint8Array {
  const txn = new Writer(64 * 1024);
  const child = new Writer(64 * 1024);
  for (let start = from; start < to; start += childOps) {
    child.reset();
    for (let number = start; number < Math.min(to, start + childOps); number += 1) {
      const { key, value } = operation(number);
      if (value === undefined) writeDeleteOp(child, key, '' as ByteString);
      else writePutOp(child, key, value, 0n);
    }
    const ops = child.finish();
    writeNestedTxnHead(txn, ops.length);
    txn.raw(ops);
  }
  return txn.finish();
}

/** Loads keys into a cluster with large transactions, which take few log entries. */
export async function loadInBulk(
  cluster: EtcdCluster,
  keys: number,
  valueBytes: number,
): Promise<void> {
  using client = new RawClient(cluster);
  const backlog = putsOnly(keys, valueBytes);
  await sendTxns(client, backlog, number => txnAt(backlog, number));
}

/** Encodes a backlog in advance, and returns a function that sends it as fast as possible. */
export function prepareLoader(backlog: PlainBacklog): (client: RawClient) => Promise<void> {
  const txns = Array.from({ length: txnCount(backlog) }, (_, number) => txnAt(backlog, number));
  return client => sendTxns(client, backlog, number => txns[number]!);
}

function sendTxns(
  client: RawClient,
  backlog: PlainBacklog,
  txn: (number: number) => Uint8Array,
): Promise<void> {
  return forEachNumber(0, txnCount(backlog), LOAD_IN_FLIGHT, async number => {
    await client.call('KV/Txn', txn(number));
  });
}

function txnCount({ entries }: PlainBacklog): number {
  return Math.ceil(entries / LOAD_OPS);
}

function txnAt({ entries, operation }: PlainBacklog, number: number): Uint8Array {
  return encodeBulkTxn(operation, number * LOAD_OPS, Math.min(entries, (number + 1) * LOAD_OPS));
}
