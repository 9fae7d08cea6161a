import { expect, test } from 'vitest';
import { MembersPoll } from '../../src/transport/members-poll.ts';
import type { PeerHttp } from '../../src/transport/peer-http.ts';

test('ignores a member list that arrives after the poll was stopped', async () => {
  const events: string[] = [];
  let answer: (urls: readonly string[]) => void = () => undefined;
  const pendingUrls = new Promise<readonly string[]>(resolve => {
    answer = resolve;
  });
  const body = Buffer.from('[{"id":1,"peerURLs":["http://h1:2380"]}]');
  const http = { get: async () => ({ status: 200, clusterId: '5', body }) };
  const members = new MembersPoll({
    http: http as unknown as PeerHttp,
    clusterId: 5n,
    peers: () => [],
    findPeers: () => pendingUrls,
    onMembers: () => events.push('members'),
  });
  const polled = members.poll();
  members.stop();
  answer(['http://h1:2380']);
  await polled;
  expect(events).toEqual([]);
});
