import { describe, expect, test } from 'vitest';
import type { ByteString } from '../../../src/base/model/bytes.ts';
import type { AuthState, User } from '../../../src/base/model/changes.ts';
import { standbyAuth } from '../../../src/mirror/bootstrap/standby-auth.ts';

const name = (text: string): ByteString => text as ByteString;

function user(text: string, ...roles: string[]): [ByteString, User] {
  const password = Buffer.from(`hash of ${text}`);
  return [name(text), { name: name(text), password, roles: roles.map(name), noPassword: false }];
}

function authOf(enabled: boolean, ...users: [ByteString, User][]): AuthState {
  const roles = new Map([[name('reader'), { name: name('reader'), permissions: [] }]]);
  return { enabled, revision: 7, users: new Map(users), roles };
}

const own = { user: 'root', hash: 'hash of ours' };
const source = authOf(true, user('root', 'root'), user('ann', 'reader'));

describe('the initial auth state of a standby', () => {
  test("copies the source's users, keeps etcd-syncer's own password and enables auth", () => {
    const { auth, held } = standbyAuth(source, own, []);
    expect(auth.enabled).toBe(true);
    expect(auth.users.get(name('ann'))).toEqual(source.users.get(name('ann')));
    expect(auth.users.get(name('root'))).toMatchObject({
      password: Buffer.from(own.hash),
      roles: ['root'],
    });
    expect(auth.roles).toEqual(source.roles);
    expect(held).toEqual([]);
  });

  test("gives etcd-syncer's user the root role even if the source has no such user", () => {
    const { auth, held } = standbyAuth(source, { ...own, user: 'syncer' }, []);
    expect(auth.users.get(name('syncer'))?.roles).toEqual(['root']);
    expect(auth.users.get(name('root'))).toEqual(source.users.get(name('root')));
    expect([auth.enabled, held]).toEqual([true, []]);
  });

  test('refuses to leave auth off if it is on at the source', () => {
    expect(() => standbyAuth(source, undefined, [])).toThrow(/--dest-user.*--auth=skip/);
    expect(() => standbyAuth(source, { ...own, user: 'syncer' }, ['root'])).toThrow(/keep-users/);
  });

  test('omits the users that the standby manages itself', () => {
    const { auth } = standbyAuth(source, { ...own, user: 'syncer' }, ['ann']);
    expect([...auth.users.keys()]).toEqual(['root', 'syncer']);
  });

  test('leaves auth off if it is off at the source', () => {
    const off = authOf(false, user('ann', 'reader'));
    const { auth, held } = standbyAuth(off, undefined, []);
    expect([auth.enabled, held]).toEqual([false, []]);
  });

  test('skips names that are not valid UTF-8', () => {
    const odd = authOf(false, user('\xff', 'reader'), user('ann', 'reader', '\xff'));
    const { auth, held } = standbyAuth(odd, undefined, []);
    expect([...auth.users.keys()]).toEqual(['ann']);
    expect(auth.users.get(name('ann'))?.roles).toEqual(['reader']);
    expect(held).toHaveLength(1);
  });
});
