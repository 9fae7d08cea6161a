import { expect, test, vi } from 'vitest';
import { required } from '../../../src/base/util/required.ts';
import { message } from '../../../src/etcd/wire/raft-message.ts';
import { MessageType } from '../../../src/etcd/wire/types.ts';
import { Followers } from '../../../src/replica/core/followers.ts';
import { LogMap } from '../../../src/replica/core/log-map.ts';

test("a late rejection is not taken for a member's commit index", () => {
  const logMap = LogMap.afterSnapshot({ index: 10, term: 3 }, 5);
  const log = () => ({ logMap, lastIndex: 11, term: 3, leadershipStart: 10 });
  const onUnknownHistory = vi.fn();
  const followers = new Followers({ id: 9n, members: [1n], log, send: vi.fn(), onUnknownHistory });
  const member = required(followers.get(1n), 'the member');
  const type = MessageType.AppResp;
  const rejection = message({ type, index: 11, reject: true, rejectHint: 10, logTerm: 3 });
  member.becomeProbing(0);
  for (const response of [rejection, message({ type, index: 10 }), rejection])
    followers.handleResponse(member, response);
  expect(onUnknownHistory).not.toHaveBeenCalled();
  expect(member).toMatchObject({ committed: 10, probe: 10 });
});

test('only a response to the current greeting starts a probe', () => {
  const log = () => ({ logMap: undefined, lastIndex: 0, term: 3, leadershipStart: 1 });
  const send = vi.fn();
  const followers = new Followers({ id: 9n, members: [1n], log, send, onUnknownHistory: vi.fn() });
  const member = required(followers.get(1n), 'the member');
  followers.greet(member);
  followers.greet(member);
  const states = [...send.mock.calls].map(([{ context }]) => {
    followers.handleResponse(member, message({ type: MessageType.HeartbeatResp, context }));
    return member.state;
  });
  expect(states).toEqual(['greeting', 'probing']);
});

test.each([
  { who: 'a learner', id: 4n, connected: [1n, 2n, 3n], begins: false },
  { who: 'a voter without a quorum', id: 1n, connected: [4n], begins: false },
  { who: 'a voter with a quorum', id: 1n, connected: [2n], begins: true },
])('an uncommitted snapshot is sent to $who: $begins', ({ id, connected, begins }) => {
  const log = () => ({ logMap: undefined, lastIndex: 10, term: 3, leadershipStart: 10 });
  const options = { id: 9n, members: [], log, send: vi.fn(), onUnknownHistory: vi.fn() };
  const followers = new Followers(options);
  followers.setMembers([1n, 2n, 3n], [4n]);
  for (const each of [id, ...connected]) required(followers.get(each), 'a member').state = 'behind';
  expect(followers.beginInstall(id, 10)).toBe(begins);
});
