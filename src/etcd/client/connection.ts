import { type Client, Metadata, type ServiceError, status } from '@grpc/grpc-js';
import type Long from 'long';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { TlsSource } from '../../base/tls/tls.ts';
import { etcdserverpb as pb } from '../wire/generated/rpc.js';
import { clusterIdOf, clusterMismatch, notEtcd } from './cluster-identity.ts';
import { Endpoints, MAX_RECEIVE_BYTES, urlOf } from './endpoints.ts';
import {
  type ClientSide,
  fromGrpcError,
  isConnectionTrouble,
  isEtcdError,
  isLate,
  sideCode,
} from './grpc-errors.ts';
import { Http2Calls } from './http2-calls.ts';
import type { GrpcCall, GrpcListener } from './http2-connection.ts';
import { toId } from './int64.ts';
import { type Answered, asBuffer, CallsAhead } from './opened-call.ts';
import { isRead, type WriteGate } from './write-gate.ts';

const DEADLINE_MS = 5_000;
const TXN = 'KV/Txn';
const RANGE = 'KV/Range';

export interface EtcdClientOptions {
  readonly endpoints: readonly string[];
  /** Closed with the client. */
  readonly tls: TlsSource | undefined;
  /** `tls` belongs to another client, which closes it. */
  readonly sharesTls?: boolean;
  readonly user: string | undefined;
  readonly password: string | undefined;
  /** Destination unless given. */
  readonly side?: ClientSide;
  /** Deadline of a call; DEADLINE_MS unless given. */
  readonly deadlineMs?: number;
  /**
   * Opens the stream of the next transaction when one is answered. For a client that writes all the time: it keeps a
   * connection in use.
   */
  readonly opensAhead?: boolean;
  /** Sends unary calls through Http2Calls instead of grpc-js. */
  readonly usesHttp2?: boolean;
  /** The source's cluster ID. A response from any other cluster fails with SOURCE_CLUSTER_MISMATCH. */
  readonly clusterId?: bigint | undefined;
  /** Asked right before a request that changes something goes out; all may go when there is none. */
  readonly gate?: WriteGate | undefined;
}

/** A generated message class, as far as it is used here. */
interface Codec<T> {
  encode(message: T): { finish(): Uint8Array };
}
export interface Decoder<T> {
  decode(bytes: Uint8Array): T;
}

export interface StreamListener {
  readonly onMessage: (message: Uint8Array) => void;
  /** Called once; undefined = the server ended the stream without an error. */
  readonly onEnd: (error: SyncerError | undefined) => void;
}

/**
 * How calls get to etcd: over one of several endpoints, the next one when it fails, with a token that is renewed, and no longer
 * than they may take. It does not repeat requests; what is safe to repeat is known to its callers only.
 */
export class EtcdConnection {
  readonly #options: EtcdClientOptions;
  readonly #endpoints: Endpoints;
  /** '' while auth is off at the server. */
  #token: string | undefined;
  #authenticating: Promise<string> | undefined;
  readonly #txns = new CallsAhead<pb.TxnResponse>(
    { path: pathOf(TXN), decode: bytes => pb.TxnResponse.decode(bytes) },
    metadataOf,
  );
  readonly #http2: Http2Calls;
  #isClosed = false;
  #answeredBy: Long | undefined;

  constructor(options: EtcdClientOptions) {
    this.#options = options;
    this.#endpoints = new Endpoints(options.endpoints, options.tls);
    this.#http2 = new Http2Calls(options.tls);
    options.tls?.onChange(() => this.#disconnect());
  }

  get user(): string | undefined {
    return this.#options.user;
  }

  /** The user that we log in as, when its password is known, too. */
  get loginUser(): string | undefined {
    const { user, password } = this.#options;
    return password === undefined || password === '' ? undefined : user;
  }

  /** The password that we log in with. */
  get password(): string | undefined {
    return this.#options.password;
  }

  get endpoints(): readonly string[] {
    return this.#options.endpoints;
  }

  /** The endpoint in use. */
  get endpoint(): string {
    return this.#endpoints.current;
  }

  /** ID of the cluster that answered the last transaction; undefined = there was none. */
  get clusterId(): bigint | undefined {
    return this.#answeredBy === undefined ? undefined : toId(this.#answeredBy);
  }

  /** Ends the connections, and the watch over the certificate files. */
  close(): void {
    this.#isClosed = true;
    this.#disconnect();
    if (this.#options.sharesTls !== true) this.#options.tls?.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  /**
   * KV/Txn with request bytes written by hand, on the stream that was opened for it; the next one is opened when there is
   * an answer.
   *
   * @param patience how many times the usual deadline it has
   * @param signal cancels the call
   */
  txn(request: Uint8Array, patience = 1, signal?: AbortSignal): Promise<pb.TxnResponse> {
    if (this.#options.usesHttp2 === true) return this.call(TXN, request, pb.TxnResponse);
    return this.#authenticated(token =>
      this.#answer(TXN, answered => {
        const deadlineMs = patience * this.#pass(TXN);
        this.#txns.take(this.#endpoints.client, token).send(
          request,
          deadlineMs,
          (error, response) => {
            this.#answeredBy = response?.header?.cluster_id ?? this.#answeredBy;
            answered(error, response);
            // Not before others have had their turn, those that wait for the answer above all.
            if (error === null) setImmediate(() => this.#openAhead(token));
          },
          signal,
        );
      }),
    );
  }

  /**
   * Drops the token and returns true when a stream was ended because the server no longer knows the token or finds it
   * too old: the next call or stream gets a new one.
   */
  dropTokenAfter(error: ServiceError): boolean {
    const refusal = fromGrpcError(error, 'Lease/LeaseKeepAlive', this.endpoint, this.side);
    if (!this.#needsNewToken(refusal, this.#token ?? '')) return false;
    this.#token = undefined;
    return true;
  }

  /** Has the next call or stream log in anew. */
  dropToken(): void {
    this.#token = undefined;
  }

  /** Returns true when the server checks credentials. Needs a user; errors: DEST_UNAUTHORISED when it refuses ours. */
  async authIsOn(): Promise<boolean> {
    this.#token = undefined;
    return (await this.#currentToken()) !== '';
  }

  /** Options for another client of the same servers: it begins with our current endpoint, and shares our certificates. */
  protected optionsWith(change: Partial<EtcdClientOptions>): EtcdClientOptions {
    const all = this.#options.endpoints;
    const at = all.indexOf(this.endpoint);
    const endpoints = [...all.slice(at), ...all.slice(0, at)];
    return { ...this.#options, endpoints, sharesTls: true, ...change };
  }

  /** For a stream: the gRPC client of the endpoint in use, and what it is to send along. */
  protected async forStream(): Promise<{ readonly client: Client; readonly metadata: Metadata }> {
    const metadata = metadataOf(await this.#currentToken());
    return { client: this.#endpoints.client, metadata };
  }

  /** Opens a stream through Http2Calls. A message from another cluster never reaches the listener. */
  protected async openStream(
    method: string,
    maxBytes: number,
    listener: StreamListener,
  ): Promise<GrpcCall> {
    const headers = headersOf(await this.#currentToken());
    this.#pass(method);
    const { endpoint } = this;
    let refusal: SyncerError | undefined;
    const checked: GrpcListener = {
      onMessage: message => {
        refusal ??= this.#checkCluster(message, method, endpoint);
        if (refusal === undefined) listener.onMessage(message);
        else call.cancel(status.CANCELLED, refusal.message);
      },
      onEnd: error => {
        if (error !== null && !this.dropTokenAfter(error) && isConnectionTrouble(error)) {
          this.failOver(endpoint);
        }
        const failure = error && fromGrpcError(error, method, endpoint, this.side);
        listener.onEnd(refusal ?? failure ?? undefined);
      },
    };
    const call = this.#http2.open(endpoint, { path: pathOf(method), headers, maxBytes }, checked);
    return call;
  }

  /**
   * Asks the endpoint in use.
   *
   * @param maxBytes the limit for a response that may be large. Such a call always goes through Http2Calls
   */
  protected call<T>(
    method: string,
    request: Uint8Array,
    decoder: Decoder<T>,
    maxBytes?: number,
  ): Promise<T> {
    return this.#authenticated(token => this.#once(method, request, decoder, token, maxBytes));
  }

  /**
   * Calls once; a token that has become invalid is renewed and the call made again, since it was refused before it
   * did anything.
   */
  async #authenticated<T>(call: (token: string) => Promise<T>): Promise<T> {
    const token = await this.#currentToken();
    try {
      return await call(token);
    } catch (error) {
      // A token holds the index at which it was issued, and a server waits for that index: for ever, if it was restored
      // from a backup and its log began anew. So a timeout asks for a new token; the old one serves until then.
      if (isLate(error) && this.#token === token) this.#newToken().catch(() => undefined);
      if (!this.#needsNewToken(error, token)) throw error;
      // Another call may have renewed it meanwhile.
      if (this.#token === token) this.#token = undefined;
      return await call(await this.#currentToken());
    }
  }

  /** @param token the token that the failed call was sent with */
  #needsNewToken(error: unknown, token: string): boolean {
    if (this.#options.user === undefined) return false;
    return (
      isEtcdError(error, 'invalid auth token') ||
      isEtcdError(error, 'revision of auth store is old') ||
      isEtcdError(error, 'revision in header is old') ||
      // Auth was switched on since we were told that it is off. Without a token the server takes the name in our
      // certificate for the user, if we have one.
      isEtcdError(error, 'user name is empty') ||
      (token === '' && isEtcdError(error, 'permission denied'))
    );
  }

  async #once<T>(
    method: string,
    message: Uint8Array,
    decoder: Decoder<T>,
    token: string,
    maxBytes?: number,
  ): Promise<T> {
    const { endpoint } = this;
    const path = pathOf(method);
    const response = await this.#answer<Buffer>(method, answered => {
      const timeoutMs = this.#pass(method);
      if (this.#options.usesHttp2 === true || maxBytes !== undefined) {
        const limits = {
          maxBytes: maxBytes ?? MAX_RECEIVE_BYTES,
          timeoutMs,
          isRead: isRead(method),
        };
        const request = { path, headers: headersOf(token), message, ...limits };
        this.#http2.send(endpoint, request, answered);
        return;
      }
      this.#endpoints.client.makeUnaryRequest(
        path,
        asBuffer,
        (bytes: Buffer) => bytes,
        message,
        metadataOf(token),
        { deadline: Date.now() + timeoutMs },
        answered,
      );
    });
    try {
      const refusal = this.#checkCluster(response, method, endpoint);
      if (refusal !== undefined) throw refusal;
      return decoder.decode(response);
    } catch (error) {
      if (error instanceof SyncerError) throw error;
      const text = `${endpoint} ${method}: malformed response: ${errorText(error)}`;
      throw new SyncerError(sideCode('DEST_UNREACHABLE', this.side), text, {}, { cause: error });
    }
  }

  /** Returns the error for a response that does not come from the source. */
  #checkCluster(response: Uint8Array, method: string, endpoint: string): SyncerError | undefined {
    if (this.side !== 'source') return undefined;
    const found = clusterIdOf(response);
    // `etcd grpc-proxy` leaves the ID out of the responses that it builds itself, but never out of a Range response.
    if (found === 0n) return method === RANGE ? notEtcd(endpoint) : undefined;
    const { clusterId = found } = this.#options;
    return found === clusterId ? undefined : clusterMismatch(endpoint, found, clusterId);
  }

  #openAhead(token: string): void {
    if (this.#options.opensAhead === true && !this.#isClosed)
      this.#txns.open(this.#endpoints.client, token);
  }

  /** Runs a call and returns its answer, or rejects with a SyncerError; fails over on connection trouble. */
  #answer<T>(method: string, send: (answered: Answered<T>) => void): Promise<T> {
    const endpoint = this.endpoint;
    return new Promise((resolve, reject) => {
      send((error, response) => {
        if (error === null && response !== undefined) {
          resolve(response);
          return;
        }
        if (error === null) {
          const code = sideCode('DEST_REFUSED', this.side);
          reject(new SyncerError(code, `${endpoint} ${method}: empty answer`));
          return;
        }
        if (isConnectionTrouble(error)) this.failOver(endpoint);
        this.#explained(error, method, endpoint).then(reject, reject);
      });
    });
  }

  /** Checks that a request may go out, and returns its deadline in milliseconds. Errors: those of the gate. */
  #pass(method: string): number {
    if (this.#isClosed) {
      throw new SyncerError(sideCode('DEST_UNREACHABLE', this.side), 'the client is closed');
    }
    const { gate, deadlineMs = DEADLINE_MS } = this.#options;
    if (gate === undefined || isRead(method)) return deadlineMs;
    gate.check();
    // A transaction carries its guard; anything else must not arrive when somebody else writes.
    return method === TXN ? deadlineMs : Math.min(deadlineMs, gate.remainingMs);
  }

  protected get side(): ClientSide {
    return this.#options.side ?? 'destination';
  }

  /** Converts a failure to a SyncerError; when TLS kept the connection from coming about, to one that explains that. */
  async #explained(error: ServiceError, method: string, endpoint: string): Promise<SyncerError> {
    const failure = fromGrpcError(error, method, endpoint, this.side);
    const { tls } = this.#options;
    // An error from etcd itself proves that there was a connection.
    const hasAnswered = error.details.startsWith('etcdserver');
    if (tls === undefined || error.code !== status.UNAVAILABLE || hasAnswered) return failure;
    return (await tls.explain(urlOf(endpoint), new Error(failure.message))) ?? failure;
  }

  #currentToken(): Promise<string> {
    return this.#token === undefined ? this.#newToken() : Promise.resolve(this.#token);
  }

  /** One authentication for all who need a token: it costs the server a bcrypt. */
  #newToken(): Promise<string> {
    const { user, password } = this.#options;
    if (user === undefined) return Promise.resolve('');
    this.#authenticating ??= this.#authenticate(user, password ?? '')
      .then(token => {
        this.#token = token;
        return token;
      })
      .finally(() => {
        this.#authenticating = undefined;
      });
    return this.#authenticating;
  }

  /** A token; '' while auth is off at the server. */
  async #authenticate(name: string, password: string): Promise<string> {
    const request = encode(pb.AuthenticateRequest, { name, password });
    try {
      const { token } = await this.#once('Auth/Authenticate', request, pb.AuthenticateResponse, '');
      return token ?? '';
    } catch (error) {
      if (isEtcdError(error, 'authentication is not enabled')) return '';
      throw error;
    }
  }

  /** Turns from an endpoint that failed to the next one, unless another call has done so already. */
  failOver(failed: string): void {
    this.#endpoints.failOver(failed);
  }

  #disconnect(): void {
    this.#txns.drop();
    this.#http2.close();
    this.#endpoints.disconnect();
  }
}

/** With `hasleader` a member that lost its leader refuses at once, and ends its streams (v3rpc interceptor). */
function headersOf(token: string): Readonly<Record<string, string>> {
  return token === '' ? { hasleader: 'true' } : { hasleader: 'true', token };
}

function metadataOf(token: string): Metadata {
  const metadata = new Metadata();
  metadata.set('hasleader', 'true');
  if (token !== '') metadata.set('token', token);
  return metadata;
}

function pathOf(method: string): string {
  return `/etcdserverpb.${method}`;
}

export function encode<T>(codec: Codec<T>, message: T): Uint8Array {
  return codec.encode(message).finish();
}
