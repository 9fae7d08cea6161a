import { expect, test } from 'vitest';
import { revisionWarnings } from '../../../src/mirror/promote/revisions.ts';
import { failoverWith } from '../../../src/server/promotion/options.ts';
import type { PromotionFacts } from '../../../src/server/promotion/types.ts';

const RAISED: Partial<PromotionFacts> = {
  received: 9,
  committed: 9,
  confirmed: 9,
  endedAt: 9,
  revision: 17_000,
  recordedHighestRevision: 17_000,
  destinationRevision: 23_001,
  isRaised: true,
  isSourceAnswering: false,
  sourceRate: 500,
  msSinceCaughtUp: 10_000,
};

test.each<[Partial<PromotionFacts>, RegExp]>([
  [{ preparationMs: 2_000 }, /^$/],
  [{ preparationMs: 48_000 }, /about revision 47,000/],
  [{ preparationMs: 48_000, coversOutage: true }, /about revision 47,000/],
  [{ preparationMs: 48_000, sourceRate: 0 }, /^$/],
  [{ preparationMs: 48_000, isSourceAnswering: true }, /^$/],
])('a source that is cut off can overtake a slow promotion: %j', (facts, expected) => {
  const warnings = revisionWarnings({ ...RAISED, ...facts } as PromotionFacts, failoverWith({}));
  expect(warnings.map(({ text }) => text).join()).toMatch(expected);
});
