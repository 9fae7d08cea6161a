import { expect, test } from 'vitest';
import { NEW_AUTH_STATE } from '../../../../src/base/model/auth.ts';
import { utf8ToByteString as bytes } from '../../../../src/base/model/bytes.ts';
import type { AuthState, Role, User } from '../../../../src/base/model/changes.ts';
import { authDifference } from '../../../../src/ownership/auth-difference.ts';
import { authLinesOf } from '../../../../src/mirror/writer/auth/replaced-auth.ts';
import { saveAuth } from '../../../../src/mirror/writer/auth/save-auth.ts';

function user(name: string, hash: string | undefined, ...roles: string[]): User {
  const password = hash === undefined ? 'unknown' : Buffer.from(hash);
  return { name: bytes(name), password, roles: roles.map(bytes), noPassword: false };
}

function role(name: string, permType: number, ...keys: string[]): Role {
  const permissions = keys.map(key => ({ permType, key: bytes(key), rangeEnd: bytes('') }));
  return { name: bytes(name), permissions };
}

function authOf(users: readonly User[], roles: readonly Role[] = []): AuthState {
  return {
    ...NEW_AUTH_STATE,
    users: new Map(users.map(each => [each.name, each])),
    roles: new Map(roles.map(each => [each.name, each])),
  };
}

interface Situation {
  readonly replicated?: AuthState;
  /** The destination's users with their hashes. */
  readonly snapshot?: AuthState;
  readonly distrustsHashes?: boolean;
}

async function saved(
  existing: AuthState,
  wanted: AuthState,
  { replicated, snapshot, distrustsHashes = false }: Situation = {},
) {
  const result = { lines: [] as Record<string, unknown>[], isKept: false, downloads: 0 };
  let added: string[] = [];
  const changes = authDifference(existing, wanted, existing);
  await saveAuth(existing, changes, subject => subject === 'syncer', {
    replicated,
    distrustsHashes,
    readUsers: async () => {
      result.downloads += 1;
      return snapshot?.users;
    },
    save: {
      addAuth: auth => {
        added = authLinesOf(auth);
      },
      keep: () => {
        result.isKept = true;
      },
      flush: async () => {
        result.lines = added.map(line => JSON.parse(line));
      },
    },
  });
  return result;
}

const NOTHING = { lines: [], isKept: false, downloads: 0 };

test('a deleted user has the hash that was replicated, and its role comes first', async () => {
  const roles = [role('billing', 2, '/a')];
  const replicated = authOf([user('ann', 'hash', 'billing')], roles);
  const existing = authOf([user('ann', undefined, 'billing')], roles);
  const permission = { type: 'readwrite', key: '/a', range_end: '' };
  expect(await saved(existing, authOf([]), { replicated })).toEqual({
    ...NOTHING,
    lines: [
      {
        role: 'billing',
        permissions: [{ ...permission, key_base64: btoa('/a'), range_end_base64: '' }],
      },
      { user: 'ann', roles: ['billing'], password_hash_base64: btoa('hash') },
    ],
  });
});

test("the hash of the standby's own user comes from its snapshot, and keeps the save", async () => {
  const [existing, wanted] = [authOf([user('ann', undefined)]), authOf([user('ann', 'new')])];
  expect(await saved(existing, wanted, { snapshot: authOf([user('ann', 'own')]) })).toEqual({
    lines: [{ user: 'ann', roles: [], password_hash_base64: btoa('own') }],
    isKept: true,
    downloads: 1,
  });
  expect((await saved(existing, wanted)).lines).toEqual([{ user: 'ann', roles: [] }]);
  expect(await saved(existing, wanted, { snapshot: wanted })).toEqual({ ...NOTHING, downloads: 1 });
});

test('a password that a client may have changed is read, although its hash was replicated', async () => {
  const [existing, replicated] = [authOf([user('ann', undefined)]), authOf([user('ann', 'old')])];
  const snapshot = authOf([user('ann', 'changed')]);
  const { lines } = await saved(existing, authOf([]), {
    replicated,
    snapshot,
    distrustsHashes: true,
  });
  expect(lines).toEqual([{ user: 'ann', roles: [], password_hash_base64: btoa('changed') }]);
});

test('additions, unchanged passwords and kept users are not saved', async () => {
  const replicated = authOf([user('ann', 'hash')], [role('r', 0, '/a')]);
  const existing = authOf(
    [user('ann', undefined), user('syncer', undefined)],
    [role('r', 0, '/a')],
  );
  const wanted = authOf([user('ann', 'hash', 'r'), user('bob', 'b')], [role('r', 0, '/a', '/b')]);
  expect(await saved(existing, wanted, { replicated })).toEqual(NOTHING);
});

test.each([
  ['a revoked role', authOf([user('ann', 'h')], [role('r', 0, '/a')]), ['ann']],
  ['a new password', authOf([user('ann', 'new', 'r')], [role('r', 0, '/a')]), ['ann']],
  ['a revoked permission', authOf([user('ann', 'h', 'r')], [role('r', 0)]), ['r']],
  ['another type of permission', authOf([user('ann', 'h', 'r')], [role('r', 1, '/a')]), ['r']],
  ['a deleted role that a user has', authOf([user('ann', 'h', 'r')]), ['r', 'ann']],
])('%s is saved', async (_, wanted, names) => {
  const existing = authOf([user('ann', 'h', 'r')], [role('r', 0, '/a')]);
  const { lines } = await saved(existing, wanted, { replicated: existing });
  expect(lines.map(line => line.user ?? line.role)).toEqual(names);
});
