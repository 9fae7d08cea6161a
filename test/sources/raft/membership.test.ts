import { expect, test } from 'vitest';
import { semanticsOf } from '../../../src/apply/semantics.ts';
import type { Member } from '../../../src/base/model/changes.ts';
import { ConfChangeType, encodeConfChange } from '../../../src/etcd/wire/conf-change.ts';
import { type Entry, EntryType } from '../../../src/etcd/wire/types.ts';
import { Membership } from '../../../src/sources/raft/membership.ts';

const SEAT = 9n;

function member(id: bigint, isLearner = false): Member {
  return { id, name: '', peerUrls: [`http://h${id}:2380`], clientUrls: [], isLearner };
}

function entry(type: number, { id, peerUrls, isLearner }: Member): Entry {
  const json = JSON.stringify({ id: Number(id), peerURLs: peerUrls, isLearner });
  const data = encodeConfChange({ id: 1n, type, nodeId: id, context: Buffer.from(json) });
  return { type: EntryType.ConfChange, term: 1, index: 1, data };
}

function followed(removedBefore: readonly bigint[] = []): Membership {
  const seat = { memberId: SEAT, peerUrls: member(SEAT).peerUrls, isVoter: false };
  return new Membership(
    { ...seat, others: [member(1n)] },
    () => semanticsOf('3.5.30'),
    () => new Set(removedBefore),
  );
}

test.each([
  ['a second learner', ConfChangeType.AddLearnerNode, member(2n, true)],
  [
    'a peer URL of another',
    ConfChangeType.AddNode,
    { ...member(2n), peerUrls: ['http://h1:2380'] },
  ],
  ['our peer URL', ConfChangeType.AddNode, { ...member(2n), peerUrls: ['http://h9:2380'] }],
  ['an update of nobody', ConfChangeType.UpdateNode, member(2n)],
])('what the members refuse makes no peer: %s', (_, type, refused) => {
  const membership = followed();
  expect(membership.apply(entry(type, refused))).toBe('none');
  expect(membership.others).toEqual([member(1n)]);
});

test('a member that is added is a peer until it is removed, for good', () => {
  const membership = followed();
  expect(membership.apply(entry(ConfChangeType.AddNode, member(2n)))).toBe('peers');
  expect(membership.voters).toBe(2);
  expect(membership.apply(entry(ConfChangeType.RemoveNode, member(2n)))).toBe('peers');
  expect(membership.apply(entry(ConfChangeType.AddNode, member(2n)))).toBe('none');
  // By a member that has not heard of it.
  expect(membership.listed([member(1n), member(2n), member(SEAT, true)])).toBe(false);
  expect(membership.voters).toBe(1);
});

test('a member that was removed before we came is not brought back by one that has just restarted', () => {
  const membership = followed([2n]);
  expect(membership.listed([member(1n), member(2n), member(SEAT, true)])).toBe(false);
  expect(membership.others).toEqual([member(1n)]);
});

test('a learner that is there against our expectation is learned of from the list', () => {
  const membership = followed();
  expect(membership.apply(entry(ConfChangeType.AddLearnerNode, member(2n, true)))).toBe('none');
  expect(membership.listed([member(1n), member(2n, true), member(SEAT, true)])).toBe(true);
  expect(membership.others).toEqual([member(1n), member(2n, true)]);
});

test('a member that has moved is learned of from the list, which may be an old one; an entry says which URL holds', () => {
  const membership = followed();
  const moved = { ...member(1n), peerUrls: ['http://new:2380'] };
  expect(membership.listed([moved, member(SEAT, true)])).toBe(true);
  expect(membership.others[0]?.peerUrls).toEqual(['http://new:2380', 'http://h1:2380']);
  expect(membership.listed([member(1n), moved])).toBe(false);
  expect(membership.apply(entry(ConfChangeType.UpdateNode, moved))).toBe('peers');
  expect(membership.others).toEqual([moved]);
});
