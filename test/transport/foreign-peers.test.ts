import { expect, test } from 'vitest';
import { mayBeElsewhere, withoutForeign } from '../../src/transport/foreign-peers.ts';

const view = (url: string, clusterId: bigint, listed: string) => ({
  url,
  clusterId,
  members: [...listed].map(each => ({ peerUrls: [each] })),
});

test.each([
  ["a stranger at a member's address", [view('a', 2n, 'a'), view('b', 1n, 'ab')], undefined, 'b'],
  ['a stranger beside the known cluster', [view('a', 2n, 'a'), view('b', 1n, 'b')], 1n, 'b'],
  ['two unrelated clusters', [view('a', 2n, 'a'), view('b', 1n, 'b')], undefined, 'ab'],
  ['a partly restored cluster', [view('a', 2n, 'ab'), view('b', 1n, 'ab')], undefined, 'ab'],
  ['a lagging member', [view('a', 1n, 'a'), view('b', 1n, 'ab')], undefined, 'ab'],
  ['a replaced cluster', [view('a', 2n, 'a')], 1n, 'a'],
])('the answers that count with %s', (_, views, knownId, expected) => {
  expect(withoutForeign(views, knownId).map(({ url }) => url)).toEqual([...expected]);
});

test.each([
  ['a stranger at one address', view('a', 2n, 'a'), true],
  ['the first member of a restored cluster', view('a', 2n, 'abc'), false],
  ['one of its own members', view('a', 1n, 'a'), false],
])('tells a cluster that is down from a replaced one, given %s', (_, answer, expected) => {
  expect(mayBeElsewhere(1n, [answer], [...'abc'])).toBe(expected);
});
