import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { encodeMessage, message } from '../../src/etcd/wire/raft-message.ts';
import { MessageType } from '../../src/etcd/wire/types.ts';
import { FakePeer } from '../kit/fake-peer.ts';
import { seededRandom } from '../kit/load.ts';
import { freePort } from '../kit/ports.ts';
import { until } from '../kit/until.ts';
import { Follower } from './follower.ts';

const LEADER = 0xa1n;
const LEARNER = 0x5ea7n;
const TERM = 7;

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

function u64(...values: number[]): Buffer {
  const bytes = Buffer.alloc(8 * values.length);
  for (const [i, value] of values.entries()) bytes.writeBigUInt64BE(BigInt(value), 8 * i);
  return bytes;
}

const random = seededRandom(11);
const noise = Buffer.from(Array.from({ length: 4_000 }, () => 3 + Math.floor(random() * 250)));
const heartbeat = encodeMessage(
  message({ type: MessageType.Heartbeat, from: LEADER, to: LEARNER, term: TERM }),
);
/** Field 6 (index) of 2^63. */
const unsafeIndex = Buffer.from([0x30, ...Array(9).fill(0x80), 1]);

const MSGAPP: [string, Buffer][] = [
  ['random bytes', noise],
  ['an unknown frame type', Buffer.from([3, 0, 0])],
  ['an oversized message', Buffer.concat([Buffer.from([2]), u64(2 ** 40)])],
  ['an excessive entry count', Buffer.concat([Buffer.from([1]), u64(2 ** 30)])],
  ['an oversized entry', Buffer.concat([Buffer.from([1]), u64(1, 2 ** 40)])],
  ['a malformed entry', Buffer.concat([Buffer.from([1]), u64(1, 2), Buffer.from([255, 255])])],
  ['an index beyond 2^53', Buffer.concat([Buffer.from([2]), u64(11), unsafeIndex])],
  ['entries before any message', Buffer.concat([Buffer.from([1]), u64(0, 5)])],
];

const MESSAGE: [string, Buffer][] = [
  ['random bytes', noise],
  ['an oversized message', u64(2 ** 40)],
  ['a malformed message', Buffer.concat([u64(2), Buffer.from([255, 255])])],
  ['a field with the wrong wire type', Buffer.concat([u64(2), Buffer.from([0x0a, 0])])],
  ['an index beyond 2^53', Buffer.concat([u64(11), unsafeIndex])],
  ['an empty message', u64(0)],
];

/** Asserts that a working stream is back and that an append on it is acknowledged. */
async function expectRecovered(): Promise<void> {
  await until(async () => {
    const before = leader.named('MsgAppResp').length;
    if (!leader.isDialed) return false;
    leader.sendAppend(
      message({
        type: MessageType.App,
        from: LEADER,
        to: LEARNER,
        term: TERM,
        entries: [{ type: 0, term: TERM, index: 1, data: new Uint8Array(0) }],
      }),
    );
    for (let i = 0; i < 25 && leader.named('MsgAppResp').length === before; i += 1) {
      await new Promise(resolve => setTimeout(resolve, 20));
    }
    return leader.named('MsgAppResp').length > before;
  }, 'an append to be acknowledged');
  for (const { name, term, index } of leader.messages) {
    expect(['MsgAppResp', 'MsgHeartbeatResp']).toContain(name);
    expect(term).toBe(TERM);
    expect(index).toBeLessThanOrEqual(1);
  }
  expect([...leader.msgappBytes].every(byte => byte === 0)).toBe(true);
}

describe('the transport recovers from a corrupt stream', () => {
  test.each(MSGAPP)('msgapp: %s', async (_, bytes) => {
    leader.sendBytes('msgapp', bytes);
    await expectRecovered();
  });

  test.each(MESSAGE)('message: %s', async (_, bytes) => {
    leader.sendBytes('message', bytes);
    await expectRecovered();
  });

  test('a frame that is truncated at various offsets', async () => {
    const frame = Buffer.concat([u64(heartbeat.length), heartbeat]);
    for (let end = 1; end < frame.length; end += 5) {
      await until(() => leader.isDialed, 'the learner to dial again');
      leader.sendBytes('message', frame.subarray(0, end));
      leader.dropStreams();
    }
    await expectRecovered();
    expect(leader.named('MsgHeartbeatResp')).toEqual([]);
  });

  test('a frame that arrives one byte at a time', async () => {
    const frame = Buffer.concat([u64(heartbeat.length), heartbeat]);
    for (const byte of frame) {
      leader.sendBytes('message', Uint8Array.of(byte));
      await new Promise(resolve => setTimeout(resolve, 2));
    }
    await until(() => leader.named('MsgHeartbeatResp').length === 1, 'the heartbeat response');
    await expectRecovered();
  });
});
