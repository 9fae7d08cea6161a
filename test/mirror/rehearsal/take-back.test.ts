import { expect, test } from 'vitest';
import { decodeCheckpoint, encodeCheckpoint } from '../../../src/checkpoint/checkpoint.ts';
import { seedingProgressOf } from '../../../src/checkpoint/stage.ts';
import type { Checkpoint, PromotionRecord } from '../../../src/checkpoint/types.ts';
import { verifiedRevision, withoutPromotion } from '../../../src/mirror/rehearsal/take-back.ts';
import { withCause } from '../../../src/mirror/writer/seeding/seeding-start.ts';
import { startOfFullComparison } from '../../../src/mirror/writer/validate-checkpoint.ts';
import { checkpointWith } from '../../checkpoint/build.ts';

const checkpoint = checkpointWith({
  index: 20,
  term: 2,
  revision: 15,
  writer: 'test',
  audited: { revision: 9, version: 8 },
  stage: { kind: 'rehearsing' } as PromotionRecord,
});
const found = { checkpoint, modRevision: 12, version: 10 };

test('the audited revision limits only a comparison at the same position', () => {
  const stored = encodeCheckpoint(withoutPromotion(checkpoint, verifiedRevision(found)));
  const seeding = seedingProgressOf(decodeCheckpoint(stored));
  const progress = { ...startOfFullComparison(checkpoint), rehearsed: true };
  expect(withCause(progress, seeding)).toEqual({ ...progress, undo: true, since: 9 });
  expect(withCause({ ...progress, index: 21 }, seeding)).toEqual({
    ...progress,
    index: 21,
    undo: true,
  });
});

test.each<[string, Partial<Checkpoint>, Partial<typeof found>]>([
  ['was never audited', { audited: undefined }, {}],
  ['already differed', { audited: { revision: 0, version: 0 } }, {}],
  ['was incomplete', { partsDone: 1 }, {}],
  ['was really promoted', { stage: { kind: 'promoted' } as PromotionRecord }, {}],
  ['was rebuilt from a dump', {}, { version: 1 }],
  ['has a lower revision', {}, { modRevision: 5 }],
])('all keys are compared if the standby %s', (_, fields, key) => {
  const changed = { ...found, ...key, checkpoint: { ...checkpoint, ...fields } };
  expect(verifiedRevision(changed)).toBeUndefined();
});
