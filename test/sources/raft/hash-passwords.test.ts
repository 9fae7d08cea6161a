import { expect, test } from 'vitest';
import { hashPasswords } from '../../../src/sources/raft/hash-passwords.ts';

test('where the process fails there is no hash, nothing is thrown, and no password stays', async () => {
  const password = new TextEncoder().encode('in-the-clear-42');
  // Its program is compiled, and not beside the source.
  expect(await hashPasswords([password])).toEqual([]);
  expect(password.every(byte => byte === 0)).toBe(true);
});
