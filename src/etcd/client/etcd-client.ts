import type { ClientDuplexStream } from '@grpc/grpc-js';
import {
  type ByteString,
  EMPTY_BYTES,
  fromByteString,
  toByteString,
} from '../../base/model/bytes.ts';
import type { Alarm } from '../../base/model/changes.ts';
import { Reader, Writer } from '../wire/cursor.ts';
import { etcdserverpb as pb } from '../wire/generated/rpc.js';
import { notEtcd } from './cluster-identity.ts';
import {
  ClusterWriter,
  CREATE_WRITER,
  type GrantedLease,
  type PutRequest,
} from './cluster-writer.ts';
import {
  type CallOptions,
  type Decoder,
  type EtcdClientOptions,
  EtcdConnection,
  encode,
  type StreamListener,
} from './connection.ts';
import { MAX_RECEIVE_BYTES } from './endpoints.ts';
import { failsWith, isDeadlineExceeded, unlessEtcdError } from './grpc-errors.ts';
import type { GrpcCall } from './http2-connection.ts';
import { toId, toLong, toNumber } from './int64.ts';
import { type OwnLease, requireOwnKeys, writesIn } from './own-writes.ts';
import { isUnimplemented, RequestSupport, type VersionedRequest } from './request-support.ts';

/*
 * The v3 client, used for both the source and the destination. See connection.ts for how calls
 * reach a server, and grpc-errors.ts for how etcd's errors map to error codes. Clients come
 * from src/clusters.
 */

/** etcd sends 32 KiB at a time. */
const MAX_SNAPSHOT_MESSAGE_BYTES = 4 * 1024 * 1024;
/** Field 2 of RangeRequest, with a length. */
const RANGE_END_TAG = 0x12;
const AS_BYTES: Decoder<Uint8Array> = { decode: bytes => bytes };
/**
 * A revision that no cluster reaches. A request with it may enter the cluster's raft log, so an
 * etcd-syncer that reads that log must be able to decode it as a safe integer.
 */
const UNREACHABLE_REVISION = Number.MAX_SAFE_INTEGER;
/** For a request that only reads, although its method could do more. */
const READ_ONLY = { isRepeatable: true };

/** A generated request type with some of its 64-bit fields replaced: the client converts them to Long. */
type WithFields<Request, Fields> = Omit<Request, keyof Fields> & Fields;

export type RangeRequest = WithFields<
  pb.RangeRequest.$Properties,
  { readonly limit?: number; readonly revision?: number }
>;
type WatchRange = WithFields<
  pb.WatchCreateRequest.$Properties,
  { readonly start_revision?: number }
>;

/** A permit of the gate, for code below it that chooses the client itself. */
export interface WriterSource {
  writer(client: EtcdClient): ClusterWriter;
}

type StreamControl = Pick<GrpcCall, 'pause' | 'resume' | 'cancel' | 'receivedBytes'>;

/** Two hashes are comparable only if both of their revisions are equal. */
interface KeyHash {
  readonly hash: number;
  readonly revision: number;
  /** -1 if never compacted. */
  readonly compacted: number;
}

/** A stream with a single watch. */
export interface WatchStream extends StreamControl {
  /** Fixed when the stream is opened. */
  readonly isGzip?: boolean;
  requestProgress(): void;
}

/**
 * A client for etcd's v3 API. It reads, and writes only etcd-syncer's own keys and leases. Every
 * other write needs a `ClusterWriter`.
 *
 * Calls fail with a SyncerError that has etcd's own text in `details.etcd`. At the destination the
 * code is DEST_UNREACHABLE, DEST_UNAUTHORISED, DEST_PERMISSION, DEST_NOSPACE, DEST_CORRUPT,
 * DEST_LIMITS or DEST_REFUSED. At the source it is SOURCE_UNREACHABLE, SOURCE_UNAUTHORISED,
 * SOURCE_PERMISSION or SOURCE_REFUSED. TLS failures have a TLS_* code.
 */
export class EtcdClient extends EtcdConnection {
  /** The number of streams from `watch` and `watchBytes` that have not ended. */
  openWatches = 0;
  /** True if `range` reads what the member has applied so far, which needs no quorum. */
  isSerializable = false;
  #owned: Disposable | undefined;
  #bulk: EtcdClient | undefined;
  /** Sends the writes that the methods below have checked. */
  readonly #own = this[CREATE_WRITER](undefined);
  /** The first key of the last range that has timed out. */
  #slowRangeStart: ByteString | undefined;
  readonly #support = new RequestSupport({
    memberVersion: async () => (await this.status()).version ?? '',
    validateDowngrade: async target => {
      // DowngradeRequest: 1 action (0 is VALIDATE), 2 version.
      const request = new Writer().bytesField(2, Buffer.from(target)).finish();
      await this.call('Maintenance/Downgrade', request, AS_BYTES);
    },
  });

  /** True if every member can apply this request. */
  supports(request: VersionedRequest): Promise<boolean> {
    return this.#support.has(request);
  }

  /**
   * Returns a client of the same cluster for another user. It shares this client's certificates, so
   * close it first.
   */
  as(user: string, password: string): EtcdClient {
    return new EtcdClient(this.optionsWith({ user, password }));
  }

  /**
   * A client of the same cluster that uses less CPU per call, for tens of thousands of requests of
   * a few KiB each. It is closed with this client.
   */
  get bulk(): EtcdClient {
    this.#bulk ??= new EtcdClient(this.optionsWith({ usesHttp2: true }));
    return this.#bulk;
  }

  /**
   * Returns a client of one endpoint whose calls and streams share one new connection, and
   * so reach the same member even behind a load balancer. Close it before this client.
   */
  onNewConnection(
    endpoint: string,
    calls: Partial<Pick<EtcdClientOptions, 'deadlineMs' | 'selector' | 'user' | 'password'>> = {},
  ): EtcdClient {
    const options = this.optionsWith({
      ...calls,
      usesHttp2: true,
      compression: undefined,
      endpoints: [endpoint],
    });
    const client = new EtcdClient(options);
    client.requiresLeader = this.requiresLeader;
    client.isSerializable = this.isSerializable;
    return client;
  }

  /**
   * Returns a client that starts with this one's endpoint and token, and fails over among
   * `endpoints`. The caller has verified that they lead to the same cluster.
   */
  withEndpoints(endpoints: readonly string[]): EtcdClient {
    return new EtcdClient(this.optionsWith({ endpoints }));
  }

  /** Makes `close` also dispose of something that this client needs, such as the client that it came from. */
  owning(resource: Disposable): this {
    this.#owned = resource;
    return this;
  }

  override close(): void {
    this.#bulk?.close();
    super.close();
    this.#owned?.[Symbol.dispose]();
  }

  /** @param clusterId of the cluster that the gate has examined */
  [CREATE_WRITER](clusterId: bigint | undefined): ClusterWriter {
    return new ClusterWriter({
      call: (method, message, decoder) => this.call(method, message, decoder, { clusterId }),
      txn: (message, deadlineFactor, signal) =>
        this.sendTxn(message, { clusterId, deadlineFactor, signal }),
    });
  }

  /** Like `deleteRange` and `txn`, it rejects with INTERNAL if a key is not etcd-syncer's own. */
  async put(request: PutRequest): Promise<pb.PutResponse> {
    requireOwnKeys([request], this.ownPrefix);
    return await this.#own.put(request);
  }

  async deleteRange(request: pb.DeleteRangeRequest.$Properties): Promise<pb.DeleteRangeResponse> {
    requireOwnKeys([request], this.ownPrefix);
    return await this.#own.deleteRange(request);
  }

  /** Sends a pre-encoded KV/Txn request. */
  async txn(message: Uint8Array): Promise<pb.TxnResponse> {
    requireOwnKeys(writesIn(message), this.ownPrefix);
    return await this.#own.txn(message);
  }

  /** KV/Txn using the generated codec, for infrequent transactions. */
  txnOf(request: pb.TxnRequest.$Properties): Promise<pb.TxnResponse> {
    return this.txn(encode(pb.TxnRequest, request));
  }

  /**
   * Throws if puts of these keys would be rejected, for lack of a permission or because of an alarm.
   * The transaction's condition (version < 0) is never true, so it changes nothing.
   */
  async testPuts(keys: readonly Uint8Array[]): Promise<void> {
    const compare = [{ result: pb.Compare.CompareResult.LESS, key: keys[0] ?? EMPTY_BYTES }];
    const success = keys.map(key => ({ request_put: { key } }));
    await this.#own.txn(encode(pb.TxnRequest, { compare, success }));
  }

  /**
   * Returns true if the user may compact, which requires the root role from 3.4.42, 3.5.28, 3.6.9 and
   * 3.7 on. etcd checks the permission before it refuses a future revision.
   */
  async mayCompact(): Promise<boolean> {
    const trial = unlessEtcdError('is a future revision', this.#own.compact(UNREACHABLE_REVISION));
    return !(await failsWith('permission denied', trial));
  }

  /**
   * A request with a limit fetches a page, which may be large, so its timeout is extended while
   * data keeps arriving.
   */
  range(request: RangeRequest): Promise<pb.RangeResponse> {
    const large = request.limit === undefined ? undefined : { maxBytes: MAX_RECEIVE_BYTES };
    const read = this.isSerializable ? { ...request, serializable: true } : request;
    return this.#readRange(read, pb.RangeResponse, large);
  }

  /**
   * Reads the first key of a range. etcd counts the whole range despite the limit, and sends nothing
   * meanwhile, so only the point read before it has a deadline. That one proves the connection.
   */
  async firstInRange(request: RangeRequest): Promise<pb.IKeyValue | undefined> {
    const [atStart] = (await this.range({ ...request, range_end: EMPTY_BYTES })).kvs;
    if (atStart !== undefined) return atStart;
    const message = encodeRange({ ...request, limit: 1 });
    return (await this.call('KV/Range', message, pb.RangeResponse, { hasNoDeadline: true })).kvs[0];
  }

  /** Reads single keys in one transaction. */
  readKeys(keys: readonly ByteString[]): Promise<pb.TxnRangesResponse> {
    return this.readRanges(keys.map(key => ({ key: fromByteString(key) })));
  }

  /** Reads ranges in one transaction. */
  readRanges(requests: readonly RangeRequest[]): Promise<pb.TxnRangesResponse> {
    const success = requests.map(request => ({ request_range: withLongs(request) }));
    return this.call('KV/Txn', encode(pb.TxnRequest, { success }), pb.TxnRangesResponse, READ_ONLY);
  }

  /** A RangeResponse as undecoded bytes, for callers that read all keys. */
  rangeBytes(request: RangeRequest, maxBytes?: number): Promise<Uint8Array> {
    const large = maxBytes === undefined ? undefined : { maxBytes };
    return this.#readRange(request, AS_BYTES, large);
  }

  /**
   * A count, or a range that has timed out before, may cover millions of keys. It then has no deadline
   * once a point read has succeeded, as in `firstInRange`.
   */
  async #readRange<T>(
    request: RangeRequest,
    decoder: Decoder<T>,
    large: CallOptions['large'],
  ): Promise<T> {
    const message = encodeRange(request);
    if (!request.range_end?.length) return await this.call('KV/Range', message, decoder, { large });
    const start = toByteString(request.key ?? EMPTY_BYTES);
    const hasNoDeadline = request.count_only === true || start === this.#slowRangeStart;
    if (hasNoDeadline)
      await this.#readRange(
        { ...request, range_end: EMPTY_BYTES, count_only: true },
        AS_BYTES,
        large,
      );
    try {
      return await this.call('KV/Range', message, decoder, { large, hasNoDeadline });
    } catch (error) {
      if (isDeadlineExceeded(error)) this.#slowRangeStart = start;
      throw error;
    }
  }

  /** Sends a range request without a key, whose `range_end` is this many zeros. It is too large to repeat. */
  async paddedRange(paddingBytes: number): Promise<void> {
    const head = new Writer().uint(RANGE_END_TAG).uint(paddingBytes).finish();
    await this.call('KV/Range', head, AS_BYTES, { large: { paddingBytes }, isRepeatable: false });
  }

  /** Without an `id`, the server chooses one. */
  async grantOwnLease(ttl: number, id?: OwnLease): Promise<GrantedLease<OwnLease>> {
    return (await this.#own.leaseGrant(id ?? 0n, ttl)) as GrantedLease<OwnLease>;
  }

  /** Does nothing if the lease no longer exists. */
  async revokeOwnLease(id: OwnLease): Promise<void> {
    await unlessEtcdError('requested lease not found', this.#own.leaseRevoke(id));
  }

  leaseTimeToLive(id: bigint, keys: boolean): Promise<pb.LeaseTimeToLiveResponse> {
    const request = encode(pb.LeaseTimeToLiveRequest, { ID: toLong(id), keys });
    return this.call('Lease/LeaseTimeToLive', request, pb.LeaseTimeToLiveResponse);
  }

  /** etcd cannot page this list. After a timeout, a member that still responds gets no deadline. */
  async leases(): Promise<pb.LeaseLeasesResponse> {
    const list = (options?: CallOptions): Promise<pb.LeaseLeasesResponse> =>
      this.call('Lease/LeaseLeases', EMPTY_BYTES, pb.LeaseLeasesResponse, options);
    try {
      return await list();
    } catch (error) {
      if (!isDeadlineExceeded(error)) throw error;
    }
    await this.memberList({ linearizable: false });
    return await list({ hasNoDeadline: true });
  }

  /**
   * Opens the keepalive stream. The caller handles `data`, `error` and `end`, and must call
   * `failOver` if the stream breaks, since there may be no other call in flight to notice.
   */
  async keepAlive(): Promise<ClientDuplexStream<bigint, pb.LeaseKeepAliveResponse>> {
    const { client, metadata } = await this.forStream();
    return client.makeBidiStreamRequest(
      '/etcdserverpb.Lease/LeaseKeepAlive',
      (id: bigint) => Buffer.from(encode(pb.LeaseKeepAliveRequest, { ID: toLong(id) })),
      (bytes: Buffer) => pb.LeaseKeepAliveResponse.decode(bytes),
      metadata,
    );
  }

  /** Watches the keys of a range. The caller handles `data`, `error` and `end`, and cancels the stream. */
  async watch(
    range: WatchRange,
  ): Promise<ClientDuplexStream<pb.WatchRequest.$Properties, pb.WatchResponse>> {
    const { client, metadata } = await this.forStream();
    const stream = client.makeBidiStreamRequest(
      '/etcdserverpb.Watch/Watch',
      (request: pb.WatchRequest.$Properties) => Buffer.from(encode(pb.WatchRequest, request)),
      (bytes: Buffer) => pb.WatchResponse.decode(bytes),
      metadata,
    );
    stream.write(createWatch(range));
    this.openWatches += 1;
    stream.once('status', () => (this.openWatches -= 1));
    return stream;
  }

  /**
   * Watches a range and delivers each WatchResponse undecoded, for callers that store the events.
   * Responses are limited to `maxBytes`.
   */
  async watchBytes(
    range: WatchRange,
    maxBytes: number,
    listener: StreamListener,
  ): Promise<WatchStream> {
    const { compression: meter } = this;
    const responses = { maxBytes, meter, isGzip: meter?.isOn === true };
    const call = await this.openStream('Watch/Watch', responses, {
      onMessage: message => listener.onMessage(message),
      onEnd: error => {
        this.openWatches -= 1;
        listener.onEnd(error);
      },
    });
    this.openWatches += 1;
    call.write(encode(pb.WatchRequest, createWatch(range)));
    return Object.assign(call, {
      requestProgress: () => call.write(encode(pb.WatchRequest, { progress_request: {} })),
    });
  }

  /** Linearizable from 3.5 on. A 3.4 member returns its local view. */
  async memberList({ linearizable = true } = {}): Promise<pb.MemberListResponse> {
    const request = encode(pb.MemberListRequest, { linearizable });
    const response = await this.call('Cluster/MemberList', request, pb.MemberListResponse);
    const isKine = response.members?.some(({ ID, name }) => name === 'kine' && toId(ID) === 0n);
    if (isKine === true && this.side === 'source') throw notEtcd(this.endpoint);
    return response;
  }

  memberAddLearner(peerUrls: readonly string[]): Promise<pb.MemberAddResponse> {
    const request = encode(pb.MemberAddRequest, { peerURLs: [...peerUrls], isLearner: true });
    return this.call('Cluster/MemberAdd', request, pb.MemberAddResponse);
  }

  memberRemove(id: bigint): Promise<pb.MemberRemoveResponse> {
    return this.call(
      'Cluster/MemberRemove',
      encode(pb.MemberRemoveRequest, { ID: toLong(id) }),
      pb.MemberRemoveResponse,
    );
  }

  /**
   * Throws unless this client may take a snapshot. Unlike the Auth methods it adds no raft entry: it
   * asks for the hash at a future revision, which etcd refuses right after checking the role.
   */
  async requireRoot(): Promise<void> {
    const request = new Writer().uintField(1, UNREACHABLE_REVISION).finish();
    await unlessEtcdError(
      'future revision',
      this.call('Maintenance/HashKV', request, AS_BYTES, READ_ONLY),
    );
  }

  /**
   * Hashes the keys' history from the last compaction up to `revision`, or to the current one if that
   * is 0. It needs the root role, and the member applies no writes meanwhile.
   */
  async hashKv(revision: number): Promise<KeyHash> {
    const request = new Writer().uintField(1, revision).finish();
    const options = { isRepeatable: false, hasNoDeadline: true };
    const reader = new Reader(await this.call('Maintenance/HashKV', request, AS_BYTES, options));
    const result = { hash: 0, revision, compacted: 0 };
    // HashKVResponse: 1 header, 2 hash, 3 compact_revision.
    while (!reader.done) {
      const tag = reader.tag();
      if (tag === 0x0a && revision === 0)
        result.revision = toNumber(pb.ResponseHeader.decode(reader.slice()).revision);
      else if (tag === 0x10) result.hash = reader.uint();
      else if (tag === 0x18) result.compacted = Number(reader.int64());
      else reader.skip(tag);
    }
    return result;
  }

  /** Makes the member read its database into the page cache. Unlike HashKV, it blocks no writes. */
  async preloadDatabase(): Promise<void> {
    await this.call('Maintenance/Hash', EMPTY_BYTES, AS_BYTES, { hasNoDeadline: true });
  }

  /** The member serves no requests meanwhile. */
  async defragment(): Promise<void> {
    await this.call('Maintenance/Defragment', EMPTY_BYTES, AS_BYTES);
  }

  async raiseNoSpace(memberId: bigint): Promise<void> {
    // AlarmRequest: 1 action (ACTIVATE), 2 memberID, 3 alarm (NOSPACE).
    const request = new Writer().uintField(1, 1).int64Field(2, memberId).uintField(3, 1);
    await this.call('Maintenance/Alarm', request.finish(), AS_BYTES);
  }

  async disarmNoSpace(memberId: bigint): Promise<void> {
    // AlarmRequest: 1 action (DEACTIVATE), 2 memberID, 3 alarm (NOSPACE).
    const request = new Writer().uintField(1, 2).int64Field(2, memberId).uintField(3, 1);
    await this.call('Maintenance/Alarm', request.finish(), AS_BYTES);
  }

  /** Lists the alarms, which etcd does through its raft log, for any user and even when it is full. */
  async alarms(): Promise<readonly Alarm[]> {
    // AlarmResponse: 2 alarms.
    const reader = new Reader(
      await this.call('Maintenance/Alarm', EMPTY_BYTES, AS_BYTES, READ_ONLY),
    );
    const alarms: Alarm[] = [];
    while (!reader.done) {
      const tag = reader.tag();
      if (tag === 0x12) alarms.push(decodeAlarm(reader.nested()));
      else reader.skip(tag);
    }
    return alarms;
  }

  async addRaftEntry(): Promise<void> {
    await this.alarms();
  }

  status(): Promise<pb.StatusResponse> {
    return this.call('Maintenance/Status', new Uint8Array(0), pb.StatusResponse);
  }

  /** Streams a member's database as undecoded SnapshotResponse messages. */
  async snapshot(isGzip: boolean, listener: StreamListener): Promise<StreamControl> {
    const responses = { maxBytes: MAX_SNAPSHOT_MESSAGE_BYTES, isGzip };
    const call = await this.openStream('Maintenance/Snapshot', responses, listener);
    call.send(EMPTY_BYTES);
    return call;
  }

  /** Returns the names of a user's roles, or undefined if the user does not exist. */
  userRoles(user: ByteString): Promise<readonly ByteString[] | undefined> {
    const request = encode(pb.AuthUserGetRequest, { name: fromByteString(user) });
    return unlessEtcdError('user name not found', this.#listNames('Auth/UserGet', request));
  }

  /**
   * Returns whether auth is enabled, and the auth revision. Returns undefined while any member runs
   * 3.4.
   */
  async authStatus(): Promise<
    { readonly enabled: boolean; readonly revision: number } | undefined
  > {
    if (!(await this.supports('auth-status'))) return;
    let bytes: Uint8Array;
    try {
      bytes = await this.call('Auth/AuthStatus', EMPTY_BYTES, AS_BYTES);
    } catch (error) {
      if (isUnimplemented(error)) return;
      throw error;
    }
    // AuthStatusResponse: 2 enabled, 3 authRevision.
    const reader = new Reader(bytes);
    let [enabled, revision] = [false, 0];
    while (!reader.done) {
      const tag = reader.tag();
      if (tag === 0x10) enabled = reader.bool();
      else if (tag === 0x18) revision = reader.uint();
      else reader.skip(tag);
    }
    return { enabled, revision };
  }

  userNames(): Promise<readonly ByteString[]> {
    return this.#listNames('Auth/UserList', EMPTY_BYTES);
  }

  roleNames(): Promise<readonly ByteString[]> {
    return this.#listNames('Auth/RoleList', EMPTY_BYTES);
  }

  async #listNames(method: string, request: Uint8Array): Promise<readonly ByteString[]> {
    return ((await this.call(method, request, pb.AuthNamesResponse)).names ?? []).map(toByteString);
  }

  /** Returns undefined if the role does not exist. */
  async rolePermissions(
    name: ByteString,
  ): Promise<readonly pb.Permission.$Properties[] | undefined> {
    const request = encode(pb.AuthRoleGetRequest, { role: fromByteString(name) });
    const response = this.call('Auth/RoleGet', request, pb.AuthRoleGetResponse);
    const role = await unlessEtcdError('role name not found', response);
    return role && (role.perm ?? []);
  }

  /**
   * Sets the password of the user that etcd-syncer logs in as, by default to the configured one. While
   * auth is still disabled, this is the only way to be sure that logging in will work once it is enabled.
   */
  async setOwnPassword(password = this.password ?? ''): Promise<void> {
    const request = encode(pb.AuthUserChangePasswordRequest, { name: this.user ?? '', password });
    await this.#own.auth('UserChangePassword', request);
  }
}

function encodeRange(request: RangeRequest): Uint8Array {
  return encode(pb.RangeRequest, withLongs(request));
}

function withLongs({
  limit = 0,
  revision = 0,
  ...fields
}: RangeRequest): pb.RangeRequest.$Properties {
  return { ...fields, limit: toLong(limit), revision: toLong(revision) };
}

function decodeAlarm(reader: Reader): Alarm {
  // AlarmMember: 1 memberID, 2 alarm.
  const alarm = { memberId: 0n, type: 0 };
  while (!reader.done) {
    const tag = reader.tag();
    if (tag === 0x08) alarm.memberId = reader.uint64();
    else if (tag === 0x10) alarm.type = reader.int32();
    else reader.skip(tag);
  }
  return alarm;
}

function createWatch({ start_revision = 0, ...fields }: WatchRange): pb.WatchRequest.$Properties {
  return { create_request: { ...fields, start_revision: toLong(start_revision) } };
}
