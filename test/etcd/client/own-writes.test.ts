import { expect, test } from 'vitest';
import type { ByteString } from '../../../src/base/model/bytes.ts';
import { requireOwnKeys, writesIn } from '../../../src/etcd/client/own-writes.ts';
import { Writer } from '../../../src/etcd/wire/cursor.ts';
import {
  FAILURE,
  SUCCESS,
  writeDeleteOp,
  writeModCompare,
  writeNestedTxnHead,
  writePutOp,
} from '../../../src/etcd/wire/txn-encode.ts';

const PREFIX = 'own/' as ByteString;

type Part = (txn: Writer, branch: number) => void;

const put =
  (key: string): Part =>
  (txn, branch) =>
    writePutOp(txn, key as ByteString, Buffer.from('z'), 0n, branch);
const remove =
  (key: string, end = ''): Part =>
  (txn, branch) =>
    writeDeleteOp(txn, key as ByteString, end as ByteString, branch);
const compare: Part = txn => writeModCompare(txn, 'app' as ByteString, 1);

function encoded(branch: number, ...parts: Part[]): Uint8Array {
  const txn = new Writer();
  for (const write of parts) write(txn, branch);
  return txn.finish();
}

function nested(inner: Uint8Array): Uint8Array {
  return encoded(
    SUCCESS,
    txn => writeNestedTxnHead(txn, inner.length),
    txn => txn.raw(inner),
  );
}

test.each([
  ['a put', put('own/a')],
  ['a deletion', remove('own/a')],
  ['the deletion of the whole prefix', remove('own/', 'own0')],
  ["a comparison of a client's key", compare],
])('allows %s', (_, part) => {
  expect(() => requireOwnKeys(writesIn(encoded(SUCCESS, part)), PREFIX)).not.toThrow();
});

test.each([
  ['a put', put('app')],
  ['a deletion', remove('own')],
  ['a range that begins earlier', remove('a', 'own/b')],
  ['a range that ends later', remove('own/', 'own1')],
  ['a range without an end', remove('own/', '\0')],
])("refuses %s of clients' keys, wherever it is in a transaction", (_, part) => {
  const failure = encoded(FAILURE, part);
  for (const txn of [encoded(SUCCESS, put('own/a'), part), failure, nested(failure)])
    expect(() => requireOwnKeys(writesIn(txn), PREFIX)).toThrow('without a permit');
});

test('a client without a prefix only reads', () => {
  const check = (part: Part) => () => requireOwnKeys(writesIn(encoded(SUCCESS, part)), undefined);
  expect(check(put('own/a'))).toThrow('without a permit');
  expect(check(compare)).not.toThrow();
});
