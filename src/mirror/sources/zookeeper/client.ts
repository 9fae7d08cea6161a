import { errorText, SyncerError, toSyncerError } from '../../../base/errors/errors.ts';
import { type ByteString, toByteString } from '../../../base/model/bytes.ts';
import { pause } from '../../../base/util/pause.ts';
import { formatBytes } from '../../../base/util/units.ts';
import { type Address, Connection, describeAddress, diagnoseTlsFailure } from './connection.ts';
import { JuteError, JuteReader, JuteWriter, MAX_LENGTH, TruncatedRecordError } from './jute.ts';
import { ROOT } from './keys.ts';
import { resolveAll } from './resolve.ts';
import { Code, serverError } from './server-errors.ts';
import type { NodeData } from './tree.ts';

/** The requested session timeout; the server may grant less. */
const SESSION_TIMEOUT_MS = 30_000;
/**
 * How long to wait for a graceful close, which removes the session's ephemeral nodes immediately.
 */
const CLOSE_TIMEOUT_MS = 2_000;

/** ZooDefs.OpCode, as clients use them. */
const Op = {
  Create: 1,
  Delete: 2,
  GetData: 4,
  GetChildren: 8,
  Sync: 9,
  Ping: 11,
  CreateContainer: 19,
  Auth: 100,
  AddWatch: 106,
  CloseSession: -11,
} as const;

/** Reserved xids: of watch events, pings and authentication. */
const EVENT_XID = -1;
const PING_XID = -2;
const AUTH_XID = -4;

/** Size limit of a list of children. Parsing takes about three times that much memory. */
const MAX_LIST_BYTES = 256 * 1024 * 1024;
/**
 * Delays before a throttled request is retried. Failing instead would mean a new session, which
 * reads every node again.
 */
const THROTTLED_PAUSES_MS = [100, 200, 400, 800, 1_600, 3_200];

/** Flags of a new node (CreateMode.java). */
const EPHEMERAL = 1;
const CONTAINER = 4;
/** Perms.ALL. Nodes created by this client have an open ACL. */
const ALL_PERMISSIONS = 31;

const ANY_VERSION = -1;
/** AddWatchMode.PERSISTENT_RECURSIVE. */
const RECURSIVE = 1;
/** xids are positive ints, and wrap around after this one. */
const MAX_XID = 2 ** 31 - 1;

/** A request about a node. */
interface Request {
  readonly type: number;
  /** The verb for error messages, such as "read". */
  readonly verb: string;
  readonly path: ByteString;
  /** Writes the fields after the path, if there are any. */
  readonly write?: (body: JuteWriter) => JuteWriter;
}

/** A node as returned by getData. */
export interface ClientNode extends NodeData {
  /** Number of children. */
  readonly children: number;
}

export interface ZooKeeperClientOptions {
  /** The servers' client ports. The first that grants a session is used. */
  readonly addresses: readonly Address[];
  readonly login: { readonly user: string | undefined; readonly password: string | undefined };
  /** The `server` of a session that failed; it is tried last, so that one faulty server does not block the others. */
  readonly after?: string | undefined;
  /** Closes the connection when aborted. */
  readonly signal: AbortSignal;
}

interface Reply {
  readonly code: number;
  readonly reader: JuteReader;
}

interface PendingRequest {
  readonly xid: number;
  /** The parent's path, if this is a getChildren request. */
  readonly parentPath: ByteString | undefined;
  readonly resolve: (reply: Reply) => void;
  readonly reject: (error: SyncerError) => void;
}

/**
 * A minimal ZooKeeper client for one session. It never reconnects: when the connection ends, the
 * caller must open a new client and start over. Requests are pipelined, and answered in order.
 *
 * All methods throw SOURCE_UNREACHABLE when the connection ends; see serverError for the errors
 * that a server returns.
 */
export class ZooKeeperClient {
  readonly #connection: Connection;
  readonly #pending: PendingRequest[] = [];
  readonly #signal: AbortSignal;
  readonly #abort = (): void => this.#connection.close();
  #pingTimer: NodeJS.Timeout | undefined;
  #onChange: ((path: ByteString) => void) | undefined;
  #requestCount = 0;
  #zxid = 0;
  #failure: SyncerError | undefined;

  private constructor(connection: Connection, signal: AbortSignal) {
    this.#connection = connection;
    this.#signal = signal;
    signal.addEventListener('abort', this.#abort);
  }

  /**
   * Tries each server in turn. Throws the first specific error (TLS_*, SOURCE_UNAUTHORISED,
   * ZOOKEEPER_CLIENT_PORT) if none grants a session, and otherwise SOURCE_UNREACHABLE.
   */
  static async open({
    addresses,
    login,
    after,
    signal,
  }: ZooKeeperClientOptions): Promise<ZooKeeperClient> {
    const errors: SyncerError[] = [];
    const all = await resolveAll(addresses, signal);
    const first = all.findIndex(address => describeAddress(address) === after) + 1;
    for (const address of [...all.slice(first), ...all.slice(0, first)]) {
      try {
        return await ZooKeeperClient.#connect(address, login, signal);
      } catch (error) {
        signal.throwIfAborted();
        errors.push(toSyncerError(error));
      }
    }
    const specific = errors.find(({ code }) => code !== 'SOURCE_UNREACHABLE');
    if (specific !== undefined) throw specific;
    const texts = errors.map(({ message }) => message).join('; ');
    throw new SyncerError(
      'SOURCE_UNREACHABLE',
      `could not open a session with any ZooKeeper server: ${texts}`,
    );
  }

  static async #connect(
    address: Address,
    { user, password }: ZooKeeperClientOptions['login'],
    signal: AbortSignal,
  ): Promise<ZooKeeperClient> {
    const connection = await Connection.open(address, signal);
    const client = new ZooKeeperClient(connection, signal);
    try {
      await client.#handshake();
      if (user !== undefined) await client.#authenticate(user, password ?? '');
      return client;
    } catch (error) {
      client.#end(toSyncerError(error));
      // A server's rejection of the client certificate only shows after the TLS handshake.
      throw (await diagnoseTlsFailure(address, error)) ?? error;
    }
  }

  /** The last transaction that the server had applied at its latest reply. */
  get zxid(): number {
    return this.#zxid;
  }

  /** Identifies the server of this session. */
  get server(): string {
    return describeAddress(this.#connection.address);
  }

  get connection(): Pick<Connection, 'name' | 'lastReceivedMs' | 'receivedBytes'> {
    return this.#connection;
  }

  /**
   * Calls `onChange` for each node at or below the roots that is created, set or deleted from now
   * on. If it throws, the session ends. Throws ZOOKEEPER_NO_WATCH if the server has no recursive
   * watches.
   */
  async watch(roots: readonly ByteString[], onChange: (path: ByteString) => void): Promise<void> {
    this.#onChange = onChange;
    const write = (body: JuteWriter): JuteWriter => body.int(RECURSIVE);
    for (const path of roots) {
      await this.#request({ type: Op.AddWatch, verb: 'watch', path, write }, () => true);
    }
  }

  /**
   * Waits until the server, which may lag behind its leader, has applied everything committed
   * before this call.
   */
  async sync(path: ByteString = ROOT): Promise<void> {
    await this.#request({ type: Op.Sync, verb: 'sync', path }, () => true);
  }

  /** Returns undefined if the node does not exist. */
  async read(path: ByteString): Promise<ClientNode | undefined> {
    const request = { type: Op.GetData, verb: 'read', path, write: withoutWatch };
    return await this.#request(request, reader => {
      const data = reader.buffer();
      const [created, modified] = [reader.safeLong(), reader.safeLong()];
      reader.skip(8 + 8 + 4); // ctime, mtime, version
      const childVersion = reader.int();
      reader.skip(4); // aversion
      const owner = BigInt.asUintN(64, reader.long());
      reader.skip(4); // Length of the data.
      const [children, childrenChanged] = [reader.int(), reader.safeLong()];
      // The cversion that a client sees counts deletions as well as creations (DataNode.copyStat).
      const childrenCreated = (childVersion + children) >>> 1;
      return { data, created, modified, childrenChanged, childrenCreated, owner, children };
    });
  }

  /** Returns the names of a node's children; none if the node does not exist. */
  async children(path: ByteString): Promise<readonly ByteString[]> {
    const request = { type: Op.GetChildren, verb: 'list', path, write: withoutWatch };
    const found = await this.#request(request, reader => {
      const names: ByteString[] = [];
      for (let left = reader.count(); left > 0; left -= 1)
        names.push(toByteString(reader.buffer()));
      return names;
    });
    return found ?? [];
  }

  async createEphemeral(path: ByteString, data: Uint8Array): Promise<void> {
    await this.#create(Op.Create, path, data, EPHEMERAL);
  }

  /** Creates a node that the server removes once its last child is gone. */
  async createContainer(path: ByteString): Promise<void> {
    await this.#create(Op.CreateContainer, path, Buffer.alloc(0), CONTAINER);
  }

  /** Removes a node, if it exists. */
  async remove(path: ByteString): Promise<void> {
    const write = (body: JuteWriter): JuteWriter => body.int(ANY_VERSION);
    await this.#request({ type: Op.Delete, verb: 'remove', path, write }, () => true);
  }

  /** Closes the session, which removes its ephemeral nodes. */
  async close(): Promise<void> {
    if (this.#failure === undefined) {
      const closeTimer = setTimeout(() => this.#connection.close(), CLOSE_TIMEOUT_MS);
      // The server may close the connection instead of replying.
      await this.#send(Op.CloseSession, body => body).catch(() => undefined);
      clearTimeout(closeTimer);
    }
    this.#end(new SyncerError('SOURCE_UNREACHABLE', 'the ZooKeeper session was closed'));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #handshake(): Promise<void> {
    const connection = this.#connection;
    // Protocol version, last zxid seen, timeout, session ID (0 = new), password, and read-only
    // flag.
    const connectRequest = new JuteWriter()
      .int(0)
      .long(0n)
      .int(SESSION_TIMEOUT_MS)
      .long(0n)
      .buffer(Buffer.alloc(16));
    connection.send(framed(connectRequest.bool(false).finish()));
    const reply = await connection.read(readFrame).catch((error: unknown) => {
      throw error instanceof JuteError ? notAClientPortError(connection, error) : error;
    });
    const timeoutMs = readSafely(connection, new JuteReader(reply), reader => {
      reader.skip(4); // Version of the protocol.
      return reader.int();
    });
    if (timeoutMs <= 0) throw notAClientPortError(connection, 'it did not grant a session');
    this.#pingTimer = setInterval(() => {
      connection.send(framed(new JuteWriter().int(PING_XID).int(Op.Ping).finish()));
    }, Math.min(timeoutMs, SESSION_TIMEOUT_MS) / 3);
    void this.#listen();
  }

  async #authenticate(user: string, password: string): Promise<void> {
    const login = (body: JuteWriter): JuteWriter =>
      body.int(0).text('digest').text(`${user}:${password}`);
    const { code } = await this.#send(Op.Auth, login, undefined, AUTH_XID);
    if (code !== Code.Ok) throw serverError(code, this.server, 'log in');
  }

  async #create(type: number, path: ByteString, data: Uint8Array, flags: number): Promise<void> {
    const write = (body: JuteWriter): JuteWriter =>
      body.buffer(data).int(1).int(ALL_PERMISSIONS).text('world').text('anyone').int(flags);
    if (await this.#request({ type, verb: 'create', path, write }, () => true)) return;
    throw serverError(Code.NoNode, this.server, `create ${quoted(path)}`);
  }

  /**
   * Sends a request, retrying while it is throttled, and parses the reply. Returns undefined if the
   * node does not exist.
   */
  async #request<T>(
    { type, verb, path, write = body => body }: Request,
    read: (reader: JuteReader) => T,
  ): Promise<T | undefined> {
    const bytes = Buffer.from(path, 'latin1');
    const parentPath = type === Op.GetChildren ? path : undefined;
    const send = (): Promise<Reply> =>
      this.#send(type, body => write(body.buffer(bytes)), parentPath);
    let reply = await send();
    for (const pauseMs of THROTTLED_PAUSES_MS) {
      if (reply.code !== Code.Throttled) break;
      await pause(pauseMs, this.#signal);
      reply = await send();
    }
    const { code, reader } = reply;
    if (code === Code.Ok) return readSafely(this.#connection, reader, read);
    if (code === Code.NoNode) return undefined;
    if (type === Op.AddWatch && (code === Code.Unimplemented || code === Code.Marshalling)) {
      const text = `${this.#connection.name} does not support recursive watches`;
      throw new SyncerError('ZOOKEEPER_NO_WATCH', text);
    }
    throw serverError(code, this.server, `${verb} ${quoted(path)}`);
  }

  async #send(
    type: number,
    write: (body: JuteWriter) => JuteWriter,
    parentPath?: ByteString,
    xid = (this.#requestCount++ % MAX_XID) + 1,
  ): Promise<Reply> {
    if (this.#failure !== undefined) throw this.#failure;
    return await new Promise((resolve, reject) => {
      this.#pending.push({ xid, parentPath, resolve, reject });
      this.#connection.send(framed(write(new JuteWriter().int(xid).int(type)).finish()));
    });
  }

  async #listen(): Promise<void> {
    const connection = this.#connection;
    try {
      for (;;) {
        const frame = connection.tryRead(this.#readReplyFrame);
        if (frame === undefined) await connection.waitForData();
        else this.#handleFrame(frame);
      }
    } catch (error) {
      this.#end(
        error instanceof JuteError ? notAClientPortError(connection, error) : toSyncerError(error),
      );
    }
  }

  /**
   * Reads a frame. Only a getChildren reply may exceed the usual limit, because `jute.maxbuffer`
   * does not bound it.
   */
  readonly #readReplyFrame = (reader: JuteReader): Buffer => {
    const start = reader.pos;
    const length = reader.int();
    const pending = this.#pending[0];
    if (length <= MAX_LENGTH || pending?.parentPath === undefined || reader.int() !== pending.xid) {
      reader.pos = start;
      return readFrame(reader);
    }
    if (length > MAX_LIST_BYTES) {
      const text = `could not list the children of ${quoted(pending.parentPath)}: their names take ${formatBytes(length)}, and a client reads at most ${formatBytes(MAX_LIST_BYTES)}`;
      throw new SyncerError('ZOOKEEPER_LIST_TOO_LARGE', text);
    }
    reader.skip(length - 4);
    return reader.bytes.subarray(start + 4, reader.pos);
  };

  #handleFrame(frame: Buffer): void {
    const reader = new JuteReader(frame);
    const readHeader = (): readonly [number, number, number] => [
      reader.int(),
      reader.safeLong(-1),
      reader.int(),
    ];
    const [xid, zxid, code] = readSafely(this.#connection, reader, readHeader);
    if (xid === PING_XID) return;
    if (xid === EVENT_XID && this.#onChange !== undefined) {
      this.#onChange(readSafely(this.#connection, reader, readEvent));
      return;
    }
    // Only replies advance the zxid: an event belongs to a transaction whose other events may not
    // have arrived yet.
    this.#zxid = Math.max(this.#zxid, zxid);
    const [pending] = this.#pending;
    if (pending?.xid !== xid) throw new JuteError(`unexpected reply with xid ${xid}`);
    this.#pending.shift();
    pending.resolve({ code, reader });
  }

  #end(error: SyncerError): void {
    this.#failure ??= error;
    clearInterval(this.#pingTimer);
    this.#signal.removeEventListener('abort', this.#abort);
    this.#connection.close();
    for (const { reject } of this.#pending.splice(0)) reject(this.#failure);
  }
}

function quoted(path: ByteString): string {
  return JSON.stringify(Buffer.from(path, 'latin1').toString());
}

/** Adds a length prefix. A frame has the same encoding as a Jute buffer. */
function framed(bytes: Uint8Array): Buffer {
  return new JuteWriter().buffer(bytes).finish();
}

function readFrame(reader: JuteReader): Buffer {
  return reader.buffer();
}

/**
 * Parses a WatcherEvent (type, state, path). The type is ignored, since the node is read again in
 * any case.
 */
function readEvent(reader: JuteReader): ByteString {
  reader.skip(4 + 4);
  return toByteString(reader.buffer());
}

function withoutWatch(body: JuteWriter): JuteWriter {
  return body.bool(false);
}

/** Runs a parser, and converts malformed or truncated data to ZOOKEEPER_CLIENT_PORT. */
function readSafely<T>(
  connection: Connection,
  reader: JuteReader,
  read: (reader: JuteReader) => T,
): T {
  try {
    return read(reader);
  } catch (error) {
    const isGarbled = error instanceof TruncatedRecordError || error instanceof JuteError;
    throw isGarbled ? notAClientPortError(connection, error) : error;
  }
}

function notAClientPortError({ name }: Connection, reason: unknown): SyncerError {
  const text = `${name} does not respond like a ZooKeeper client port: ${errorText(reason)}`;
  return new SyncerError('ZOOKEEPER_CLIENT_PORT', text);
}
