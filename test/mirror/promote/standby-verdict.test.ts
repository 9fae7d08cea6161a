import { expect, test } from 'vitest';
import { stageNameOf } from '../../../src/checkpoint/stage.ts';
import type { Checkpoint, PromotionRecord } from '../../../src/checkpoint/types.ts';
import { failoverWith } from '../../../src/promotion/options.ts';
import { evaluateStandby } from '../../../src/mirror/promote/standby-only/verdict.ts';
import { checkpointWith } from '../../checkpoint/build.ts';
import { HEALTHY } from './healthy-facts.ts';

const WHOLE = checkpointWith({ index: 100, term: 1, revision: 50, writer: '' });
const PARTIAL = { ...WHOLE, partsDone: 1 };
const PROMOTED = { ...PARTIAL, stage: { kind: 'promoted' } as PromotionRecord };

test.each<[string, Checkpoint, boolean, string[], boolean]>([
  ['promotes a whole copy', WHOLE, false, [], false],
  ['refuses an incomplete copy', PARTIAL, false, ['PROMOTE_INCONSISTENT'], false],
  ['warns of an incomplete copy with --accept-incomplete', PARTIAL, true, [], true],
  ['still warns when it is repeated without that flag', PROMOTED, false, [], true],
])('--standby-only %s', (_, checkpoint, acceptIncomplete, blockers, warns) => {
  const { hindrances, warnings } = evaluateStandby(
    { checkpoint, stage: stageNameOf(checkpoint), acceptIncomplete, knowsKeys: true, leases: 0 },
    { ...HEALTHY, isSourceAnswering: false },
    { ...failoverWith(), acceptLoss: true },
  );
  expect(hindrances.map(({ code }) => code)).toEqual(blockers);
  expect(warnings.some(({ code }) => code === 'PROMOTE_INCONSISTENT')).toBe(warns);
});
