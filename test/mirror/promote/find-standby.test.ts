import { expect, test } from 'vitest';
import type { Promoted } from '../../../src/checkpoint/types.ts';
import { isSourceTheStandby } from '../../../src/mirror/promote/standby-only/find-standby.ts';
import { startOfFullComparison } from '../../../src/mirror/writer/validate-checkpoint.ts';
import { type CheckpointFields, checkpointWith, seedingAt } from '../../checkpoint/build.ts';

const records = (fields: CheckpointFields, isWrapped = false) => [
  { checkpoint: checkpointWith(fields), isWrapped },
];
type Records = ReturnType<typeof records>;
const FAILED_BACK = { followsFailback: true, history: 20 };
const PROMOTED_AGAIN = {
  ...FAILED_BACK,
  stage: { kind: 'promoted', atMs: 30, openMs: 31 } as Promoted,
};

test.each<[string, boolean, Records, Records?]>([
  ['follows a failback', true, records(FAILED_BACK)],
  [
    'is prepared for a failback',
    true,
    records({
      stage: seedingAt(startOfFullComparison(undefined), { savedRevision: 5 }),
      history: 20,
    }),
  ],
  ['has an interrupted promotion', true, records(PROMOTED_AGAIN, true)],
  [
    'is not open yet',
    true,
    records({ ...FAILED_BACK, stage: { kind: 'promoted', atMs: 30 } as Promoted }),
  ],
  [
    'follows a live primary',
    true,
    records(FAILED_BACK),
    records({ stage: { kind: 'promoted', atMs: 10 } as Promoted }),
  ],
  ['has no checkpoint', false, []],
  ["is a third cluster's standby", false, records({ history: 20 })],
  ['has been promoted', false, records(PROMOTED_AGAIN)],
  ['has an empty destination', false, records(FAILED_BACK), []],
  [
    'was promoted earlier',
    false,
    records(PROMOTED_AGAIN),
    records({ stage: { kind: 'promoted', atMs: 50 } as Promoted }),
  ],
])('a configured source that %s is the standby: %s', (_, expected, atSource, atDestination?) => {
  expect(isSourceTheStandby(atSource, atDestination)).toBe(expected);
});
