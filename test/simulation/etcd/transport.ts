import { Writer } from '../../../src/etcd/wire/cursor.ts';
import {
  encodeMessageFrame,
  MESSAGE_LINK_HEARTBEAT,
  MessageParser,
} from '../../../src/etcd/wire/message-stream.ts';
import { MSGAPP_LINK_HEARTBEAT, MsgAppParser } from '../../../src/etcd/wire/msgapp-stream.ts';
import { encodeMessage } from '../../../src/etcd/wire/raft-message.ts';
import { EntryType, type Message, MessageType } from '../../../src/etcd/wire/types.ts';
import {
  type ClientRequest,
  type IncomingMessage,
  parseUrl,
  request,
  type ServerResponse,
} from '../edge/http.ts';
import type { AppliedState } from './applied-state.ts';
import { encodeDatabase, loseKeyPage, uint64 } from './database.ts';
import type { ModelMember } from './member.ts';
import type { ModelMessage } from './message.ts';

const KINDS = ['msgapp', 'message'] as const;
export type StreamKind = (typeof KINDS)[number];
const LINK_HEARTBEAT_MS = 1_667;
const MESSAGE_BYTES = 40;
const FULL_APPEND = Uint8Array.of(2);

/** An ID that etcd-syncer plays. */
class Peer {
  /** The streams that the member reads, and those that it writes. */
  readonly dialed = new Map<StreamKind, ClientRequest>();
  readonly served = new Map<StreamKind, ServerResponse>();
  readonly id: bigint;
  url: string;
  target: ReturnType<typeof parseUrl>;

  constructor(id: bigint, url: string) {
    this.id = id;
    this.url = url;
    this.target = parseUrl(url);
  }

  /** peer.update: open streams stay at the old URL. */
  update(url: string): void {
    this.url = url;
    this.target = parseUrl(url);
  }
}

/** rafthttp.Transport, for one run of a member. Only etcd-syncer is reached through HTTP. */
export class MemberTransport {
  /** How often a peer's stream has displaced one that was still open. */
  replacedStreams = 0;
  /** By sender. Every message counts as MESSAGE_BYTES. */
  readonly receivedBytes = new Map<bigint, number>();
  readonly #member: ModelMember;
  readonly #peers = new Map<bigint, Peer>();
  /** Senders that are not members, but have named a URL. */
  readonly #remotes = new Map<bigint, Peer>();

  constructor(member: ModelMember) {
    this.#member = member;
  }

  /** The IDs that etcd-syncer plays, and that have a stream open. */
  get connectedPeers(): bigint[] {
    return [...this.#peers.values()].filter(({ served }) => served.size > 0).map(({ id }) => id);
  }

  start(): void {
    this.#member.every(LINK_HEARTBEAT_MS, () => {
      for (const { served } of this.#peers.values()) {
        served.get('msgapp')?.write(MSGAPP_LINK_HEARTBEAT);
        served.get('message')?.write(MESSAGE_LINK_HEARTBEAT);
      }
    });
  }

  /** Call this when the member list has changed. */
  updatePeers(): void {
    const { membership, peerUrl } = this.#member;
    const isServer = (url: string): boolean => parseUrl(url).port === parseUrl(peerUrl).port;
    for (const { id, dialed, served } of this.#peers.values()) {
      if (membership.members.has(id)) continue;
      this.#peers.delete(id);
      for (const stream of [...dialed.values(), ...served.values()]) stream.destroy();
    }
    for (const { id, peerUrls } of membership.members.values())
      if (this.#peers.has(id)) this.#peers.get(id)?.update(peerUrls.join());
      else if (!peerUrls.some(isServer)) this.#peers.set(id, new Peer(id, peerUrls.join()));
  }

  addRemote(id: bigint, url: string): void {
    if (!(this.#peers.has(id) || this.#remotes.has(id))) this.#remotes.set(id, new Peer(id, url));
  }

  /** Opens the missing streams. etcd tries that ten times a second. */
  redial(): void {
    for (const peer of this.#peers.values())
      if (peer.dialed.size < KINDS.length && this.#isListening(peer))
        for (const kind of KINDS) if (!peer.dialed.has(kind)) this.#dial(peer, kind);
  }

  /** Takes a stream that a peer has dialed, and closes its previous one. */
  attach(id: bigint, kind: StreamKind, response: ServerResponse): void {
    const served = this.#peers.get(id)?.served;
    if (served?.has(kind)) this.replacedStreams += 1;
    served?.get(kind)?.end();
    served?.set(kind, response);
    response.on('close', () => served?.get(kind) === response && served.delete(kind));
  }

  send(message: ModelMessage): void {
    this.#disturb(message, () => this.#route(message));
  }

  /** Passes on a message from etcd-syncer. */
  receive(message: ModelMessage, onReceived?: () => void): void {
    const { from } = message;
    this.receivedBytes.set(from, (this.receivedBytes.get(from) ?? 0) + MESSAGE_BYTES);
    this.#disturb(message, () => {
      this.#member.receive(message);
      onReceived?.();
    });
  }

  /** Resolves when the transfer has ended, whatever its outcome. */
  async sendSnapshot(
    message: ModelMessage,
    state: AppliedState,
    isDamaged: boolean,
  ): Promise<void> {
    const peer = this.#peers.get(message.to);
    if (peer === undefined) return this.send({ ...message, state });
    const head = encodeSnapshotMessage(message, state);
    const database = await encodeDatabase(state, { index: message.index, term: message.logTerm });
    if (isDamaged) loseKeyPage(database);
    const post = this.#request(peer, 'POST', '/raft/snapshot');
    post.end(Buffer.concat([uint64(head.length), head, database]));
    await new Promise(resolve => post.socket.on('close', resolve));
  }

  #disturb({ type, entries }: Message, pass: () => void): void {
    // etcd itself would apply a duplicated write twice. Its transport never repeats one.
    const isWrite = type === MessageType.Prop && entries.some(e => e.type === EntryType.Normal);
    this.#member.network.disturb(this.#member, !isWrite, pass);
  }

  /** peer.pick. */
  #route(message: ModelMessage): void {
    const { cluster, network } = this.#member;
    const real = cluster.members.find(({ id }) => id === message.to);
    if (real !== undefined) {
      network.transmit(this.#member, real, () => real.receive(message));
      return;
    }
    const peer = this.#peers.get(message.to) ?? this.#remotes.get(message.to);
    const appends = message.type === MessageType.App ? peer?.served.get('msgapp') : undefined;
    const stream = peer?.served.get('message');
    if (appends) appends.write(Buffer.concat([FULL_APPEND, encodeMessageFrame(message)]));
    else if (stream) stream.write(encodeMessageFrame(message));
    else if (peer && this.#isListening(peer))
      this.#request(peer, 'POST', '/raft').end(encodeMessage(message));
  }

  /** Saves the time of simulating a connection that would be refused. */
  #isListening({ target: { address, port } }: Peer): boolean {
    return port > 0 && this.#member.network.resolve(address, port).listeners.has(port);
  }

  #dial(peer: Peer, kind: StreamKind): void {
    const { id } = this.#member;
    const stream = this.#request(peer, 'GET', `/raft/stream/${kind}/${id.toString(16)}`);
    peer.dialed.set(kind, stream);
    stream.socket.on('close', () => peer.dialed.delete(kind));
    stream.on('response', (response: IncomingMessage) => {
      if (response.statusCode !== 200) return;
      const sink = { message: (each: Message) => this.receive(each), linkHeartbeat: () => {} };
      const parser =
        kind === 'msgapp' ? new MsgAppParser(peer.id, id, sink) : new MessageParser(sink);
      response.on('data', (chunk: Buffer) => parser.feed(chunk));
    });
    stream.end();
  }

  #request(peer: Peer, method: string, path: string): ClientRequest {
    const { id, cluster, name } = this.#member;
    const headers = {
      'x-server-from': id.toString(16),
      'x-server-version': cluster.release,
      'x-etcd-cluster-id': cluster.id.toString(16),
      'x-raft-to': peer.id.toString(16),
    };
    return request(`${peer.url}${path}`, { method, headers })
      .on('error', () => undefined) // Raft tolerates the loss, and streams are dialed again.
      .on('response', ({ statusCode }: IncomingMessage) => {
        if (statusCode === 403 || statusCode === 410)
          throw new Error(`${name} would shut down after status ${statusCode}`);
      });
  }
}

/** Message { 9 snapshot { 2 metadata { 1 conf_state { 1 voters, 2 learners }, 2 index, 3 term } } } */
function encodeSnapshotMessage(message: Message, { membership }: AppliedState): Buffer {
  const confState = new Writer();
  for (const id of membership.voters) confState.int64Field(1, id);
  for (const id of membership.learners) confState.int64Field(2, id);
  const metadata = new Writer()
    .bytesField(1, confState.finish())
    .uintField(2, message.index)
    .uintField(3, message.logTerm);
  const snapshot = new Writer().bytesField(2, metadata.finish()).finish();
  const head = encodeMessage({ ...message, index: 0, logTerm: 0 });
  return Buffer.concat([head, new Writer().bytesField(9, snapshot).finish()]);
}
