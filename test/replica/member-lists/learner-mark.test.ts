import { expect, test } from 'vitest';
import { areEncodable } from '../../../src/etcd/wire/member-attributes.ts';
import { learnerIn, withLearnerMark } from '../../../src/replica/member-lists/learner-mark.ts';
import { hasPromotionMark } from '../../../src/replica/member-lists/promotion-mark.ts';
import { followedSources, virtualName } from '../../../src/replica/member-lists/standby-cluster.ts';
import { hasUndoMark } from '../../../src/replica/member-lists/undo-mark.ts';

const SOURCE = 2n ** 64n - 1n;
const MEMBERS = ['s0', virtualName(SOURCE, 0), virtualName(SOURCE, 1)].map((name, i) => ({
  id: BigInt(i + 1),
  name,
  peerUrls: [],
  clientUrls: [],
  isLearner: false,
}));

test.each([1n, 2n ** 64n - 1n])('learner %s is found whichever virtual member leads', learner => {
  expect(learnerIn(MEMBERS)).toBeUndefined();
  const marked = withLearnerMark(
    withLearnerMark(MEMBERS, SOURCE, 5n).toReversed(),
    SOURCE,
    learner,
  );
  expect([learnerIn(marked), learnerIn(marked.toReversed())]).toEqual([learner, learner]);
  expect(followedSources(marked.map(({ name }) => name))).toHaveLength(2);
  expect(marked.every(areEncodable)).toBe(true);
  expect([hasUndoMark(marked), hasPromotionMark(marked)]).toEqual([false, false]);
});
