import { type Client, Metadata, type ServiceError, status } from '@grpc/grpc-js';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { type ByteString, EMPTY_BYTES } from '../../base/model/bytes.ts';
import type { Side } from '../../base/model/side.ts';
import type { TlsSource } from '../../base/tls/tls.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { etcdserverpb as pb } from '../wire/generated/rpc.js';
import { AuthToken, type TokenOptions } from './auth-token.ts';
import { clusterIdOf, clusterReplaced, notEtcd } from './cluster-identity.ts';
import type { ResponseCompression } from './compression.ts';
import { EndpointPaths } from './endpoint-paths.ts';
import { EndpointSelection, type EndpointSelector } from './endpoint-selection.ts';
import { urlOf } from './endpoint-url.ts';
import { Endpoints, MAX_RECEIVE_BYTES } from './endpoints.ts';
import { fromGrpcError, isEndpointFailure, mayWorkElsewhere, sideCode } from './grpc-errors.ts';
import { Http2Calls, type UnaryCallback } from './http2-calls.ts';
import type { GrpcCall, GrpcListener, GrpcRequest } from './http2-connection.ts';
import { toId } from './int64.ts';
import { MemberMetrics } from './member-metrics.ts';
import { isRead, type WriteGate } from './write-gate.ts';

const DEADLINE_MS = 5_000;
/** With less time left, a repeated read would only make a healthy endpoint look slow. */
const MIN_REPEAT_MS = 100;
const TXN = 'KV/Txn';
const RANGE = 'KV/Range';

export interface EtcdClientOptions extends TokenOptions {
  /** In order of preference. */
  readonly endpoints: readonly string[];
  /** The endpoint to start at. Defaults to the first. */
  readonly initialEndpoint?: string | undefined;
  /** Without it, the client trusts every endpoint. */
  readonly selector?: EndpointSelector | undefined;
  /** The cluster that replication has last used at these endpoints. Only messages depend on it. */
  readonly formerClusterId?: bigint | undefined;
  /** Closed with the client. */
  readonly tls: TlsSource | undefined;
  /** True if `tls` belongs to another client, which closes it. */
  readonly sharesTls?: boolean;
  /** The prefix of etcd-syncer's own keys, which the client may write. Without it, it only reads. */
  readonly ownPrefix?: ByteString | undefined;
  /** Defaults to the destination. */
  readonly side?: Side;
  /**
   * How long a call waits for a cluster that does not respond, at all endpoints together. By default,
   * a read that times out after DEADLINE_MS has as long again for the other endpoints.
   */
  readonly deadlineMs?: number;
  /**
   * Sends all unary calls through Http2Calls, a minimal gRPC client on node:http2 that needs less
   * CPU than grpc-js. Otherwise only transactions and large calls go that way.
   */
  readonly usesHttp2?: boolean;
  /** With `usesHttp2`, for a client that polls: not every "no leader" costs a new connection. */
  readonly waitsForLeader?: boolean;
  /** With `usesHttp2` and one endpoint: the address to connect to, in place of its host. */
  readonly address?: string | undefined;
  /** With `usesHttp2`, decides whether ranges and watches are requested in gzip. */
  readonly compression?: ResponseCompression | undefined;
  /**
   * Under --ha, blocks writes once this etcd-syncer instance is no longer the active one. Checked
   * just before each mutating request is sent. Without a gate, all requests are allowed.
   */
  readonly gate?: WriteGate | undefined;
}

/** The part of a generated message class that is used here. */
interface Codec<T> {
  encode(message: T): { finish(): Uint8Array };
}
export interface Decoder<T> {
  decode(bytes: Uint8Array): T;
}

type Transport = Http2Calls | Endpoints;

/** The sizes of a call whose request or response may be large. */
type LargeCall = Partial<Pick<GrpcRequest, 'maxBytes' | 'paddingBytes'>>;

export interface CallOptions {
  /** If given, the call always goes through Http2Calls. */
  readonly large?: LargeCall | undefined;
  /** Whether it may be sent to several endpoints. By default, that is true of the read-only methods. */
  readonly isRepeatable?: boolean;
  /** Waits for as long as the member answers keepalive pings. */
  readonly hasNoDeadline?: boolean;
  /** If given, the request is sent only to this cluster. */
  readonly clusterId?: bigint | undefined;
}

interface UnaryCall<T> extends CallOptions {
  readonly method: string;
  readonly message: Uint8Array;
  readonly decoder: Decoder<T>;
  /** These two are for transactions. */
  readonly deadlineFactor?: number;
  readonly signal?: AbortSignal | undefined;
  /** In place of the one that the method would use. */
  readonly transport?: Transport;
}

export interface StreamListener {
  readonly onMessage: (message: Uint8Array) => void;
  /** Called once, with undefined if the server ended the stream cleanly. */
  readonly onEnd: (error: SyncerError | undefined) => void;
}

/**
 * The base of EtcdClient. Carries calls to the source or the destination cluster: fails over
 * between endpoints, renews the auth token and enforces deadlines.
 *
 * A read that fails at one endpoint is repeated at the others. A write is sent once, to an endpoint
 * that has just answered or is still connected. It is repeated only if the server has not processed
 * it: after a rejected token or a refused stream.
 *
 * Error codes are written as DEST_*, and `sideCode` turns them into SOURCE_* for a client of the
 * source.
 */
export class EtcdConnection {
  /** Set it to false to call a member that has no leader. A transaction always requires one. */
  requiresLeader = true;
  readonly formerClusterId?: bigint | undefined;
  readonly #options: EtcdClientOptions;
  readonly #endpoints: Endpoints;
  readonly #paths: EndpointPaths;
  readonly #selection: EndpointSelection;
  readonly #token: AuthToken;
  readonly #http2: Http2Calls;
  /** The cluster that last responded on each transport. */
  readonly #responders = new Map<Transport, bigint>();
  #isClosed = false;
  #lastClusterId: bigint | undefined;

  constructor(options: EtcdClientOptions) {
    this.#options = options;
    this.formerClusterId = options.formerClusterId;
    this.#token = new AuthToken(options, (user, password) => this.#authenticate(user, password));
    this.#endpoints = new Endpoints(options.endpoints, options.tls);
    this.#endpoints.use(options.initialEndpoint ?? this.endpoint);
    this.#paths = new EndpointPaths({
      endpoints: this.#endpoints,
      tls: options.tls,
      headers: () => headersOf(this.#token.value ?? '', true),
    });
    this.#selection = new EndpointSelection({
      selector: options.selector,
      endpoints: this.#endpoints,
      side: this.side,
      requiresLeader: () => this.requiresLeader,
      onMoved: () => this.#paths.failedOver(),
    });
    this.#http2 = new Http2Calls(options.tls, options.waitsForLeader, options.address);
    options.tls?.onChange(this.#disconnect);
  }

  get user(): string | undefined {
    return this.#options.user;
  }

  /** The configured user, provided that a password is configured too. */
  get loginUser(): string | undefined {
    const { user, password } = this.#options;
    return password === undefined || password === '' ? undefined : user;
  }

  get password(): string | undefined {
    return this.#options.password;
  }

  get endpoints(): readonly string[] {
    return this.#options.endpoints;
  }

  get compression(): ResponseCompression | undefined {
    return this.#options.compression;
  }

  /** The endpoint in use. */
  get endpoint(): string {
    return this.#endpoints.current;
  }

  /** The first endpoint, while the one in use is on a fallback path. */
  get preferredEndpoint(): string | undefined {
    return this.#paths.preferred;
  }

  /** ID of the cluster that responded to the last transaction; undefined before the first response. */
  get clusterId(): bigint | undefined {
    return this.#lastClusterId;
  }

  /** Closes the connections and stops watching the certificate files. */
  close(): void {
    this.#isClosed = true;
    this.#selection.close();
    this.#paths.close();
    this.#disconnect();
    this.#options.tls?.offChange(this.#disconnect);
    if (this.#options.sharesTls !== true) this.#options.tls?.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  /**
   * Drops the token and returns true if a stream failed because the server considers the token
   * invalid or outdated. The next call or stream then authenticates again.
   */
  dropTokenAfter(error: ServiceError): boolean {
    // The method name goes only into the message, which is not used here.
    const refusal = fromGrpcError(error, 'stream', this.endpoint, this.side);
    if (!this.#token.isRejectedBy(refusal)) return false;
    this.#token.drop();
    return true;
  }

  /** Fetches /metrics from the current endpoint. */
  metrics(): Promise<MemberMetrics> {
    return MemberMetrics.fetch(urlOf(this.endpoint), this.#options.tls);
  }

  /** Logs in if necessary. The token is empty without a user, or while auth is disabled. */
  currentToken(): Promise<string> {
    return this.#token.current();
  }

  /** Makes the next call or stream authenticate again. */
  dropToken(): void {
    this.#token.drop();
  }

  /**
   * Returns true if the server checks credentials. Requires a configured user. Throws
   * DEST_UNAUTHORISED if the credentials are rejected.
   */
  async isAuthEnabled(): Promise<boolean> {
    this.#token.drop();
    return (await this.#token.current()) !== '';
  }

  /** Returns an endpoint of the cluster that responds, for requests that must reach one member. */
  async selectEndpoint(): Promise<string> {
    await this.#selectFor(this.#transportOf());
    return this.endpoint;
  }

  /**
   * Returns options for another client of the same cluster, which starts at the current endpoint
   * and shares this client's certificates and, unless it has another user, its token.
   */
  protected optionsWith(overrides: Partial<EtcdClientOptions>): EtcdClientOptions {
    const login =
      'user' in overrides ? { otherLogin: undefined } : { initialToken: this.#token.value };
    const shared = { initialEndpoint: this.endpoint, initialToken: undefined, sharesTls: true };
    return { ...this.#options, ...shared, ...login, ...overrides };
  }

  /**
   * Returns the gRPC client for the current endpoint and the metadata needed to open a stream on
   * it.
   */
  protected async forStream(): Promise<{ readonly client: Client; readonly metadata: Metadata }> {
    const metadata = metadataOf(await this.#token.current(), this.requiresLeader);
    await this.#selectFor(this.#endpoints);
    return { client: this.#endpoints.client, metadata };
  }

  /** Opens a stream through Http2Calls. A message from another cluster never reaches the listener. */
  protected async openStream(
    method: string,
    responses: Pick<GrpcRequest, 'maxBytes' | 'isGzip' | 'meter'>,
    listener: StreamListener,
  ): Promise<GrpcCall> {
    const headers = headersOf(await this.#token.current(), this.requiresLeader);
    await this.#selectFor(this.#http2);
    // A stream has no deadline, so only the check matters.
    this.#deadlineOrThrow(method);
    const { endpoint } = this;
    let refusal: SyncerError | undefined;
    const checked: GrpcListener = {
      onMessage: message => {
        refusal ??= this.#checkCluster(clusterIdOf(message), method, endpoint);
        if (refusal === undefined) listener.onMessage(message);
        else call.cancel(status.CANCELLED, refusal.message);
      },
      onEnd: error => {
        if (error !== null && !this.dropTokenAfter(error) && isEndpointFailure(error)) {
          this.failOver(endpoint);
        }
        const failure = error && fromGrpcError(error, method, endpoint, this.side);
        listener.onEnd(refusal ?? failure ?? undefined);
      },
    };
    const call = this.#http2.open(
      endpoint,
      { path: pathOf(method), headers, ...responses },
      checked,
    );
    return call;
  }

  /** Sends a pre-encoded KV/Txn request. See `ClusterWriter.txn` for the options. */
  protected sendTxn(
    message: Uint8Array,
    options: Pick<UnaryCall<unknown>, 'clusterId' | 'deadlineFactor' | 'signal'> = {},
  ): Promise<pb.TxnResponse> {
    return this.#token.use(async token => {
      if (this.#selection.isDue(this.#http2))
        await this.#select(this.#budgetMs, [], options.signal);
      const call = { method: TXN, message, decoder: pb.TxnResponse, ...options };
      const response = await this.#callOnce(call, token);
      this.#lastClusterId = toId(response.header?.cluster_id);
      return response;
    });
  }

  /** Makes a unary call. */
  protected async call<T>(
    method: string,
    message: Uint8Array,
    decoder: Decoder<T>,
    options: CallOptions = {},
  ): Promise<T> {
    const send = (token: string): Promise<T> =>
      this.#callAnyEndpoint({ method, message, decoder, ...options }, token);
    const { compression } = this.#options;
    try {
      return await this.#token.use(send);
    } catch (error) {
      if (method !== RANGE || compression?.handleRefusal(error) !== true) throw error;
      return await this.#token.use(send);
    }
  }

  /** Tries each endpoint at most once. If all fail, throws the error of the first that was called. */
  async #callAnyEndpoint<T>(call: UnaryCall<T>, token: string): Promise<T> {
    const { isRepeatable = isRead(call.method) } = call;
    const transport = this.#transportOf(call);
    const endMs = performance.now() + this.#budgetMs;
    const remainingMs = (): number => Math.floor(endMs - performance.now());
    const failed: string[] = [];
    let firstError: unknown;
    do {
      if (this.#selection.isDue(transport))
        await this.#select(remainingMs(), failed).catch(error =>
          Promise.reject(firstError ?? error),
        );
      const { endpoint } = this;
      try {
        return await this.#callOnce(call, token, failed.length === 0 ? undefined : remainingMs());
      } catch (error) {
        if (!isRepeatable || !mayWorkElsewhere(error) || this.endpoint === endpoint) throw error;
        firstError ??= error;
        failed.push(endpoint);
      }
    } while (failed.length < this.#endpoints.all.length && remainingMs() > MIN_REPEAT_MS);
    throw firstError;
  }

  get #budgetMs(): number {
    return this.#options.deadlineMs ?? 2 * DEADLINE_MS;
  }

  #transportOf(call?: Pick<UnaryCall<unknown>, 'method' | 'large'>): Transport {
    const isCostly = call?.method === TXN || call?.large !== undefined;
    return isCostly || this.#options.usesHttp2 === true ? this.#http2 : this.#endpoints;
  }

  async #selectFor(transport: Transport): Promise<void> {
    if (this.#selection.isDue(transport)) await this.#select(this.#budgetMs);
  }

  #select(timeoutMs: number, failed: readonly string[] = [], signal?: AbortSignal): Promise<void> {
    this.#endpoints.update(this.#options.endpoints);
    const selecting = this.#selection.run(timeoutMs, failed);
    return signal === undefined ? selecting : orAborted(selecting, signal);
  }

  async #callOnce<T>(
    call: UnaryCall<T>,
    token: string,
    maxMs = Number.POSITIVE_INFINITY,
  ): Promise<T> {
    const { method, message, decoder, large, hasNoDeadline, deadlineFactor = 1, signal } = call;
    const { transport = this.#transportOf(call), clusterId } = call;
    if (clusterId && !this.#isConnectedTo(clusterId, transport))
      await this.#requireCluster(clusterId, { transport, signal }, token);
    const { endpoint } = this;
    const path = pathOf(method);
    const response = await this.#awaitResponse(method, callback => {
      const timeoutMs = Math.min(deadlineFactor * this.#deadlineOrThrow(method), maxMs);
      if (transport === this.#http2) {
        const limits = {
          maxBytes: MAX_RECEIVE_BYTES,
          ...large,
          timeoutMs,
          isRead: isRead(method),
          hasNoDeadline,
          signal,
        };
        const meter = method === RANGE ? this.#options.compression : undefined;
        const headers = headersOf(token, this.requiresLeader || method === TXN);
        const request = { path, headers, message, ...limits, meter, isGzip: meter?.isOn === true };
        this.#http2.send(endpoint, request, callback);
        return;
      }
      this.#endpoints.client.makeUnaryRequest(
        path,
        (bytes: Uint8Array) => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength),
        (bytes: Buffer) => bytes,
        message,
        metadataOf(token, this.requiresLeader),
        hasNoDeadline ? {} : { deadline: Date.now() + timeoutMs },
        callback,
      );
    });
    try {
      const responder = clusterIdOf(response);
      if (responder !== 0n) this.#responders.set(transport, responder);
      const refusal = this.#checkCluster(responder, method, endpoint);
      if (refusal !== undefined) throw refusal;
      return decoder.decode(response);
    } catch (error) {
      if (error instanceof SyncerError) throw error;
      const text = `${endpoint} ${method}: malformed response: ${errorText(error)}`;
      throw new SyncerError(sideCode('DEST_UNREACHABLE', this.side), text, {}, { cause: error });
    }
  }

  #isConnectedTo(clusterId: bigint, transport: Transport): boolean {
    return this.#responders.get(transport) === clusterId && transport.isConnectedTo(this.endpoint);
  }

  /**
   * An open connection stays with its cluster, but a new one may reach another. So this opens it
   * with an empty transaction, which needs no permission and which proxies forward.
   */
  async #requireCluster(
    clusterId: bigint,
    via: { readonly transport: Transport; readonly signal: AbortSignal | undefined },
    token: string,
  ): Promise<void> {
    const { endpoint } = this;
    const empty = { method: TXN, message: EMPTY_BYTES, decoder: pb.TxnResponse, ...via };
    const found = toId((await this.#callOnce(empty, token)).header?.cluster_id);
    if (found !== clusterId) throw clusterReplaced(endpoint, found, clusterId, this.side);
    if (this.endpoint !== endpoint) await this.#requireCluster(clusterId, via, token);
  }

  /** Returns an error, and leaves the endpoint, if a response did not come from the cluster. */
  #checkCluster(clusterId: bigint, method: string, endpoint: string): SyncerError | undefined {
    // `etcd grpc-proxy` omits the ID from responses that it builds itself, but never from a Range
    // response.
    if (clusterId === 0n)
      return method === RANGE && this.side === 'source' ? notEtcd(endpoint) : undefined;
    const refusal = this.#options.selector?.check(endpoint, clusterId);
    if (refusal !== undefined) this.failOver(endpoint);
    return refusal;
  }

  /**
   * Runs a call and resolves with its response, or rejects with a SyncerError. Fails over if the
   * endpoint is at fault.
   */
  #awaitResponse(method: string, send: (callback: UnaryCallback) => void): Promise<Buffer> {
    const endpoint = this.endpoint;
    return new Promise((resolve, reject) => {
      send((error, response) => {
        if (error === null && response !== undefined) {
          resolve(response);
          return;
        }
        if (error === null) {
          const code = sideCode('DEST_REFUSED', this.side);
          reject(new SyncerError(code, `${endpoint} ${method}: empty response`));
          return;
        }
        if (isEndpointFailure(error)) this.failOver(endpoint);
        this.#explainError(error, method, endpoint).then(reject, reject);
      });
    });
  }

  /** Throws unless the request may be sent now. Returns its deadline in milliseconds. */
  #deadlineOrThrow(method: string): number {
    if (this.#isClosed) {
      throw new SyncerError(sideCode('DEST_UNREACHABLE', this.side), 'the client is closed');
    }
    const { gate, deadlineMs = DEADLINE_MS } = this.#options;
    if (gate === undefined || isRead(method)) return deadlineMs;
    gate.check();
    // A transaction that arrives after another instance has taken over fails on its own compares.
    // Other writes cannot carry a compare, so they must time out before a takeover is possible.
    return method === TXN ? deadlineMs : Math.min(deadlineMs, gate.remainingMs);
  }

  protected get ownPrefix(): ByteString | undefined {
    return this.#options.ownPrefix;
  }

  protected get side(): Side {
    return this.#options.side ?? 'destination';
  }

  /**
   * Converts a gRPC failure to a SyncerError, with a TLS diagnosis if the handshake is what failed.
   */
  async #explainError(error: ServiceError, method: string, endpoint: string): Promise<SyncerError> {
    const failure = fromGrpcError(error, method, endpoint, this.side);
    const { tls } = this.#options;
    // An error from etcd itself proves that the connection was established.
    const isFromEtcd = error.details.startsWith('etcdserver');
    if (tls === undefined || error.code !== status.UNAVAILABLE || isFromEtcd) return failure;
    return (await tls.explain(urlOf(endpoint), new Error(failure.message))) ?? failure;
  }

  async #authenticate(name: string, password: string): Promise<string> {
    const message = encode(pb.AuthenticateRequest, { name, password });
    const call = { method: 'Auth/Authenticate', message, decoder: pb.AuthenticateResponse };
    return (await this.#callAnyEndpoint(call, '')).token ?? '';
  }

  /** Switches from a failed endpoint to the next one, unless another call has already done so. */
  failOver(failed: string): void {
    const wasCurrent = failed === this.endpoint;
    this.#endpoints.failOver(failed);
    this.#endpoints.update(this.#options.endpoints);
    if (!wasCurrent) return;
    this.#responders.clear();
    this.#selection.forget();
    this.#paths.failedOver();
  }

  readonly #disconnect = (): void => {
    this.#http2.close();
    this.#endpoints.disconnect();
  };
}

/** With `hasleader` a member that lost its leader refuses at once, and ends its streams (v3rpc interceptor). */
function headersOf(token: string, requiresLeader: boolean): Readonly<Record<string, string>> {
  return { ...(requiresLeader && { hasleader: 'true' }), ...(token !== '' && { token }) };
}

function metadataOf(token: string, requiresLeader: boolean): Metadata {
  const metadata = new Metadata();
  if (requiresLeader) metadata.set('hasleader', 'true');
  if (token !== '') metadata.set('token', token);
  return metadata;
}

function pathOf(method: string): string {
  return `/etcdserverpb.${method}`;
}

export function encode<T>(codec: Codec<T>, message: T): Uint8Array {
  return codec.encode(message).finish();
}
