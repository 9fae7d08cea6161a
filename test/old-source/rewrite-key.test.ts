import { expect, test } from 'vitest';
import type { ByteString } from '../../src/base/model/bytes.ts';
import { etcdserverpb as pb } from '../../src/etcd/wire/generated/rpc.js';
import {
  Budget,
  type RewriteOptions,
  rewriteKey,
} from '../../src/old-source/watchers/rewrite-key.ts';
import { asWriter } from '../kit/unguarded.ts';

async function rewrite(kvs: readonly object[], succeeded = true) {
  const sent: pb.TxnRequest[] = [];
  const txn = async (request: Uint8Array) => {
    sent.push(pb.TxnRequest.decode(request));
    return { succeeded, header: { revision: 30 } };
  };
  const result = await rewriteKey('svc/a' as ByteString, {
    client: { range: async () => ({ kvs }) } as unknown as RewriteOptions['client'],
    writer: asWriter({ txn }),
    upTo: 20,
    budget: new Budget([{ bytes: 0, quotaBytes: undefined }]),
    guard: { key: 'record' as ByteString, revision: 19 },
  });
  return { result, sent };
}

test('a rewrite carries no value, and compares the key and the guard', async () => {
  const { result, sent } = await rewrite([{ mod_revision: 5, value: Buffer.from('1') }]);
  expect(result).toEqual({ kind: 'rewritten', revision: 30, previous: 5 });
  expect(sent[0]?.compare.map(({ key }) => Buffer.from(key ?? []).toString())).toEqual([
    'record',
    'svc/a',
  ]);
  expect(sent[0]?.success.map(({ request_put }) => request_put?.value?.length)).toEqual([0]);
});

test("a client's write in between is not listed as a rewrite", async () => {
  expect((await rewrite([{ mod_revision: 5 }], false)).result).toEqual({ kind: 'overtaken' });
});

test.each([
  ['absent', []],
  ['newer', [{ mod_revision: 21 }]],
])('nothing is written for a key that is %s', async (kind, kvs) => {
  expect(await rewrite(kvs)).toMatchObject({ result: { kind }, sent: [] });
});
