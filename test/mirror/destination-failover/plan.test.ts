import { expect, test } from 'vitest';
import type { ByteString } from '../../../src/base/model/bytes.ts';
import { seedingProgressOf } from '../../../src/checkpoint/stage.ts';
import type { Checkpoint, Policy, PromotionRecord } from '../../../src/checkpoint/types.ts';
import { planDestinationFailover } from '../../../src/mirror/copier/plan-destination-failover.ts';
import { checkpointWith } from '../../checkpoint/build.ts';

const policy: Policy = {
  filter: 'hash',
  prefix: '/app/' as ByteString,
  skipsAuth: true,
  keepsForeign: true,
  history: 3,
  followsFailback: true,
  servesOtherPairs: true,
};
const BASE = checkpointWith({ index: 50, policy, audited: { revision: 9, version: 9 } });

function plan(lastCheckpoint: Checkpoint | undefined, { isOnlyLocal = false, history = 3 } = {}) {
  const record = { primary: 2n, standby: 3n, epoch: 10, cause: 'promotion', isOpen: true } as const;
  const stored = { prefix: '' as ByteString, revision: 100, record };
  const failover = { record: stored, lastCheckpoint, isOnlyLocal, copy: undefined };
  return planDestinationFailover(failover, { source: undefined, history });
}

test('without any checkpoint, the copier stops', () => {
  expect(plan(undefined).kind).toBe('stop');
});

test("a comparison keeps the operator's decisions and the new primary's position", () => {
  const result = plan(BASE);
  expect(result).toMatchObject({
    kind: 'compare',
    checkpoint: { index: 50, policy, primaryEpoch: 10, audited: undefined },
  });
  expect(result.kind === 'compare' && seedingProgressOf(result.checkpoint)).toMatchObject({
    index: 0,
    succession: 100,
  });
});

test('a remembered checkpoint gives its decisions, but no position', () => {
  expect(plan({ ...BASE, diverged: 'why' }, { isOnlyLocal: true })).toMatchObject({
    kind: 'compare',
    checkpoint: { index: 0, policy, diverged: 'why', hasOtherWriters: true },
  });
});

test('a resync that the failover has lost is repeated, with the other decisions', () => {
  expect(plan({ ...BASE, diverged: 'why' }, { history: 4 })).toMatchObject({
    kind: 'compare',
    checkpoint: { index: 0, policy: { ...policy, history: 4 }, diverged: undefined },
  });
});

test.each([
  ['promoted', false],
  ['promoted', true],
  ['rehearsing', false],
  ['rehearsing', true],
])('a %s copier compares nothing (remembered: %s)', (kind, isOnlyLocal) => {
  const stage = { kind, atMs: 1 } as PromotionRecord;
  expect(plan({ ...BASE, stage }, { isOnlyLocal })).toEqual({
    kind: 'stay-open',
    checkpoint: expect.objectContaining({ index: 50, policy, stage }),
  });
});
