import { expect, test } from 'vitest';
import type { Checkpoint } from '../../../src/checkpoint/types.ts';
import { isSourceTheStandby } from '../../../src/mirror/promote/standby-only/find-standby.ts';

const records = (checkpoint: object, isWrapped = false) => [
  { checkpoint: checkpoint as Checkpoint, isWrapped },
];
type Records = ReturnType<typeof records>;
const FAILED_BACK = { followsFailback: true, history: 20 };
const PROMOTED_AGAIN = { ...FAILED_BACK, opening: { kind: 'promoted' as const, atMs: 30 } };

test.each<[string, boolean, Records, Records?]>([
  ['follows a failback', true, records(FAILED_BACK)],
  ['is prepared for a failback', true, records({ savedRevision: 5, history: 20 })],
  ['has an interrupted promotion', true, records(PROMOTED_AGAIN, true)],
  [
    'follows a live primary',
    true,
    records(FAILED_BACK),
    records({ opening: { kind: 'promoted' as const, atMs: 10 } }),
  ],
  ['has no checkpoint', false, []],
  ["is a third cluster's standby", false, records({ history: 20 })],
  ['has been promoted', false, records(PROMOTED_AGAIN)],
  ['has an empty destination', false, records(FAILED_BACK), []],
  [
    'was promoted earlier',
    false,
    records(PROMOTED_AGAIN),
    records({ opening: { kind: 'promoted' as const, atMs: 50 } }),
  ],
])('a configured source that %s is the standby: %s', (_, expected, atSource, atDestination?) => {
  expect(isSourceTheStandby(atSource, atDestination)).toBe(expected);
});
