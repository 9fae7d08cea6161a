import { expect, test } from 'vitest';
import { evaluateQuota } from '../../../src/mirror/preflight/quota.ts';

test.each([
  [[100, 100], 'ok', 'ok'],
  [[Number.POSITIVE_INFINITY], 'ok', 'ok'],
  [[80], 'warning', 'ok'],
  [[100, 40, undefined], 'error', 'warning'],
  [[undefined], 'skipped', 'skipped'],
])('for a source at 60 of 100, quotas of %o give %s, or %s with a prefix', (quotas, ...states) => {
  const source = [{ usedBytes: 60, quotaBytes: 100 }];
  const destination = quotas.map(quotaBytes => ({ usedBytes: 0, quotaBytes }));
  const stateWith = (hasAllKeys: boolean) => evaluateQuota(source, destination, hasAllKeys).state;
  expect([true, false].map(stateWith)).toEqual(states);
});

test('a source of unknown size does not count as empty', () => {
  expect(evaluateQuota([], [{ usedBytes: 0, quotaBytes: 1 }], true).state).toBe('skipped');
});
