import { expect, test } from 'vitest';
import { answerAsPassive } from '../../../src/replica/control/without-session.ts';

type Facts = Parameters<typeof answerAsPassive>[0];

const READY: Facts = {
  record: 'replicating',
  isPromotionListed: false,
  hasQuorum: true,
  hasCompleteLog: true,
};

test.each<[Partial<Facts>, string]>([
  [{}, 'yes'],
  [{ record: 'none' }, 'no'],
  [{ record: 'ended' }, 'unknown'],
  [{ isPromotionListed: true }, 'no'],
  [{ hasQuorum: false }, 'no'],
  [{ hasCompleteLog: false }, 'no'],
])('a passive instance with %o answers %s', (change, expected) => {
  expect(answerAsPassive({ ...READY, ...change }, false).answer).toBe(expected);
});

test('a passive instance cannot tell whether a gap in its log matters', () => {
  expect(answerAsPassive(READY, true).answer).toBe('unknown');
});
