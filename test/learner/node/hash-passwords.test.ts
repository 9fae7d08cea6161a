import { expect, test } from 'vitest';
import { hashPasswords } from '../../../src/learner/node/hash-passwords.ts';

test('returns no hashes, does not throw and zeroes the passwords when the hashing process fails', async () => {
  const password = new TextEncoder().encode('in-the-clear-42');
  // The process fails because its script exists only in the compiled build, not next to the source.
  expect(await hashPasswords([password])).toEqual([]);
  expect(password.every(byte => byte === 0)).toBe(true);
});
