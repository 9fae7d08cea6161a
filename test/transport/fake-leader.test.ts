// @module-tag ci

import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { encodeMessage, message } from '../../src/etcd/wire/raft-message.ts';
import type { Entry, Message } from '../../src/etcd/wire/types.ts';
import { MessageType } from '../../src/etcd/wire/types.ts';
import { FakePeer } from '../kit/fake-peer.ts';
import { freePort } from '../kit/ports.ts';
import { snapshotMessage } from '../kit/raftpb.ts';
import { until } from '../kit/until.ts';
import { Follower } from './follower.ts';

const LEADER = 0xa1n;
const LEARNER = 0x5ea7n;
const TERM = 7;
/** Several of etcd's election timeouts (1 s). */
const ELECTIONS_MS = 4_000;

let leader: FakePeer;
let follower: Follower;

beforeEach(async () => {
  leader = await FakePeer.start({ id: LEADER, clusterId: 0xc1n });
  const listenUrl = `http://127.0.0.1:${await freePort()}`;
  leader.learner = { id: LEARNER, url: listenUrl };
  follower = await Follower.start({ peers: [leader.url], listenUrl });
  await leader.dialLearner();
  await until(() => leader.isDialed, 'the learner to dial the leader');
});

afterEach(async () => {
  await follower[Symbol.asyncDispose]();
  await leader[Symbol.asyncDispose]();
});

function fromLeader(fields: Partial<Message> & Pick<Message, 'type'>): Message {
  return message({ from: LEADER, to: LEARNER, term: TERM, ...fields });
}

function entries(first: number, count: number, term = TERM): Entry[] {
  return Array.from({ length: count }, (_, i) => ({
    type: 0,
    term,
    index: first + i,
    data: new Uint8Array(0),
  }));
}

function append(prev: number, count: number, commit = 0): Message {
  const logTerm = prev === 0 ? 0 : TERM;
  return fromLeader({
    type: MessageType.App,
    index: prev,
    logTerm,
    entries: entries(prev + 1, count),
    commit,
  });
}

function acks(): number[] {
  return leader
    .named('MsgAppResp')
    .filter(({ reject }) => !reject)
    .map(({ index }) => index);
}

async function heartbeatAnswered(): Promise<void> {
  const before = leader.named('MsgHeartbeatResp').length;
  leader.sendMessage(fromLeader({ type: MessageType.Heartbeat }));
  await until(() => leader.named('MsgHeartbeatResp').length > before, 'a heartbeat response');
}

/** Returns the HTTP status, or undefined if the request is aborted. */
async function postSnapshot(term: number): Promise<number | undefined> {
  const front = snapshotMessage({ from: LEADER, to: LEARNER, term, index: 1_000 });
  const length = Buffer.alloc(8);
  length.writeBigUInt64BE(BigInt(front.length));
  const database = Buffer.alloc(4 * 4096);
  database.writeUInt32LE(0xed0cdaed, 16);
  database.writeUInt32LE(4096, 24);
  const body = Buffer.concat([length, front, database]);
  const headers = { 'Content-Type': 'application/octet-stream' };
  return await leader.post(body, headers, '/raft/snapshot').then(
    ({ status }) => status,
    () => undefined,
  );
}

/** Asserts that the learner sent nothing but responses, all in the leader's term. */
function expectOnlyResponses(): void {
  for (const { name, term, from, to } of leader.messages) {
    expect(['MsgAppResp', 'MsgHeartbeatResp']).toContain(name);
    expect({ term, from, to }).toEqual({ term: TERM, from: LEARNER, to: LEADER });
  }
  expect([...leader.msgappBytes].every(byte => byte === 0)).toBe(true);
}

describe('a learner with a fake leader', () => {
  test("dials with a member's headers, under its own ID", async () => {
    await heartbeatAnswered();
    for (const kind of ['msgapp', 'message']) {
      const path = `/raft/stream/${kind}/${LEARNER.toString(16)}`;
      const dial = leader.requests.find(request => request.path === path);
      expect(dial?.headers).toMatchObject({
        'x-server-from': LEARNER.toString(16),
        'x-server-version': '3.5.30',
        'x-min-cluster-version': '3.0.0',
        'x-etcd-cluster-id': 'c1',
        'x-raft-to': LEADER.toString(16),
        'x-peerurls': leader.learner?.url,
      });
    }
    expectOnlyResponses();
  });

  test('learns the new version of a restarted member before handling its messages', async () => {
    expect(follower.versions.get(LEADER)).toBe('3.5.30');
    leader.version = '3.5.33';
    leader.dropStreams();
    await until(() => leader.isDialed, 'the learner to dial again');
    await heartbeatAnswered();
    expect(follower.versions.get(LEADER)).toBe('3.5.33');
  });

  test('never acknowledges entries that it has not received', async () => {
    leader.sendAppend(append(0, 3, 3));
    await until(() => acks().includes(3), 'three entries to be acknowledged');
    // An empty append, a heartbeat and a normal append, each with a commit index far past the log.
    leader.sendAppend(append(3, 0, 1_000));
    leader.sendMessage(fromLeader({ type: MessageType.Heartbeat, commit: 1_000 }));
    leader.sendAppend(append(3, 2, 1_000));
    await until(() => acks().includes(5), 'two more entries to be acknowledged');
    await heartbeatAnswered();
    expect(Math.max(...acks())).toBe(5);
    expectOnlyResponses();
  });

  test('buffers out-of-order appends and acknowledges them without a rejection', async () => {
    for (const prev of [6, 4, 2, 0]) leader.sendAppend(append(prev, 2));
    await until(() => acks().includes(8), 'all entries to be acknowledged');
    expect(leader.named('MsgAppResp').filter(({ reject }) => reject)).toEqual([]);
    expectOnlyResponses();
  });

  test('rejects about once a second when the leader keeps resending the same gap', async () => {
    const startedMs = performance.now();
    while (performance.now() - startedMs < ELECTIONS_MS) {
      leader.sendAppend(append(50, 1));
      await sleep(2);
    }
    const seconds = (performance.now() - startedMs) / 1_000;
    const rejections = leader.named('MsgAppResp').filter(({ reject }) => reject);
    expect(rejections.length).toBeGreaterThan(0);
    // A burst of three, then one per second, against thousands of appends.
    expect(rejections.length).toBeLessThanOrEqual(4 + seconds);
    for (const { index, rejectHint } of rejections) {
      expect({ index, rejectHint }).toEqual({ index: 50, rejectHint: 0 });
    }
    expectOnlyResponses();
  });

  // A leader ignores a rejection at or below the index it considers acknowledged (raft progress.go,
  // MaybeDecrTo).
  test('eventually rejects a later append even while an earlier one is buffered', async () => {
    leader.sendAppend(append(26, 1));
    await until(() => {
      leader.sendAppend(append(27, 0));
      return leader.named('MsgAppResp').some(({ reject, index }) => reject && index === 27);
    }, 'the later append to be rejected too');
    expectOnlyResponses();
  });

  test('reports lost log entries once, not on every heartbeat', async () => {
    leader.sendAppend(append(0, 3, 3));
    await until(() => acks().includes(3), 'three entries to be acknowledged');
    for (let i = 0; i < 30; i += 1) {
      leader.sendMessage(fromLeader({ type: MessageType.Heartbeat, commit: 1_000 }));
    }
    await until(() => leader.named('MsgHeartbeatResp').length === 30, 'all heartbeat responses');
    expect(follower.events.filter(({ kind }) => kind === 'lost-log')).toEqual([
      { kind: 'lost-log', acknowledged: 1_000, last: 3 },
    ]);
  });

  test('also rejects a mismatched previous term about once a second', async () => {
    leader.sendAppend(append(0, 3));
    await until(() => acks().includes(3), 'three entries to be acknowledged');
    const startedMs = performance.now();
    while (performance.now() - startedMs < ELECTIONS_MS) {
      leader.sendAppend({ ...append(3, 1), logTerm: TERM - 1, entries: [] });
      await sleep(2);
    }
    const seconds = (performance.now() - startedMs) / 1_000;
    const rejections = leader.named('MsgAppResp').filter(({ reject }) => reject);
    expect(rejections.length).toBeGreaterThan(0);
    expect(rejections.length).toBeLessThanOrEqual(4 + seconds);
    expectOnlyResponses();
  });

  test('holds a snapshot that arrives before the first heartbeat, then accepts it', async () => {
    const status = postSnapshot(TERM);
    await sleep(200);
    expect(follower.snapshots).toEqual([]);
    await heartbeatAnswered();
    expect(await status).toBe(204);
    expect(follower.snapshots.map(({ snapshot }) => snapshot?.index)).toEqual([1_000]);
  });

  test('never campaigns, even after MsgTimeoutNow or several election timeouts', async () => {
    await heartbeatAnswered();
    leader.sendMessage(fromLeader({ type: MessageType.TimeoutNow }));
    await until(
      () => follower.events.some(({ kind }) => kind === 'timeout-now-ignored'),
      'MsgTimeoutNow to arrive',
    );
    await sleep(ELECTIONS_MS);
    await heartbeatAnswered();
    expectOnlyResponses();
  });

  test.each([
    ['MsgHup', 0],
    ['MsgBeat', 1],
    ['MsgProp', MessageType.Prop],
    ['MsgUnreachable', 10],
    ['MsgSnapStatus', 11],
    ['MsgCheckQuorum', 12],
    ['MsgTransferLeader', MessageType.TransferLeader],
    ['MsgReadIndex', MessageType.ReadIndex],
    ['an unknown message type', 99],
  ])('sends nothing in response to %s', async (_, type) => {
    leader.sendMessage(fromLeader({ type, entries: entries(1, 1), context: Buffer.from('x') }));
    leader.sendMessage(fromLeader({ type, term: 0, entries: entries(1, 1) }));
    await heartbeatAnswered();
    expect(leader.messages.map(({ name }) => name)).toEqual(['MsgHeartbeatResp']);
  });

  test.each([
    ['an entry at the wrong index', { entries: entries(5, 1) }],
    ['entries with a gap', { entries: [...entries(1, 1), ...entries(3, 1)] }],
    ['entries from a later term', { entries: entries(1, 1, TERM + 1) }],
    ['an entry with index 0', { entries: entries(0, 1) }],
  ])('neither stores nor acknowledges an append with %s', async (_, fields) => {
    leader.sendAppend(fromLeader({ type: MessageType.App, commit: 9, ...fields }));
    await until(
      () => follower.events.some(({ kind }) => kind === 'malformed'),
      'the append to be reported',
    );
    await heartbeatAnswered();
    expect(follower.log.lastIndex).toBe(0);
    expect(acks()).toEqual([]);
    expectOnlyResponses();
  });

  test('reports an append that conflicts with committed entries, and never acknowledges it', async () => {
    leader.sendAppend(append(0, 3, 3));
    await until(() => acks().includes(3), 'three entries to be acknowledged');
    leader.messages.length = 0;
    leader.sendAppend({ ...append(1, 2), entries: entries(2, 2, TERM - 1), logTerm: 1 });
    await until(
      () => follower.events.some(({ kind }) => kind === 'diverged'),
      'the divergence to be reported',
    );
    await heartbeatAnswered();
    expect(leader.messages.map(({ name }) => name)).toEqual(['MsgHeartbeatResp']);
    expect(follower.log.termAt(2)).toBe(TERM);
  });
});

describe('a sender that only knows the cluster and member IDs', () => {
  const FORGED = TERM + 1_000;

  /**
   * A POST can claim any sender. On a stream that the learner dialed, only the host at the member's
   * address can send.
   */
  test.each([
    ['a heartbeat', fromLeader({ type: MessageType.Heartbeat, term: FORGED })],
    ['an append', { ...append(0, 2, 2), term: FORGED }],
    [
      'a vote request for a leadership transfer',
      fromLeader({
        type: MessageType.Vote,
        term: FORGED,
        context: Buffer.from('CampaignTransfer'),
      }),
    ],
    ['a MsgSnap sent as a plain message', fromLeader({ type: MessageType.Snap, term: FORGED })],
  ])('%s with a higher term is not passed on to the source', async (_, forged) => {
    await heartbeatAnswered();
    expect((await leader.post(forged)).status).toBe(204);
    await heartbeatAnswered();
    await sleep(500);
    expectOnlyResponses();
    expect(follower.log.hardState.term).toBe(TERM);
  });

  test('forged entries in the current term are neither stored nor acknowledged', async () => {
    leader.sendAppend(append(0, 3, 3));
    await until(() => acks().includes(3), 'three entries to be acknowledged');
    expect((await leader.post(append(3, 5, 8))).status).toBe(204);
    await heartbeatAnswered();
    await sleep(500);
    expect(follower.log.lastIndex).toBe(3);
    expect(Math.max(...acks())).toBe(3);
    expectOnlyResponses();
  });

  test('a forged snapshot with a higher term is not accepted', async () => {
    await heartbeatAnswered();
    void postSnapshot(FORGED);
    await sleep(500);
    await heartbeatAnswered();
    expect(follower.snapshots).toEqual([]);
    expectOnlyResponses();
  });

  test('a message from an unknown member, or whose sender differs from its header, is ignored', async () => {
    await heartbeatAnswered();
    const stranger = message({ type: MessageType.Heartbeat, from: 9n, to: LEARNER, term: FORGED });
    expect((await leader.post(stranger, { 'X-Server-From': '9' })).status).toBe(204);
    expect((await leader.post(encodeMessage(stranger))).status).toBe(204);
    await heartbeatAnswered();
    expectOnlyResponses();
  });
});
