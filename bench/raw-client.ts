import { createHash } from 'node:crypto';
import { Client, credentials } from '@grpc/grpc-js';
import type { ByteString } from '../src/base/model/bytes.ts';
import { Writer } from '../src/etcd/wire/cursor.ts';
import { etcdserverpb as pb } from '../src/etcd/wire/generated/rpc.js';

const VALUE_BYTES = 128;
const PADDING = 'v'.repeat(256);

/** The prefix of all benchmark keys. */
export const PREFIX = 'bench/';

export function benchKey(number: number): ByteString {
  return `${PREFIX}${String(number).padStart(8, '0')}` as ByteString;
}

/** A value of up to 256 bytes that is different for each key. */
export function benchValue(number: number, bytes = VALUE_BYTES): Uint8Array {
  return Buffer.from(`${number}:${PADDING}`.slice(0, bytes), 'latin1');
}

/** A gRPC client that sends and receives raw bytes, to keep the cost of generating load low. */
export class RawClient {
  readonly #client: Client;

  constructor(endpoint: string) {
    this.#client = new Client(endpoint.replace(/^https?:\/\//, ''), credentials.createInsecure(), {
      'grpc.use_local_subchannel_pool': 1,
      'grpc.max_receive_message_length': -1,
    });
  }

  close(): void {
    this.#client.close();
  }

  async put(key: ByteString, value: Uint8Array): Promise<void> {
    const request = new Writer(256).byteStringField(1, key).bytesField(2, value).finish();
    await this.#call('KV/Put', request);
  }

  /** Calls any method with an encoded request, and discards the response. */
  async call(method: string, request: Uint8Array): Promise<void> {
    await this.#call(method, request);
  }

  async txn(request: Uint8Array): Promise<void> {
    await this.#call('KV/Txn', request);
  }

  /** Whether this member has the key (a serializable read). */
  async has(key: ByteString): Promise<boolean> {
    const request = { key: Buffer.from(key, 'latin1'), serializable: true, keys_only: true };
    return (await this.#range(request)).kvs.length > 0;
  }

  /** This member's own revision (a serializable read). */
  async revision(): Promise<number> {
    const { header } = await this.#range({ key: Buffer.of(0), serializable: true });
    return Number(String(header?.revision));
  }

  /** The number of benchmark keys on this member. */
  async count(): Promise<number> {
    const key = Buffer.from(PREFIX);
    const range_end = Buffer.from(PREFIX);
    range_end[range_end.length - 1] = (range_end.at(-1) ?? 0) + 1;
    const response = await this.#range({ key, range_end, count_only: true, serializable: true });
    return Number(String(response.count));
  }

  /** SHA-256 of the keys and values numbered [from, to). */
  async digest(from: number, to: number): Promise<string> {
    const range = { key: Buffer.from(benchKey(from)), range_end: Buffer.from(benchKey(to)) };
    const hash = createHash('sha256');
    for (const { key, value } of (await this.#range(range)).kvs)
      hash.update(key ?? '').update(value ?? '');
    return hash.digest('hex');
  }

  async #range(request: pb.RangeRequest.$Properties): Promise<pb.RangeResponse> {
    return pb.RangeResponse.decode(
      await this.#call('KV/Range', pb.RangeRequest.encode(request).finish()),
    );
  }

  #call(method: string, request: Uint8Array): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      this.#client.makeUnaryRequest(
        `/etcdserverpb.${method}`,
        (bytes: Buffer) => bytes,
        (bytes: Buffer) => bytes,
        Buffer.from(request.buffer, request.byteOffset, request.length),
        { deadline: Date.now() + 30_000 },
        (error, response) => (error === null ? resolve(response as Buffer) : reject(error)),
      );
    });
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
  work: (number: number) => Promise<void>,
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
