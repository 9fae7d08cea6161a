import type { ByteString } from '../src/base/model/bytes.ts';
import { txnLimits } from '../src/config/txn-limits.ts';
import { Writer } from '../src/etcd/wire/cursor.ts';
import { writeDeleteOp, writeNestedTxnHead, writePutOp } from '../src/etcd/wire/txn-encode.ts';
import type { EtcdCluster } from '../test/kit/cluster.ts';
import { type Backlog, putsOnly } from './backlog.ts';
import { forEachNumber, RawClient } from './raw-client.ts';

const { childOps } = txnLimits(128, 1.5 * 1024 ** 2);
const LOAD_OPS = 1_000;
const LOAD_IN_FLIGHT = 2;
/**
 * Keys per compared page. With more than PAGES pages (a million keys), evenly spaced pages are
 * sampled.
 */
const PAGE_KEYS = 5_000;
const PAGES = 200;

/**
 * Encodes operations [from, to) as one Txn request, nested to fit etcd's default limits. No key may
 * occur twice in the range.
 */
export function encodeBulkTxn({ operation }: Backlog, from: number, to: number): Uint8Array {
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
  endpoint: string,
  keys: number,
  valueBytes: number,
): Promise<void> {
  const client = new RawClient(endpoint);
  const backlog = putsOnly(keys, valueBytes);
  await forEachNumber(0, Math.ceil(keys / LOAD_OPS), LOAD_IN_FLIGHT, async number => {
    const from = number * LOAD_OPS;
    await client.txn(encodeBulkTxn(backlog, from, Math.min(keys, from + LOAD_OPS)));
  });
  client.close();
}

/**
 * Verifies, in bounded memory, that the destination has the keys that loadInBulk wrote to the
 * source.
 */
export async function expectCopied(
  source: EtcdCluster,
  destination: EtcdCluster,
  keys: number,
): Promise<void> {
  const original = new RawClient(source.endpoints[0] ?? '');
  const copy = new RawClient(destination.endpoints[0] ?? '');
  try {
    for (let from = 0; from < keys; from += Math.max(PAGE_KEYS, Math.ceil(keys / PAGES))) {
      const to = from + PAGE_KEYS;
      const [expected, actual] = await Promise.all([
        original.digest(from, to),
        copy.digest(from, to),
      ]);
      if (expected !== actual) throw new Error(`the destination differs in keys ${from} to ${to}`);
    }
    const count = await copy.count();
    if (count !== keys) throw new Error(`the destination has ${count} of ${keys} keys`);
  } finally {
    original.close();
    copy.close();
  }
}
