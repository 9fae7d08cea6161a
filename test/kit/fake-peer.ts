import { once } from 'node:events';
import {
  createServer,
  request as httpRequest,
  type IncomingHttpHeaders,
  type IncomingMessage,
  type Server,
  type ServerResponse,
} from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { encodeMessageFrame } from '../../src/etcd/wire/message-stream.ts';
import { encodeMessage } from '../../src/etcd/wire/raft-message.ts';
import type { Message } from '../../src/etcd/wire/types.ts';
import { readFrames, readMessage, type SeenMessage } from './raftpb.ts';

type StreamKind = 'msgapp' | 'message';

/** The learner that the fake lists in /members and dials. */
export interface FakeLearner {
  readonly id: bigint;
  readonly url: string;
}

/** A request that the fake received. */
export interface SeenRequest {
  readonly method: string;
  readonly path: string;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
}

/** A response that the fake received. `bytes` grows while a stream is open. */
export interface SeenResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  bytes: Buffer;
}

export interface FakePeerOptions {
  readonly id: bigint;
  readonly clusterId: bigint;
  readonly version?: string;
}

const LINK_HEARTBEAT_MS = 1_667;

/**
 * A fake etcd member. It serves the peer port, dials streams, sends whatever the test asks for, and
 * records everything that it receives. It can act as the leader of its own cluster, or as an
 * outsider to a real one (then only `dial` and `post` are useful).
 */
export class FakePeer {
  readonly id: bigint;
  readonly clusterId: bigint;
  readonly requests: SeenRequest[] = [];
  /** The responses to all of the fake's requests. */
  readonly answers: SeenResponse[] = [];
  /** Raft messages received by stream or POST, in order of arrival. Excludes link heartbeats. */
  readonly messages: SeenMessage[] = [];
  /** The bytes received on the msgapp stream that the fake dialed most recently. */
  msgappBytes: Buffer = Buffer.alloc(0);
  learner: FakeLearner | undefined;
  /** The etcd version that the fake reports. */
  version: string;
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  readonly #served: Partial<Record<StreamKind, ServerResponse>> = {};
  readonly #timer: NodeJS.Timeout;

  private constructor({ id, clusterId, version = '3.5.30' }: FakePeerOptions) {
    this.id = id;
    this.clusterId = clusterId;
    this.version = version;
    this.#server = createServer((incoming, response) => {
      this.#handle(incoming, response).catch(() => response.destroy());
    });
    this.#server.on('connection', socket => this.#track(socket));
    this.#timer = setInterval(() => {
      this.#served.msgapp?.write(Uint8Array.of(0));
      this.#served.message?.write(LINK_HEARTBEAT);
    }, LINK_HEARTBEAT_MS);
  }

  static async start(options: FakePeerOptions): Promise<FakePeer> {
    const peer = new FakePeer(options);
    peer.#server.listen(0, '127.0.0.1');
    await once(peer.#server, 'listening');
    return peer;
  }

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  /** Whether the learner has dialed both streams. */
  get isDialed(): boolean {
    return this.#served.msgapp !== undefined && this.#served.message !== undefined;
  }

  /** Dials both of the learner's streams, as a real member does. */
  async dialLearner(): Promise<void> {
    await this.dial('msgapp');
    await this.dial('message');
  }

  /** Dials one stream. Resolves with the response, whose `bytes` keep growing. */
  async dial(
    kind: StreamKind,
    headers: Record<string, string> = {},
    asId: bigint = this.id,
  ): Promise<SeenResponse> {
    return await this.send('GET', `/raft/stream/${kind}/${asId.toString(16)}`, {
      headers: { 'X-Raft-To': this.#requireLearner().id.toString(16), ...headers },
      onData: answer => {
        if (kind === 'msgapp' && answer.status === 200) this.msgappBytes = answer.bytes;
      },
      isMessages: kind === 'message',
    });
  }

  /** Sends a message, or arbitrary bytes, with POST /raft. */
  async post(
    body: Message | Uint8Array,
    headers: Record<string, string> = {},
    path = '/raft',
  ): Promise<SeenResponse> {
    const bytes = body instanceof Uint8Array ? body : encodeMessage(body);
    return await this.send('POST', path, { headers, body: bytes });
  }

  /**
   * Sends any request to the learner's peer port, with a member's headers. Resolves when the
   * response is complete or, for a stream, when it starts. Rejects on connection errors.
   */
  send(
    method: string,
    path: string,
    options: {
      readonly headers?: Record<string, string>;
      readonly body?: Uint8Array;
      readonly isMessages?: boolean;
      readonly onData?: (answer: SeenResponse) => void;
    } = {},
  ): Promise<SeenResponse> {
    const headers = {
      'X-Server-From': this.id.toString(16),
      'X-Server-Version': this.version,
      'X-Min-Cluster-Version': '3.0.0',
      'X-Etcd-Cluster-ID': this.clusterId.toString(16),
      ...options.headers,
    };
    const isStream = path.startsWith('/raft/stream/');
    return new Promise((resolve, reject) => {
      const url = new URL(path, this.#requireLearner().url);
      const outgoing = httpRequest(url, { method, headers, agent: false }, response => {
        const answer: SeenResponse = {
          status: response.statusCode ?? 0,
          headers: response.headers,
          bytes: Buffer.alloc(0),
        };
        this.answers.push(answer);
        const frames = new FrameCounter(message => this.messages.push(message));
        response.on('data', (chunk: Buffer) => {
          answer.bytes = Buffer.concat([answer.bytes, chunk]);
          if (options.isMessages === true && answer.status === 200) frames.take(answer.bytes);
          options.onData?.(answer);
        });
        response.on('error', () => undefined);
        if (isStream && answer.status === 200) resolve(answer);
        else response.once('close', () => resolve(answer));
      });
      outgoing.once('socket', socket => this.#track(socket));
      outgoing.on('error', reject);
      outgoing.end(options.body);
    });
  }

  /** Sends a message on the message stream that the learner dialed. */
  sendMessage(message: Message): void {
    this.sendBytes('message', encodeMessageFrame(message));
  }

  /** Sends a MsgApp as a full frame (type 2) on the msgapp stream that the learner dialed. */
  sendAppend(message: Message): void {
    this.sendBytes('msgapp', Buffer.concat([Uint8Array.of(2), encodeMessageFrame(message)]));
  }

  /** Sends arbitrary bytes on a stream that the learner dialed. */
  sendBytes(kind: StreamKind, bytes: Uint8Array): void {
    const stream = this.#served[kind];
    if (stream === undefined) throw new Error(`the learner has not dialed the ${kind} stream`);
    stream.write(bytes);
  }

  /** Destroys the streams that the learner dialed. */
  dropStreams(): void {
    for (const kind of ['msgapp', 'message'] as const) {
      this.#served[kind]?.destroy();
      delete this.#served[kind];
    }
  }

  /** The received messages with this type name, in order. */
  named(name: string): SeenMessage[] {
    return this.messages.filter(message => message.name === name);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    clearInterval(this.#timer);
    const closed = new Promise(resolve => this.#server.close(resolve));
    for (const socket of this.#sockets) socket.destroy();
    await closed;
  }

  #requireLearner(): FakeLearner {
    if (this.learner === undefined) throw new Error('the fake peer has no learner configured');
    return this.learner;
  }

  #track(socket: Socket): void {
    this.#sockets.add(socket);
    socket.once('close', () => this.#sockets.delete(socket));
    socket.on('error', () => undefined);
  }

  async #handle(incoming: IncomingMessage, response: ServerResponse): Promise<void> {
    const chunks: Buffer[] = [];
    for await (const chunk of incoming) chunks.push(chunk as Buffer);
    const path = incoming.url ?? '/';
    const method = incoming.method ?? '';
    const body = Buffer.concat(chunks);
    this.requests.push({ method, path, headers: incoming.headers, body });
    response.setHeader('X-Etcd-Cluster-ID', this.clusterId.toString(16));
    const kind = /^\/raft\/stream\/(msgapp|message)\//.exec(path)?.[1] as StreamKind | undefined;
    if (kind !== undefined) this.#serve(kind, response);
    else if (path === '/raft') {
      this.messages.push(readMessage(body));
      response.writeHead(204).end();
    } else if (path === '/version') {
      const cluster = this.version.replace(/\d+$/, '0');
      response.end(`{"etcdserver":"${this.version}","etcdcluster":"${cluster}"}`);
    } else if (path === '/members') response.end(this.#members());
    else response.writeHead(404).end('404 page not found\n');
  }

  #serve(kind: StreamKind, response: ServerResponse): void {
    this.#served[kind]?.destroy();
    this.#served[kind] = response;
    response.once('close', () => {
      if (this.#served[kind] === response) delete this.#served[kind];
    });
    response.writeHead(200, { 'X-Server-Version': this.version });
    response.flushHeaders();
  }

  #members(): string {
    const own = `{"id":${this.id},"peerURLs":["${this.url}"],"name":"fake"}`;
    const { learner } = this;
    if (learner === undefined) return `[${own}]`;
    return `[${own},{"id":${learner.id},"peerURLs":["${learner.url}"],"isLearner":true}]`;
  }
}

/** The link heartbeat that every version recognises: a MsgHeartbeat from 0 to 0. */
const LINK_HEARTBEAT = Buffer.from([0, 0, 0, 0, 0, 0, 0, 2, 0x08, 0x08]);

/** Reports each message of a growing message stream exactly once. */
class FrameCounter {
  readonly #onMessage: (message: SeenMessage) => void;
  #seen = 0;

  constructor(onMessage: (message: SeenMessage) => void) {
    this.#onMessage = onMessage;
  }

  take(bytes: Buffer): void {
    const all = readFrames(bytes);
    for (const message of all.slice(this.#seen)) {
      if (!message.isLinkHeartbeat) this.#onMessage(message);
    }
    this.#seen = all.length;
  }
}
