import { expect, test } from 'vitest';
import { isFault, isShownByInit } from '../../src/init/shown-findings.ts';
import { waitingFor, waitingForFirstWrite } from '../../src/replica/adopt/refusals.ts';

test.each([
  ['notice', 'source log', true],
  ['unknown', 'client trust', true],
  ['error', 'source reaches us', true],
  ['unknown', 'source reaches us', false],
  ['ok', 'client trust', false],
] as const)('%s from %s is shown: %s', (state, check, isShown) => {
  expect(isShownByInit({ check, state, text: '' })).toBe(isShown);
});

test.each([
  ['a member', true, waitingFor('all members of the new standby')],
  ['the first write', false, waitingForFirstWrite()],
])('a wait for %s counts against replica mode: %s', (_, expected, { code, message }) => {
  expect(isFault({ check: 'standby', state: 'warning', code, text: message })).toBe(expected);
});
