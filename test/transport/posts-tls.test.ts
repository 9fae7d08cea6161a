import { readFileSync } from 'node:fs';
import { request } from 'node:https';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { encodeMessage, message } from '../../src/etcd/wire/raft-message.ts';
import { MessageType } from '../../src/etcd/wire/types.ts';
import { FakePeer } from '../kit/fake-peer.ts';
import { freePort } from '../kit/ports.ts';
import { until } from '../kit/until.ts';
import { Follower } from './follower.ts';

const LEADER = 0xa1n;
const LEARNER = 0x5ea7n;
const FILES = join(import.meta.dirname, '..', '..', 'testdata', 'peer-tls');
const file = (name: string) => join(FILES, name);
const [ca, member, stranger] = [
  readFileSync(file('member-ca.pem')),
  { cert: readFileSync(file('member.pem')), key: readFileSync(file('member.key')) },
  { cert: readFileSync(file('stranger.pem')), key: readFileSync(file('stranger.key')) },
];

let leader: FakePeer;
let follower: Follower;

beforeEach(async () => {
  leader = await FakePeer.start({ id: LEADER, clusterId: 0xc1n });
  const listenUrl = `https://127.0.0.1:${await freePort()}`;
  leader.learner = { id: LEARNER, url: listenUrl };
  follower = await Follower.start({
    peers: [leader.url],
    listenUrl,
    tls: { ca: file('member-ca.pem'), cert: file('member.pem'), key: file('member.key') },
  });
  await until(() => leader.isDialed, 'the learner to dial the leader');
});

afterEach(async () => {
  await follower[Symbol.asyncDispose]();
  await leader[Symbol.asyncDispose]();
});

function post(term: number, pair: Partial<typeof member>): Promise<number> {
  const body = encodeMessage(
    message({ type: MessageType.Heartbeat, from: LEADER, to: LEARNER, term }),
  );
  const headers = { 'X-Server-From': LEADER.toString(16), 'X-Etcd-Cluster-ID': 'c1' };
  return new Promise((resolve, reject) => {
    const url = new URL('/raft', leader.learner?.url);
    const options = { method: 'POST', headers, agent: false, ca, ...pair };
    const outgoing = request(url, options, response => {
      response.resume();
      response.once('end', () => resolve(response.statusCode ?? 0));
    });
    outgoing.on('error', reject);
    outgoing.end(body);
  });
}

describe('POST requests over mutual TLS', () => {
  test("a message sent with a member's certificate is processed and answered", async () => {
    expect(await post(7, member)).toBe(204);
    await until(() => leader.named('MsgHeartbeatResp').length === 1, 'a heartbeat response');
    expect(leader.messages.map(({ term }) => term)).toEqual([7]);
  });

  test('a client with no certificate, or one from another CA, cannot connect', async () => {
    await expect(post(1_000, {})).rejects.toThrow();
    await expect(post(1_000, stranger)).rejects.toThrow();
    expect(follower.log.hardState.term).toBe(0);
  });
});
