import { once } from 'node:events';
import { Agent, type IncomingMessage, request as plainRequest } from 'node:http';
import { Agent as SecureAgent, request as secureRequest } from 'node:https';
import { type ServiceError, status } from '@grpc/grpc-js';
import * as z from 'zod';
import { errorText, type SyncerError } from '../../base/errors/errors.ts';
import type { Side } from '../../base/model/side.ts';
import { lookupAt } from '../../base/net/lookup.ts';
import type { TlsSource } from '../../base/tls/tls.ts';
import { clientOptions } from '../../base/tls/tls-context.ts';
import { withTimeout } from '../../base/util/pause.ts';
import { decodeJson } from '../../base/util/stored-json.ts';
import { etcdserverpb as pb } from '../wire/generated/rpc.js';
import { AuthToken, type TokenOptions } from './auth-token.ts';
import type { RangeRequest } from './etcd-client.ts';
import { fromGrpcError } from './grpc-errors.ts';
import { toId, toLong } from './int64.ts';

const MAX_RESPONSE_BYTES = 4 * 1024 * 1024;
const NEWLINE = 0x0a;

/** The API leaves out fields that are zero or empty. */
const INT64 = z
  .string()
  .regex(/^-?\d{1,20}$/)
  .prefault('0')
  .transform(text => toLong(BigInt(text)));
const BYTES = z
  .base64()
  .prefault('')
  .transform(text => Buffer.from(text, 'base64'));
const URLS = z.array(z.string()).default([]);
const header = z.object({ cluster_id: INT64, member_id: INT64, revision: INT64, raft_term: INT64 });
const RANGE = z.object({
  header,
  kvs: z.array(z.object({ key: BYTES, value: BYTES, mod_revision: INT64 })).default([]),
  more: z.boolean().default(false),
});
const MEMBER = z.object({
  ID: INT64,
  name: z.string().default(''),
  peerURLs: URLS,
  clientURLs: URLS,
  isLearner: z.boolean().default(false),
});
const MEMBERS = z.object({ header, members: z.array(MEMBER).default([]) });
const STATUS = z.object({ header, leader: INT64 });
const TOKEN = z.object({ token: z.string() });
const WATCH = z.object({ result: z.object({ header }) });
const MESSAGE = z.object({ code: z.int().default(status.UNKNOWN), message: z.string() });
/** A stream wraps its error. */
const FAILURE = z.union([MESSAGE, z.object({ error: MESSAGE }).transform(({ error }) => error)]);

export interface JsonClientOptions extends TokenOptions {
  readonly url: string;
  /** The address to connect to, in place of the URL's host. */
  readonly address: string;
  readonly tls: TlsSource;
  readonly side: Side;
  readonly deadlineMs: number;
}

/**
 * The few reads that tell a cluster's role, over etcd's JSON API. A port from --listen-client-http-urls
 * serves nothing else. Errors are those of EtcdClient.
 */
export class JsonClient implements Disposable {
  readonly #options: JsonClientOptions;
  readonly #agent: Agent;
  readonly #token: AuthToken;
  readonly #closed = new AbortController();

  constructor(options: JsonClientOptions) {
    this.#options = options;
    this.#agent = new (this.#isSecure ? SecureAgent : Agent)({ keepAlive: true });
    this.#token = new AuthToken(options, async (name, password) => {
      return (await this.#post('auth/authenticate', { name, password }, TOKEN, {})).token;
    });
  }

  /** Needs no login, because every release refuses a watch of an empty range with a header. */
  async identify({ requiresLeader }: { readonly requiresLeader: boolean }): Promise<{
    readonly clusterId: bigint;
    readonly memberId: bigint;
  }> {
    const request = { create_request: { key: 'Ag==', range_end: 'AQ==' } };
    const { header } = (await this.#post('watch', request, WATCH, { requiresLeader })).result;
    return { clusterId: toId(header.cluster_id), memberId: toId(header.member_id) };
  }

  async range({ key, range_end, ...rest }: RangeRequest): Promise<pb.RangeResponse> {
    const bounds = { key: base64(key), range_end: base64(range_end) };
    return new pb.RangeResponse(await this.#call('kv/range', { ...rest, ...bounds }, RANGE));
  }

  async memberList(): Promise<pb.MemberListResponse> {
    const request = { linearizable: true };
    return new pb.MemberListResponse(await this.#call('cluster/member/list', request, MEMBERS));
  }

  async status(): Promise<pb.StatusResponse> {
    return new pb.StatusResponse(await this.#call('maintenance/status', {}, STATUS));
  }

  [Symbol.dispose](): void {
    this.#closed.abort();
    this.#agent.destroy();
  }

  get #isSecure(): boolean {
    return this.#options.url.startsWith('https:');
  }

  #call<T>(method: string, body: object, schema: z.ZodType<T>): Promise<T> {
    return this.#token.use(token => this.#post(method, body, schema, { token }));
  }

  async #post<T>(
    method: string,
    body: object,
    schema: z.ZodType<T>,
    { token = '', requiresLeader = true },
  ): Promise<T> {
    const { url, address, tls, deadlineMs } = this.#options;
    const signal = withTimeout(this.#closed.signal, deadlineMs);
    const headers = {
      ...(token !== '' && { Authorization: token }),
      ...(requiresLeader && { 'Grpc-Metadata-Hasleader': 'true' }),
    };
    const options = {
      method: 'POST',
      headers,
      agent: this.#agent,
      lookup: lookupAt(address),
      signal,
    };
    const target = new URL(`/v3/${method}`, url);
    const request = this.#isSecure
      ? secureRequest(target, { ...options, ...clientOptions(tls.material) })
      : plainRequest(target, options);
    let bytes: Buffer;
    try {
      // A failure after the response has begun is reported by reading it.
      request.on('error', () => undefined).end(JSON.stringify(body));
      const [response] = await once(request, 'response');
      bytes = await readMessage(response, method === 'watch');
    } catch (error) {
      if (signal.aborted) throw this.#error(method, status.DEADLINE_EXCEEDED, 'no response');
      const failure = this.#error(method, status.UNAVAILABLE, errorText(error));
      throw (await tls.explain(url, error)) ?? failure;
    }
    const result = decodeJson(schema, bytes);
    if (result !== undefined) return result;
    const text = bytes.toString('utf8', 0, 200).trim();
    const { code, message } = decodeJson(FAILURE, bytes) ?? { code: status.UNKNOWN, message: text };
    throw this.#error(method, code, message);
  }

  #error(method: string, code: number, details: string): SyncerError {
    const { url, side } = this.#options;
    const error = Object.assign(new Error(details), { code, details }) as ServiceError;
    return fromGrpcError(error, `/v3/${method}`, url, side);
  }
}

/** A stream has one message on each line. */
async function readMessage(response: IncomingMessage, isStream: boolean): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let length = 0;
  for await (const chunk of response as AsyncIterable<Buffer>) {
    length += chunk.length;
    if (length > MAX_RESPONSE_BYTES) throw new Error('the response is too large');
    const end = isStream ? chunk.indexOf(NEWLINE) : -1;
    chunks.push(end < 0 ? chunk : chunk.subarray(0, end));
    if (end >= 0) break;
  }
  return Buffer.concat(chunks);
}

function base64(bytes: Uint8Array | null | undefined): string {
  return Buffer.from(bytes ?? []).toString('base64');
}
