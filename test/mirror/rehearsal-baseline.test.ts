import { expect, test } from 'vitest';
import { ROOT } from '../../src/base/model/auth.ts';
import { utf8ToByteString as bytes } from '../../src/base/model/bytes.ts';
import type { AuthState } from '../../src/base/model/changes.ts';
import { describeItem } from '../../src/mirror/audit/auth-items.ts';
import {
  BASELINE,
  type Baseline,
  baselineOf,
  removableSince,
} from '../../src/mirror/rehearsal/baseline.ts';

function store(enabled: boolean, grants: Record<string, string[]>): AuthState {
  const users = Object.entries(grants).map(([name, roles]) => ({
    name: bytes(name),
    roles: roles.map(bytes),
    password: 'unknown' as const,
    noPassword: undefined,
  }));
  const roles = users.flatMap(user => user.roles);
  return {
    enabled,
    revision: 1,
    users: new Map(users.map(user => [user.name, user])),
    roles: new Map(roles.map(name => [name, { name, permissions: [] }])),
  };
}

function removed(before: Baseline, now: AuthState): string[] {
  const users = { logins: [ROOT, bytes('syncer')], kept: [bytes('kept')] };
  return removableSince(before, now, users).map(describeItem);
}

test('auth that a test enabled is disabled before its root user is deleted', () => {
  expect(removed(baselineOf(store(false, {}), []), store(true, { root: ['root'] }))).toEqual([
    'the enabling of auth',
    'user "root"',
    'role "root"',
  ]);
});

test('needed users stay with their roles, and other new grants go', () => {
  const before = baselineOf(store(true, { root: ['root'], app: [] }), []);
  const now = store(true, { root: ['root'], app: ['root'], syncer: ['root'], kept: ['own'] });
  expect(removed(before, now)).toEqual(['role "root" of user "app"']);
});

test('auth is enabled again only if etcd-syncer still has its user', () => {
  const users = { root: ['root'], syncer: ['root'] };
  const before = baselineOf(store(true, users), []);
  expect(removed(before, store(false, users))).toEqual(['the disabling of auth']);
  expect(removed(before, store(false, { root: ['root'] }))).toEqual([]);
});

test("an earlier release's record condemns only new names", () => {
  const before = BASELINE.parse({ users: ['app'], roles: [] });
  const now = store(true, { root: ['root'], app: ['root'], tester: [] });
  expect(removed(before, now)).toEqual(['user "tester"']);
});
