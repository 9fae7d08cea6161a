import bcrypt from 'bcryptjs';
import { expect, test } from 'vitest';
import { ROOT } from '../../../../src/base/model/auth.ts';
import type { User } from '../../../../src/base/model/changes.ts';
import { isWithdrawn } from '../../../../src/mirror/writer/auth/withdrawn-login.ts';

function user(password: string, roles = [ROOT]): User {
  return {
    name: ROOT,
    password: Buffer.from(bcrypt.hashSync(password, 4)),
    roles,
    noPassword: false,
  };
}

const OURS = user('ours');

test.each<[string, User | undefined, User | undefined, boolean]>([
  ['is changed', OURS, user('new'), true],
  ['is replaced by an unknown one', OURS, { ...OURS, password: 'unknown' }, true],
  ['is deleted with its user', OURS, undefined, true],
  ['loses the root role', OURS, { ...OURS, roles: [] }, true],
  ['is set again', OURS, user('ours'), false],
  ['was never that of the source', user('theirs'), user('new'), false],
  ['is only now given to a user', undefined, OURS, false],
])("the login's password %s", async (_, before, after, expected) => {
  expect(await isWithdrawn('ours', before, after)).toBe(expected);
});
