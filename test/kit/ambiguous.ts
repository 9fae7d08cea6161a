import type { ByteString } from '../../src/base/model/bytes.ts';
import { Writer } from '../../src/etcd/wire/cursor.ts';
import type { Entry } from '../../src/etcd/wire/types.ts';

/**
 * A transaction with a put and a range at a future revision. Up to 3.6, the member that proposed it
 * rejects it, while the other members apply the put.
 */
export function ambiguousPut(key: ByteString, index: number): Entry {
  const put = new Writer().byteStringField(1, key).bytesField(2, Buffer.from('v')).finish();
  const range = new Writer().byteStringField(1, key).int64Field(4, 1_000n).finish();
  const txn = new Writer()
    .bytesField(2, new Writer().bytesField(2, put).finish())
    .bytesField(2, new Writer().bytesField(1, range).finish())
    .finish();
  const header = new Writer().int64Field(1, 9n).finish();
  const data = new Writer().bytesField(6, txn).bytesField(100, header).finish();
  return { type: 0, term: 1, index, data };
}
