import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { encodeMessage, message } from '../../src/etcd/wire/raft-message.ts';
import type { Entry, Message } from '../../src/etcd/wire/types.ts';
import { MessageType } from '../../src/etcd/wire/types.ts';
import type { FakePeer } from '../kit/fake-peer.ts';
import { seededRandom } from '../kit/load.ts';
import { snapshotMessage } from '../kit/raftpb.ts';

/** What an attacker may know about the source's raft state. */
export interface AttackTarget {
  /** The learner's member ID. `from` is the ID that the attacker claims. */
  readonly learnerId: bigint;
  readonly from: bigint;
  readonly term: number;
  readonly index: number;
}

/**
 * One kind of hostile input to a peer port. Resolves when it has been sent. The fake peer records
 * the responses.
 */
export type Attack = (attacker: FakePeer, target: AttackTarget) => Promise<void>;

const HUGE_TERM = 1_000_000;
const random = seededRandom(7);

function randomBytes(length: number): Buffer {
  return Buffer.from(Array.from({ length }, () => Math.floor(random() * 256)));
}

function u64(value: number): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE(BigInt(value));
  return bytes;
}

function forged(target: AttackTarget, fields: Partial<Message> & Pick<Message, 'type'>): Message {
  return message({ from: target.from, to: target.learnerId, term: target.term, ...fields });
}

function entries(first: number, count: number, term: number): Entry[] {
  return Array.from({ length: count }, (_, i) => ({
    type: 0,
    term,
    index: first + i,
    data: Buffer.from('forged'),
  }));
}

/**
 * How long to wait for a response. A snapshot that arrives at a bad moment is answered late, and a
 * real sender would wait.
 */
const RESPONSE_TIMEOUT_MS = 1_500;

/** Posts and ignores failures, since refused or aborted requests are the expected outcome. */
async function post(
  attacker: FakePeer,
  body: Message | Uint8Array,
  headers: Record<string, string> = {},
  path = '/raft',
): Promise<void> {
  const answer = attacker.post(body, headers, path).catch(() => undefined);
  await Promise.race([answer, sleep(RESPONSE_TIMEOUT_MS, undefined, { ref: false })]);
}

/**
 * Opens `count` connections, writes an initial payload on each, trickles bytes for `holdMs`, then
 * closes them.
 */
async function openMany(
  attacker: FakePeer,
  count: number,
  initialBytes: (i: number) => string | Uint8Array,
  holdMs: number,
): Promise<void> {
  const sockets: Socket[] = [];
  const port = Number(new URL(attacker.learner?.url ?? '').port);
  for (let i = 0; i < count; i += 1) {
    const socket = connect(port, '127.0.0.1');
    socket.on('error', () => undefined);
    socket.write(initialBytes(i));
    sockets.push(socket);
    if (i % 50 === 49) await Promise.race([once(socket, 'connect'), sleep(200)]);
  }
  for (let elapsedMs = 0; elapsedMs < holdMs; elapsedMs += 250) {
    await sleep(250);
    for (const socket of sockets) if (!socket.destroyed) socket.write('x');
  }
  for (const socket of sockets) socket.destroy();
}

function requestHead(attacker: FakePeer, path: string, method: string, extra: string): string {
  return [
    `${method} ${path} HTTP/1.1`,
    'Host: seat',
    `X-Server-From: ${attacker.id.toString(16)}`,
    `X-Etcd-Cluster-ID: ${attacker.clusterId.toString(16)}`,
    extra,
    '',
    '',
  ].join('\r\n');
}

function snapshot(target: AttackTarget, database: Uint8Array, term = target.term): Buffer {
  const front = snapshotMessage({
    from: target.from,
    to: target.learnerId,
    term,
    index: target.index + 1_000,
  });
  return Buffer.concat([u64(front.length), front, database]);
}

/** Just enough of a meta page to pass a quick check for a bbolt database. */
function plausibleDatabase(): Buffer {
  const database = Buffer.alloc(4 * 4096);
  database.writeUInt32LE(0xed0cdaed, 16);
  database.writeUInt32LE(4096, 24);
  return database;
}

/**
 * A snapshot in the current term. Without mutual TLS, it is accepted from any sender that claims a
 * member's ID.
 */
export const forgedSnapshot: Attack = (attacker, target) =>
  post(attacker, snapshot(target, plausibleDatabase()), SNAPSHOT, '/raft/snapshot');

const SNAPSHOT = { 'Content-Type': 'application/octet-stream' };

/** Each attack is run under an unknown ID and under a member's ID. */
export const ATTACKS: Record<string, Attack> = {
  'random bytes instead of HTTP': attacker => openMany(attacker, 100, () => randomBytes(200), 0),
  'random bytes as messages': async attacker => {
    for (let i = 0; i < 50; i += 1) await post(attacker, randomBytes(1 + i * 7));
  },
  'lengths without end': async (attacker, target) => {
    // Fields that declare more bytes than follow, and a huge number of entries.
    await post(attacker, Buffer.from([0x3a, 0xff, 0xff, 0xff, 0xff, 0x7f]));
    await post(attacker, Buffer.alloc(600_000, Buffer.from([0x3a, 0])));
    await post(attacker, u64(Number.MAX_SAFE_INTEGER), SNAPSHOT, '/raft/snapshot');
    await openMany(
      attacker,
      20,
      () => requestHead(attacker, '/raft', 'POST', 'Content-Length: 99999999999999999999'),
      0,
    );
    await post(
      attacker,
      encodeMessage(forged(target, { type: MessageType.App, index: 2 ** 53 - 1 })),
    );
  },
  'truncated bodies and frames': async (attacker, target) => {
    const whole = encodeMessage(forged(target, { type: MessageType.Heartbeat }));
    for (let end = 0; end < whole.length; end += 1) await post(attacker, whole.subarray(0, end));
    await openMany(
      attacker,
      20,
      () => `${requestHead(attacker, '/raft', 'POST', 'Content-Length: 100')}x`,
      0,
    );
    await openMany(
      attacker,
      20,
      () => `${requestHead(attacker, '/raft', 'POST', 'Transfer-Encoding: chunked')}ffffff\r\nx`,
      0,
    );
  },
  'another cluster': async (attacker, target) => {
    const headers = { 'X-Etcd-Cluster-ID': 'dead' };
    await post(attacker, forged(target, { type: MessageType.Heartbeat, term: HUGE_TERM }), headers);
    await post(
      attacker,
      snapshot(target, randomBytes(100)),
      { ...SNAPSHOT, ...headers },
      '/raft/snapshot',
    );
    await attacker.dial('msgapp', headers);
    await attacker.dial('message', headers);
  },
  'addressed to another member': async (attacker, target) => {
    await attacker.dial('msgapp', { 'X-Raft-To': '1' });
    await attacker.dial('message', { 'X-Raft-To': '' });
    await post(
      attacker,
      forged({ ...target, learnerId: 1n }, { type: MessageType.Heartbeat, term: HUGE_TERM }),
    );
  },
  'huge terms in every kind of message': async (attacker, target) => {
    for (let type = 0; type <= 20; type += 1) {
      await post(attacker, forged(target, { type, term: HUGE_TERM }));
      const context = Buffer.from('CampaignTransfer');
      await post(attacker, forged(target, { type, term: HUGE_TERM, context, index: HUGE_TERM }));
      await post(attacker, forged(target, { type, term: 2 ** 53 - 1 }));
    }
  },
  'entries with gaps, and entries that never were': async (attacker, target) => {
    const { index, term } = target;
    const append = { type: MessageType.App, logTerm: term, index, commit: index + 100 };
    await post(attacker, forged(target, { ...append, entries: entries(index + 50, 3, term) }));
    await post(attacker, forged(target, { ...append, entries: entries(index + 1, 3, term) }));
    await post(attacker, forged(target, { ...append, index: index + 500, entries: [] }));
    await post(attacker, forged(target, { type: MessageType.Heartbeat, commit: index + 100 }));
  },
  'entries that contradict committed ones': async (attacker, target) => {
    const append = { type: MessageType.App, index: 1, logTerm: 1, commit: target.index };
    await post(attacker, forged(target, { ...append, entries: entries(2, 3, target.term) }));
    await post(attacker, forged(target, { ...append, logTerm: target.term }));
  },
  'snapshots of garbage': async (attacker, target) => {
    await post(attacker, randomBytes(10_000), SNAPSHOT, '/raft/snapshot');
    await post(attacker, snapshot(target, randomBytes(50_000)), SNAPSHOT, '/raft/snapshot');
    await post(attacker, snapshot(target, Buffer.alloc(0)), SNAPSHOT, '/raft/snapshot');
    const plausible = plausibleDatabase();
    await post(attacker, snapshot(target, plausible, HUGE_TERM), SNAPSHOT, '/raft/snapshot');
    await post(
      attacker,
      snapshot(target, plausible.subarray(0, 5_000)),
      SNAPSHOT,
      '/raft/snapshot',
    );
  },
  'a thousand idle connections': attacker => openMany(attacker, 1_000, () => '', 2_000),
  'slow senders': async attacker => {
    const chunked = 'Transfer-Encoding: chunked';
    await openMany(attacker, 100, () => 'GET /version HTTP/1.1\r\nX-', 1_000);
    await openMany(
      attacker,
      300,
      () => requestHead(attacker, '/raft', 'POST', 'Content-Length: 1000'),
      1_500,
    );
    await openMany(
      attacker,
      300,
      () => `${requestHead(attacker, '/raft/snapshot', 'POST', chunked)}1\r\n`,
      1_500,
    );
  },
  'streams dialed again and again': async attacker => {
    for (let i = 0; i < 30; i += 1) {
      await attacker.dialLearner();
      await sleep(50);
    }
  },
};
