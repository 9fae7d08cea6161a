import { expect, test } from 'vitest';
import type { Member } from '../../../src/base/model/changes.ts';
import { ledBy, unseededServers } from '../../../src/replica/member-lists/own-members.ts';
import { virtualName } from '../../../src/replica/member-lists/standby-cluster.ts';

const OWN_URLS = ['http://a:2391', 'http://a:2392'];

function member(name: string, url: string): Member {
  return { id: 1n, name, peerUrls: [url], clientUrls: [], isLearner: false };
}

test("a standby that has lost all its data is recognized by this instance's virtual members", () => {
  const server = member('s1', 'http://s1:2380');
  const named = ['a', 'b'].map((host, i) => member(virtualName(7n, i), `http://${host}:2391`));
  const handMade = OWN_URLS.map((url, i) => member(`syncer${i}`, url));
  expect(unseededServers([server, ...named], OWN_URLS, false)).toEqual([server]);
  expect(unseededServers([server, ...handMade], OWN_URLS, true)).toEqual([server]);
  expect(unseededServers([server, ...handMade], OWN_URLS, false)).toEqual([]);
  expect(unseededServers([server, ...named], ['http://c:2391'], true)).toEqual([]);
  const published = { ...server, clientUrls: ['http://s1:2379'] };
  expect(unseededServers([published, ...named], OWN_URLS, true)).toEqual([]);
});

test('the leading member takes its peer URLs from the new list', () => {
  const [before, other] = [
    member('v0', 'http://a:2391'),
    { ...member('v1', 'http://a:2392'), id: 2n },
  ];
  const after = { ...before, peerUrls: ['http://a:2391', 'http://public:2391'] };
  const next = ledBy({ clusterId: 7n, real: [], virtual: [other, after] }, before);
  expect(next.virtual).toEqual([after, other]);
});
