import { expect, test } from 'vitest';
import { semanticsOf } from '../../../src/apply/semantics.ts';
import type { Member } from '../../../src/base/model/changes.ts';
import { ConfChangeType, encodeConfChange } from '../../../src/etcd/wire/conf-change.ts';
import { type Entry, EntryType } from '../../../src/etcd/wire/types.ts';
import { PeerTracker } from '../../../src/learner/node/peer-tracker.ts';

const LEARNER_ID = 9n;

function member(id: bigint, isLearner = false): Member {
  return { id, name: '', peerUrls: [`http://h${id}:2380`], clientUrls: [], isLearner };
}

function entry(type: number, { id, peerUrls, isLearner }: Member): Entry {
  const json = JSON.stringify({ id: Number(id), peerURLs: peerUrls, isLearner });
  const data = encodeConfChange({ id: 1n, type, nodeId: id, context: Buffer.from(json) });
  return { type: EntryType.ConfChange, term: 1, index: 1, data };
}

function newMembership(removedBefore: readonly bigint[] = []): PeerTracker {
  const learner = { memberId: LEARNER_ID, peerUrls: member(LEARNER_ID).peerUrls, isVoter: false };
  return new PeerTracker(
    { ...learner, others: [member(1n)] },
    () => semanticsOf('3.5.30'),
    () => new Set(removedBefore),
  );
}

test.each([
  ['a second learner', ConfChangeType.AddLearnerNode, member(2n, true)],
  [
    "another member's peer URL",
    ConfChangeType.AddNode,
    { ...member(2n), peerUrls: ['http://h1:2380'] },
  ],
  [
    "the learner's own peer URL",
    ConfChangeType.AddNode,
    { ...member(2n), peerUrls: ['http://h9:2380'] },
  ],
  ['an update of an unknown member', ConfChangeType.UpdateNode, member(2n)],
])('adds no peer for a change that etcd rejects: %s', (_, type, refused) => {
  const membership = newMembership();
  expect(membership.apply(entry(type, refused))).toBe('none');
  expect(membership.others).toEqual([member(1n)]);
});

test('an added member is a peer until it is removed, and removal is permanent', () => {
  const membership = newMembership();
  expect(membership.apply(entry(ConfChangeType.AddNode, member(2n)))).toBe('peers');
  expect(membership.voters).toBe(2);
  expect(membership.apply(entry(ConfChangeType.RemoveNode, member(2n)))).toBe('peers');
  expect(membership.apply(entry(ConfChangeType.AddNode, member(2n)))).toBe('none');
  // A stale list, from a member that has not applied the removal.
  expect(membership.merge([member(1n), member(2n), member(LEARNER_ID, true)])).toBe(false);
  expect(membership.voters).toBe(1);
});

test('a member removed before the learner joined is not restored by the stale list of a restarted member', () => {
  const membership = newMembership([2n]);
  expect(membership.merge([member(1n), member(2n), member(LEARNER_ID, true)])).toBe(false);
  expect(membership.others).toEqual([member(1n)]);
});

test('picks up an unexpected second learner from the member list', () => {
  const membership = newMembership();
  expect(membership.apply(entry(ConfChangeType.AddLearnerNode, member(2n, true)))).toBe('none');
  expect(membership.merge([member(1n), member(2n, true), member(LEARNER_ID, true)])).toBe(true);
  expect(membership.others).toEqual([member(1n), member(2n, true)]);
});

test('adds a new peer URL from a possibly stale member list, and drops the old URL only on a log entry', () => {
  const membership = newMembership();
  const moved = { ...member(1n), peerUrls: ['http://new:2380'] };
  expect(membership.merge([moved, member(LEARNER_ID, true)])).toBe(true);
  expect(membership.others[0]?.peerUrls).toEqual(['http://new:2380', 'http://h1:2380']);
  expect(membership.merge([member(1n), moved])).toBe(false);
  expect(membership.apply(entry(ConfChangeType.UpdateNode, moved))).toBe('peers');
  expect(membership.others).toEqual([moved]);
});
