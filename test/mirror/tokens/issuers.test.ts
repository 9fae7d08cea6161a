import { expect, test } from 'vitest';
import { authRevisionOf } from '../../../src/client-apps/survey/tokens.ts';
import { entriesToAdd } from '../../../src/mirror/tokens/index-keeper.ts';
import { compareIssuers, type Issuer } from '../../../src/mirror/tokens/issuers.ts';

const simple = (index?: number): Issuer => ({ kind: 'simple', index });
const jwt = (authRevision: number): Issuer => ({ kind: 'jwt', authRevision });

test.each<[Issuer, Issuer, object | undefined]>([
  [simple(9), simple(4), { kind: 'simple', index_gap: 5 }],
  [simple(4), { kind: 'unknown', index: 9 }, { kind: 'simple', index_gap: 0 }],
  [simple(), simple(4), { kind: 'simple' }],
  [simple(9), jwt(1), undefined],
  [jwt(1), simple(4), undefined],
  [simple(9), { kind: 'none' }, undefined],
  [jwt(3), jwt(3), undefined],
  [jwt(3), jwt(2), { kind: 'jwt' }],
])('compares %o with %o', (from, to, expected) => {
  expect(compareIssuers(from, to)).toEqual(expected);
});

test("reads a JWT's auth revision", () => {
  const payload = Buffer.from('{"exp":1,"revision":7,"username":"a"}').toString('base64url');
  expect(authRevisionOf(`e30.${payload}.c2ln`)).toBe(7);
  expect(authRevisionOf('abcdef.12')).toBeUndefined();
});

test.each([
  ['prepare', 1_000, 0],
  ['prepare', 1_001, 1_001],
  ['prepare', 1e6, 20_000],
  ['prepare', 1e8, 0],
  ['observe', 1e6, 0],
] as const)('to %s with a gap of %i, adds %i entries', (duty, gap, count) => {
  expect(entriesToAdd(duty, gap)).toBe(count);
});
