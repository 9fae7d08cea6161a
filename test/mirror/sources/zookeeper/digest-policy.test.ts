import { expect, test } from 'vitest';
import { DigestPolicy } from '../../../../src/mirror/sources/zookeeper/digest-policy.ts';

const HOUR_MS = 3_600_000;

test('a persistent mismatch causes one snapshot and one report', () => {
  const policy = new DigestPolicy();
  const actions = [0, 10_000, 20_000, 5 * HOUR_MS].map(nowMs => policy.decide(true, true, nowMs));
  expect(actions).toEqual(['snapshot', 'report', 'none', 'none']);
});

test('the snapshot waits until the previous one is processed', () => {
  const policy = new DigestPolicy();
  expect([policy.decide(true, false, 0), policy.decide(true, true, 1)]).toEqual([
    'none',
    'snapshot',
  ]);
});

test('an intermittent mismatch causes one snapshot per hour', () => {
  const policy = new DigestPolicy();
  const actions = [0, 20_000, 40_000, HOUR_MS].map(nowMs => {
    expect(policy.decide(false, true, nowMs)).toBe('none');
    return policy.decide(true, true, nowMs);
  });
  expect(actions).toEqual(['snapshot', 'report', 'none', 'snapshot']);
});
