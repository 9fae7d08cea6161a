import { expect, test } from 'vitest';
import { message } from '../../../src/etcd/wire/raft-message.ts';
import { MessageType } from '../../../src/etcd/wire/types.ts';
import { Fence } from '../../../src/replica/core/fence.ts';

const LAST = { index: 9, term: 2 };

const VOTE = { type: MessageType.VoteResp, from: 1n, to: 7n, term: 3 };
const PROBE = { type: MessageType.AppResp, from: 2n, to: 7n, term: 2, index: 9 };

/** A fence that began at time 0. Member 1 is the leader. */
function startFence() {
  const fence = new Fence({ id: 7n, members: [1n, 2n], leader: 1n, term: 2 });
  fence.tick(0, LAST);
  const respond = (nowMs: number, response: typeof VOTE | typeof PROBE, reject = false): void => {
    fence.tick(nowMs, LAST);
    fence.step(message({ ...response, reject }), LAST);
  };
  return { fence, respond };
}

test('the fence waits a round trip for entries that are still in flight', () => {
  const { fence, respond } = startFence();
  for (const nowMs of [200, 300, 400]) respond(nowMs, VOTE, true);
  expect(fence.isTooEarly).toBe(false);
  respond(410, VOTE);
  respond(610, PROBE);
  expect(fence.end).toEqual(LAST);
});

test('the fence was too early if a follower keeps lacking the last entry', () => {
  const { fence, respond } = startFence();
  respond(5, VOTE);
  for (const nowMs of [10, 100]) respond(nowMs, PROBE, true);
  expect([fence.end, fence.isTooEarly]).toEqual([undefined, true]);
});

test('the fence was too early if the learner keeps lacking the last entry', () => {
  const { fence, respond } = startFence();
  for (const nowMs of [5, 100]) respond(nowMs, VOTE, true);
  expect([fence.end, fence.isTooEarly]).toEqual([undefined, true]);
});
