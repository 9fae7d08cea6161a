import { type ByteString, prefixEnd } from '../src/base/model/bytes.ts';
import { Writer } from '../src/etcd/wire/cursor.ts';
import { etcdserverpb as pb } from '../src/etcd/wire/generated/rpc.js';
import { Http2Calls } from '../test/kit/http2-calls.ts';
import type { PipelinedCalls } from './pipelined-calls.ts';

const VALUE_BYTES = 128;
const PADDING = 'v'.repeat(256);
/** A member that is still starting accepts a call without answering it. */
const READ_TIMEOUT_MS = 30_000;

/** The prefix of all numbered keys. */
export const PREFIX = 'bench/' as ByteString;

export function benchKey(number: number): ByteString {
  return `${PREFIX}${String(number).padStart(8, '0')}` as ByteString;
}

/** A value of up to 256 bytes that starts with its number and a colon. */
export function benchValue(number: number, bytes = VALUE_BYTES): Uint8Array {
  return Buffer.from(`${number}:${PADDING}`.slice(0, bytes), 'latin1');
}

/** The range of all keys with this prefix. */
export function rangeOf(prefix: ByteString): { key: Buffer; range_end: Buffer } {
  const end = prefixEnd(prefix) ?? '\0';
  return { key: Buffer.from(prefix, 'latin1'), range_end: Buffer.from(end, 'latin1') };
}

export function revisionOf({ header }: pb.TxnResponse.$Properties): number {
  return Number(String(header?.revision));
}

/** A client for one member that sends encoded requests, to keep the cost of generating load low. */
export class RawClient implements Disposable {
  readonly #calls: Pick<Http2Calls, 'call' | 'close'>;

  /** Given a cluster, connects to its first member. */
  constructor(
    target: string | { readonly endpoints: readonly string[] },
    Calls: typeof Http2Calls | typeof PipelinedCalls = Http2Calls,
  ) {
    this.#calls = new Calls(typeof target === 'string' ? target : (target.endpoints[0] ?? ''));
  }

  [Symbol.dispose](): void {
    this.#calls.close();
  }

  /** @param method for example `KV/Put` */
  call(method: string, request: Uint8Array, timeoutMs?: number): Promise<Buffer> {
    return this.#calls.call(`/etcdserverpb.${method}`, request, undefined, timeoutMs);
  }

  /** Returns the revision of the put. */
  async put(key: ByteString, value: Uint8Array): Promise<number> {
    const request = new Writer(256).byteStringField(1, key).bytesField(2, value).finish();
    return revisionOf(pb.PutResponse.decode(await this.call('KV/Put', request)));
  }

  async delete(key: ByteString): Promise<void> {
    await this.call('KV/DeleteRange', new Writer().byteStringField(1, key).finish());
  }

  async txn(request: Uint8Array): Promise<pb.TxnResponse> {
    return pb.TxnResponse.decode(await this.call('KV/Txn', request));
  }

  async compact(revision: number): Promise<void> {
    await this.call('KV/Compact', new Writer().uintField(1, revision).finish());
  }

  async range(request: pb.RangeRequest.$Properties): Promise<pb.RangeResponse> {
    const bytes = pb.RangeRequest.encode(request).finish();
    return pb.RangeResponse.decode(await this.call('KV/Range', bytes, READ_TIMEOUT_MS));
  }

  /** Whether this member has the key (a serializable read). */
  async has(key: ByteString): Promise<boolean> {
    const request = { key: Buffer.from(key, 'latin1'), serializable: true, keys_only: true };
    return (await this.range(request)).kvs.length > 0;
  }

  /** This member's own revision (a serializable read). */
  async revision(): Promise<number> {
    return revisionOf(await this.range({ key: Buffer.of(0), serializable: true }));
  }

  /** The number of keys with this prefix on this member. */
  async count(prefix = PREFIX): Promise<number> {
    const response = await this.range({ ...rangeOf(prefix), count_only: true, serializable: true });
    return Number(String(response.count));
  }
}

/**
 * Runs `work` for each number in [from, to), `inFlight` at a time. Stops early when `isDone`
 * returns true.
 */
export async function forEachNumber(
  from: number,
  to: number,
  inFlight: number,
  work: (number: number) => Promise<unknown>,
  isDone: () => boolean = () => false,
): Promise<void> {
  let next = from;
  const worker = async (): Promise<void> => {
    while (next < to && !isDone()) {
      const number = next;
      next += 1;
      await work(number);
    }
  };
  await Promise.all(Array.from({ length: inFlight }, worker));
}
