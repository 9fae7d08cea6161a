import type { ByteString } from '../src/base/model/bytes.ts';
import { Writer } from '../src/etcd/wire/cursor.ts';
import { Http2Calls } from '../test/kit/http2-calls.ts';

/** A low-overhead client for high put rates. */
export class Http2Puts extends Http2Calls {
  async put(key: ByteString, value: Uint8Array): Promise<void> {
    const request = new Writer(256).byteStringField(1, key).bytesField(2, value).finish();
    await this.call('/etcdserverpb.KV/Put', request);
  }
}
