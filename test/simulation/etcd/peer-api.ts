import { Reader } from '../../../src/etcd/wire/cursor.ts';
import { decodeMessage } from '../../../src/etcd/wire/raft-message.ts';
import { MessageType } from '../../../src/etcd/wire/types.ts';
import { decodeDatabase } from './database.ts';
import { asGrpcError } from './errors.ts';
import { renew, timeToLive } from './lease-requests.ts';
import type { ModelMember } from './member.ts';
import { type Membership, memberJson } from './membership.ts';
import type { Exchange } from './serve.ts';
import type { StreamKind } from './transport.ts';

/** undefined for a stream, which stays open. */
type Reply = readonly [status: number, body?: string | Uint8Array] | undefined;

/** /members is by far the most frequent request. */
const LISTS = new WeakMap<Membership, string>();
const REMOVED: Reply = [403, 'cannot process message from removed member'];

/** A member's peer port: etcdhttp/peer.go and rafthttp/http.go. */
export async function handlePeerRequest(member: ModelMember, exchange: Exchange): Promise<void> {
  const { response } = exchange;
  response.setHeader('x-etcd-cluster-id', member.cluster.id.toString(16));
  response.setHeader('x-server-version', member.cluster.release);
  const reply = await route(member, exchange);
  if (reply !== undefined) response.writeHead(reply[0]).end(reply[1]);
}

function route(member: ModelMember, exchange: Exchange): Reply | Promise<Reply> {
  const { url, headers } = exchange.request;
  if (url === '/version') return [200, member.cluster.versionJson];
  if (url === '/members') return [200, listOf(member.membership)];
  if (url === '/downgrade/enabled')
    return member.requests.read().then(isRead => (isRead ? [200, 'false'] : [500, 'timed out']));
  if (url === renew.path) return renew.serve(member, exchange.body);
  if (url === timeToLive.path) return timeToLive.serve(member, exchange.body);
  if (headers['x-etcd-cluster-id'] !== member.cluster.id.toString(16))
    return [412, 'cluster ID mismatch'];
  if (url === '/members/hashkv') return hash(member, JSON.parse(exchange.body.toString()).revision);
  if (url === '/raft') return receiveMessage(member, exchange);
  if (url === '/raft/snapshot') return receiveSnapshot(member, exchange.body);
  if (url.startsWith('/raft/stream/')) return openStream(member, exchange);
  throw new Error(`${url} is not modelled`);
}

function listOf(membership: Membership): string {
  const list = LISTS.get(membership) ?? `[${[...membership.members.values()].map(memberJson)}]`;
  LISTS.set(membership, list);
  return list;
}

function hash({ hashes, state: { store } }: ModelMember, wanted = 0): Reply {
  try {
    const { hash, compactRevision, hashRevision } = hashes.at(store, wanted);
    const revisions = { compact_revision: compactRevision, hash_revision: hashRevision };
    return [200, JSON.stringify({ header: { revision: store.revision }, hash, ...revisions })];
  } catch (error) {
    return [400, asGrpcError(error).details.replace('etcdserver: ', '')];
  }
}

async function receiveMessage(member: ModelMember, { request, body }: Exchange): Promise<Reply> {
  const message = decodeMessage(new Reader(body));
  const url = request.headers['x-peerurls'];
  if (url) member.transport.addRemote(message.from, url);
  if (member.membership.removed.has(message.from)) return REMOVED;
  if (message.type === MessageType.Prop) {
    await member.requests.until(() => member.hasLeader);
    // node.Step returns only once raft has taken the proposal, so a lost one gets no response.
    await new Promise<void>(resolve => member.transport.receive(message, resolve));
  } else member.transport.receive(message);
  return [204];
}

async function receiveSnapshot(member: ModelMember, body: Buffer): Promise<Reply> {
  const end = 8 + body.readUInt32BE(4);
  const message = decodeMessage(new Reader(body.subarray(8, end)));
  const state = await decodeDatabase(body.subarray(end));
  if (member.membership.removed.has(message.from)) return REMOVED;
  const { index = 0, term: logTerm = 0 } = message.snapshot ?? {};
  member.receive({ ...message, index, logTerm, state });
  return [204];
}

function openStream(member: ModelMember, { request, response }: Exchange): Reply {
  const [kind, hex] = request.url.split('/').slice(-2);
  const from = BigInt(`0x${hex}`);
  const url = request.headers['x-peerurls'];
  if (member.membership.removed.has(from)) return [410, 'removed member'];
  if (url) member.transport.addRemote(from, url);
  if (!member.membership.members.has(from)) return [404, 'error sender not found'];
  if (request.headers['x-raft-to'] !== member.id.toString(16)) return [412, 'to field mismatch'];
  response.flushHeaders();
  member.transport.attach(from, kind as StreamKind, response);
  return undefined;
}
