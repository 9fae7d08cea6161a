import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { Client, credentials, Metadata } from '@grpc/grpc-js';
import protobuf from 'protobufjs';
import { Http2Calls } from '../kit/http2-calls.ts';

/** A request or response as protobufjs represents it, with 64-bit numbers as strings. */
export type Fields = Readonly<Record<string, unknown>>;

const OPTIONS = { longs: String, enums: String, defaults: true, bytes: Buffer } as const;
const DEADLINE_MS = 30_000;

/** Uses the etcd3 package's .proto files, so the oracle is independent of etcd-syncer's codecs. */
const proto = join(dirname(createRequire(import.meta.url).resolve('etcd3/package.json')), 'proto');
const root = new protobuf.Root();
root.resolvePath = (_, target) => join(proto, target.replace(/^.*\//, ''));
root.loadSync('rpc.proto', { keepCase: true });

interface Codec {
  readonly path: string;
  readonly encode: (request: Fields) => Buffer;
  readonly decode: (bytes: Buffer) => Fields;
}

const codecs = new Map<string, Codec>();

/** @param method such as `KV/Put` */
export function codecOf(method: string): Codec {
  let codec = codecs.get(method);
  if (codec !== undefined) return codec;
  const [service = '', name = ''] = method.split('/');
  const found = root.lookupService(`etcdserverpb.${service}`).methods[name];
  if (found === undefined) throw new Error(`etcd3 has no ${method}`);
  const request = root.lookupType(`etcdserverpb.${found.requestType}`);
  const response = root.lookupType(`etcdserverpb.${found.responseType}`);
  codec = {
    path: `/etcdserverpb.${method}`,
    encode: fields => Buffer.from(request.encode(request.fromObject(fields)).finish()),
    decode: bytes => response.toObject(response.decode(bytes), OPTIONS),
  };
  codecs.set(method, codec);
  return codec;
}

/**
 * A direct client for one member, without retries or load balancing. Each call takes its own token.
 */
export class MemberClient {
  readonly #calls: Http2Calls;
  /** gRPC's own client, which serves the streaming calls. */
  readonly #client: Client;

  constructor(url: string) {
    this.#calls = new Http2Calls(url);
    this.#client = new Client(new URL(url).host, credentials.createInsecure(), {
      'grpc.max_receive_message_length': -1,
      'grpc.max_reconnect_backoff_ms': 500,
    });
  }

  /** Use `refusalOf` to get the server's message from an error. */
  async call(
    method: string,
    request: Fields,
    token?: string,
    timeoutMs = DEADLINE_MS,
  ): Promise<Fields> {
    const { path, encode, decode } = codecOf(method);
    return decode(await this.#calls.call(path, encode(request), token, timeoutMs));
  }

  /**
   * Sends one request on a bidirectional stream and returns the first response. Throws a
   * ServiceError on failure.
   */
  firstOf(method: string, request: Fields, token?: string): Promise<Fields> {
    const { path, encode, decode } = codecOf(method);
    return new Promise((resolve, reject) => {
      const stream = this.#client.makeBidiStreamRequest(path, encode, decode, metadataOf(token), {
        deadline: Date.now() + DEADLINE_MS,
      });
      stream.on('data', (answer: Fields) => {
        resolve(answer);
        stream.cancel();
      });
      stream.on('error', reject);
      stream.on('end', () => reject(new Error(`${method} ended without a response`)));
      stream.write(request);
    });
  }

  /** Downloads the member's database, followed by its hash. Throws a ServiceError on failure. */
  snapshot(token?: string): Promise<Buffer> {
    const { path, encode, decode } = codecOf('Maintenance/Snapshot');
    return new Promise((resolve, reject) => {
      const parts: Buffer[] = [];
      const stream = this.#client.makeServerStreamRequest(
        path,
        encode,
        decode,
        {},
        metadataOf(token),
        { deadline: Date.now() + DEADLINE_MS },
      );
      stream.on('data', ({ blob }: Fields) => parts.push(blob as Buffer));
      stream.on('error', reject);
      stream.on('end', () => resolve(Buffer.concat(parts)));
    });
  }

  close(): void {
    this.#calls.close();
    this.#client.close();
  }
}

function metadataOf(token: string | undefined): Metadata {
  const metadata = new Metadata();
  if (token !== undefined) metadata.set('token', token);
  return metadata;
}

/** The server's error message, without gRPC's prefix. */
export function refusalOf(error: unknown): string {
  if (error instanceof Error && 'details' in error) return String(error.details);
  return String(error);
}
