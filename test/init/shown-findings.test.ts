import { expect, test } from 'vitest';
import { isShownByInit } from '../../src/init/shown-findings.ts';

test.each([
  ['notice', 'a check that init has never heard of', true],
  ['unknown', 'client trust', true],
  ['error', 'source reaches us', true],
  ['unknown', 'source reaches us', false],
  ['ok', 'client trust', false],
] as const)('%s from %s is shown: %s', (state, check, isShown) => {
  expect(isShownByInit({ check, state, text: '' })).toBe(isShown);
});
