import { expect, test } from 'vitest';
import { SyncerError } from '../../src/base/errors/errors.ts';
import type { ByteString } from '../../src/base/model/bytes.ts';
import { Budget, rewriteKeys } from '../../src/old-source/watchers/rewrite-key.ts';
import { asWriter } from '../kit/unguarded.ts';
import { PromotedKeys } from './promoted-keys.ts';

async function rewrite(cluster: PromotedKeys, keys = [...cluster.rows.keys()]) {
  cluster.rows.set('record', { mod_revision: 19 });
  const results = await rewriteKeys(keys as ByteString[], {
    client: cluster,
    writer: asWriter({ txn: cluster.txn }),
    upTo: 20,
    budget: new Budget([{ bytes: 0, quotaBytes: undefined }]),
    guard: { key: 'record' as ByteString, revision: 19 },
    signal: new AbortController().signal,
  });
  return [...results.values()];
}

/** Each key has 8 bytes. */
function withKeys(count: number, valueBytes: number): PromotedKeys {
  const row = { mod_revision: 5, value: Buffer.alloc(valueBytes) };
  const names = Array.from({ length: count }, (_, i) => `svc/${1_000 + i}`);
  return new PromotedKeys(Object.fromEntries(names.map(name => [name, row])));
}

test('a rewrite carries no value, and compares the keys and the guard', async () => {
  const cluster = withKeys(2, 1);
  const rewritten = { kind: 'rewritten', revision: 30, previous: 5 };
  expect(await rewrite(cluster)).toEqual([rewritten, rewritten]);
  const [txn] = cluster.txns;
  const compared = txn?.compare.map(({ key }) => Buffer.from(key ?? []).toString());
  expect(compared).toEqual(['record', 'svc/1000', 'svc/1001']);
  expect(txn?.success.map(({ request_put }) => request_put?.value?.length)).toEqual([0, 0]);
});

test.each(['svc/1001', 'record'])('a write to %s in between stops the rewrites', async key => {
  const cluster = withKeys(2, 1);
  cluster.onTxn = () => cluster.write(key);
  expect(await rewrite(cluster)).toEqual([{ kind: 'overtaken' }, { kind: 'overtaken' }]);
});

test.each([
  ['absent', {}],
  ['newer', { 'svc/a': { mod_revision: 21 } }],
])('nothing is written for a key that is %s', async (kind, rows) => {
  const cluster = new PromotedKeys(rows);
  expect(await rewrite(cluster, ['svc/a'])).toMatchObject([{ kind }]);
  expect(cluster.txns).toEqual([]);
});

test.each([
  [72, 16],
  [1_000, 1],
  [3_000, 1],
])('values of %d bytes are read in batches, and %d share a revision', async (bytes, shared) => {
  const cluster = withKeys(256, bytes);
  await rewrite(cluster);
  expect(cluster.reads).toBe(2);
  expect(cluster.txns.map(({ success }) => success.length)).toEqual(
    Array(256 / shared).fill(shared),
  );
});

test('a low --max-txn-ops splits the transactions', async () => {
  const cluster = withKeys(16, 1);
  cluster.onTxn = ({ compare }) => {
    if (compare.length <= 5) return;
    const etcd = 'etcdserver: too many operations in txn request';
    throw new SyncerError('DEST_LIMITS', etcd, { etcd });
  };
  expect(await rewrite(cluster)).toMatchObject(Array(16).fill({ kind: 'rewritten' }));
});
