import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { createLogger } from '../../../../src/base/logger.ts';
import { type ByteString, utf8ToByteString as bytes } from '../../../../src/base/model/bytes.ts';
import type { AuthMutation, AuthState, User } from '../../../../src/base/model/changes.ts';
import { keyFilterOf } from '../../../../src/config/key-filter.ts';
import { type GivenFlags, loadConfig } from '../../../../src/config/load.ts';
import type { EtcdClient } from '../../../../src/etcd/client/etcd-client.ts';
import { etcdserverpb as pb } from '../../../../src/etcd/wire/generated/rpc.js';
import { carryReviews } from '../../../../src/mirror/failback/carried-auth.ts';
import { AccessGuard } from '../../../../src/mirror/writer/auth/access-guard.ts';
import { AuthWriter } from '../../../../src/mirror/writer/auth/auth-writer.ts';
import { HeldAuthFiles } from '../../../../src/mirror/writer/auth/held-auth.ts';
import { retryHeld } from '../../../../src/mirror/writer/auth/retry-held.ts';
import { reasonOf } from '../../../../src/mirror/writer/auth/reviews.ts';
import type { GuardedCommits } from '../../../../src/mirror/writer/guarded-commits.ts';
import type { DestinationParts } from '../../../../src/mirror/writer/parts.ts';
import { seedAuth } from '../../../../src/mirror/writer/seeding/seed-auth.ts';
import { startOfFullComparison } from '../../../../src/mirror/writer/validate-checkpoint.ts';
import { AuthScope } from '../../../../src/ownership/auth-scope.ts';
import { checkpointWith, seedingAt } from '../../../checkpoint/build.ts';
import { asWriter } from '../../../kit/unguarded.ts';
import { authOf } from '../auth-state.ts';

const FAILING_BACK = seedingAt(startOfFullComparison(undefined), { savedRevision: 1 });
const SHOP = { prefix: '/shop/' };
const RENAMED = { prefix: '/a/', destPrefix: '/shop/' };
const ROLES = { shop: ['/shop/'], billing: ['/billing/'] };
const U = bytes('u');
const logger = createLogger({ level: 'fatal', format: 'json' });
let dir: string;

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-reviews-'));
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

const withUser = (roles: string[] | undefined, password?: string): AuthState =>
  authOf(ROLES, roles && { u: roles }, password);
const userOf = ({ users }: AuthState): User => users.get(U) as User;
const retry = <T>(_: string, attempt: () => Promise<T>): Promise<T> => attempt();

/** A destination that always reports `existing`, and lists the requests about users. */
function destination(existing: AuthState, flags: GivenFlags, followsFailback: boolean) {
  const sent: string[] = [];
  const client = {
    user: 'syncer',
    loginUser: 'syncer',
    isAuthEnabled: async () => true,
    supports: async () => true,
    userNames: async () => [...existing.users.keys()],
    userRoles: async (name: ByteString) =>
      name === 'syncer' ? ['root'] : existing.users.get(name)?.roles,
    roleNames: async () => [...existing.roles.keys()],
    rolePermissions: async (name: ByteString) =>
      existing.roles.get(name)?.permissions.map(({ permType, key, rangeEnd }) => ({
        permType,
        key: Buffer.from(key),
        range_end: Buffer.from(rangeEnd),
      })),
    // Every request about a user has the name in its first field.
    auth: async (method: string, request: Uint8Array) => {
      if (method.startsWith('User'))
        sent.push(`${method} ${pb.AuthUserDeleteRequest.decode(request).name}`);
    },
  } as unknown as EtcdClient;
  const auth = new AuthWriter({
    client,
    logger,
    keepUsers: [],
    held: new HeldAuthFiles(dir),
    onUnanswered: () => undefined,
    savedUsers: async () => existing.users,
  });
  const filter = keyFilterOf(loadConfig(flags, {}));
  auth.writer = asWriter(client);
  auth.scope = new AuthScope(filter, followsFailback);
  const checkpoint = { policy: { followsFailback } };
  const guard = new AccessGuard({ client, filter, logger } as DestinationParts, auth, {
    commits: { retry, checkpoint } as unknown as GuardedCommits,
    signal: new AbortController().signal,
  });
  /** Changes the password of the source's user, or deletes it. Returns why keys wait, if they do. */
  const withdraw = async (before: AuthState, after: AuthState) => {
    const mutation: AuthMutation = after.users.has(U)
      ? { kind: 'user-change-password', user: userOf(after) }
      : { kind: 'user-delete', name: U };
    await guard.change({ before, after }, () => auth.replicate(mutation, after));
    return guard.waitReason;
  };
  const seed = (source: AuthState, kind: 'first' | 'new host' | 'failback', before?: AuthState) =>
    seedAuth(
      { auth, client, logger },
      {
        retry,
        doubt: undefined,
        checkpoint: checkpointWith(kind === 'failback' ? { stage: FAILING_BACK } : {}),
      },
      { source, before, replicated: before, hasWritten: kind !== 'first' },
    );
  const held = () =>
    auth.held.flatMap(item => (reasonOf(item) ? `${item.subject} ${reasonOf(item)}` : []));
  const restart = (wanted: AuthState) => retryHeld({ client, auth, wanted, retry });
  return { auth, sent, seed, held, restart, withdraw };
}

describe.each<[GivenFlags, boolean]>([
  [{}, false],
  [{}, true],
  [SHOP, true],
  [RENAMED, false],
])('with %j and followsFailback=%s', (flags, followsFailback) => {
  test('a new host holds a user that only the destination has, also across a restart', async () => {
    const { sent, seed, held, restart } = destination(withUser(['shop']), flags, followsFailback);
    await seed(withUser(undefined), 'new host');
    await restart(withUser(undefined));
    expect([held(), sent]).toEqual([['u extra'], []]);
    const afterDeletion = destination(withUser(undefined), flags, followsFailback);
    await afterDeletion.restart(withUser(undefined));
    expect(afterDeletion.held()).toEqual([]);
  });

  test('a state that lists the user gets it deleted', async () => {
    const { sent, seed, held } = destination(withUser(['shop']), flags, followsFailback);
    await seed(withUser(undefined), 'new host', withUser(['shop']));
    expect([held(), sent]).toEqual([[], ['UserDelete u']]);
  });
});

test.each([
  ['first', ['shop']],
  ['new host', ['billing']],
] as const)("a %s seeding does not hold the destination's user with %j", async (kind, roles) => {
  const { sent, seed, held } = destination(withUser([...roles]), SHOP, false);
  await seed(withUser(undefined), kind);
  expect([held(), sent]).toEqual([[], []]);
});

describe.each([['billing'], ['root']])("a pair that renames, and a tenant's user with %s", role => {
  const source = withUser(['shop'], 'new');

  test('seeding holds it', async () => {
    const { sent, seed, held } = destination(withUser([role]), RENAMED, false);
    await seed(source, 'first');
    expect([held(), sent]).toEqual([['u shared'], []]);
  });

  test("the source's changes to a user of that name are held", async () => {
    const { auth, sent, held, restart } = destination(withUser([role]), RENAMED, false);
    await auth.replicate({ kind: 'user-add', user: userOf(source) }, withUser([], 'new'));
    await auth.replicate({ kind: 'user-grant-role', user: U, role: bytes('shop') }, source);
    await auth.replicate({ kind: 'user-change-password', user: userOf(source) }, source);
    await auth.replicate({ kind: 'user-delete', name: U }, withUser(undefined));
    await restart(withUser(undefined));
    expect([held(), sent]).toEqual([['u shared'], []]);
  });
});

test("a pair that renames does not grant another tenant's role", async () => {
  const { auth, sent, held } = destination(withUser([]), RENAMED, false);
  const grant = { kind: 'user-grant-role', user: U, role: bytes('billing') } as const;
  await auth.replicate(grant, withUser(['billing']));
  expect(held()).toEqual(['u shared']);
  expect(sent).not.toContain('UserGrantRole u');
});

test.each<[AuthMutation, AuthState, string]>([
  [{ kind: 'user-delete', name: U }, withUser(undefined), 'UserDelete u'],
  [{ kind: 'user-revoke-role', user: U, role: bytes('root') }, withUser([]), 'UserRevokeRole u'],
])(
  "a pair that renames applies %j to the source's administrator",
  async (change, after, request) => {
    const { auth, sent, held } = destination(withUser(['root']), RENAMED, false);
    await auth.replicate(change, after);
    expect([held(), sent]).toEqual([[], [request]]);
  },
);

const BOTH = ['billing', 'shop'];

test.each<[string, string[], AuthState, boolean, string[]]>([
  ['a shared user with a new password', BOTH, withUser(BOTH, 'new'), false, ['u shared']],
  ['a shared user who was deleted', BOTH, withUser(undefined), false, ['u shared']],
  ['an unchanged shared user', BOTH, withUser(BOTH), false, []],
  ['a deleted user without roles', [], withUser(undefined), false, ['u extra']],
  ["another tenant's user", ['billing'], withUser(undefined), false, []],
  ["another pair's deleted user", ['billing'], withUser(undefined), true, ['u skipped']],
  ["another pair's unchanged user", ['billing'], withUser(['billing']), true, []],
])('a failback and %s', async (_, roles, source, servesOtherPairs, expected) => {
  const { auth, seed, held } = destination(withUser(roles), SHOP, true);
  auth.servesOtherPairs = async () => servesOtherPairs;
  await seed(source, 'failback');
  expect(held()).toEqual(expected);
});

test.each([
  [true, ['u skipped']],
  [false, []],
])(
  'with servesOtherPairs=%s, a new password outside the scope holds %j',
  async (serves, expected) => {
    const { auth, sent, held } = destination(withUser(['billing']), SHOP, true);
    auth.servesOtherPairs = async () => serves;
    const after = withUser(['billing'], 'new');
    await auth.replicate({ kind: 'user-change-password', user: userOf(after) }, after);
    expect([held(), sent]).toEqual([expected, []]);
  },
);

test("a failback holds the user and role whose names are another tenant's, also when that deletes its own", async () => {
  const { auth, sent, seed, held } = destination(
    authOf({ app: ['/shop/'] }, { u: ['app'] }),
    SHOP,
    true,
  );
  const tenant = (users: Record<string, string[]>) => authOf({ app: ['/other/'] }, users, 'new');
  await seed(tenant({ carol: ['app'] }), 'failback');
  expect([held().sort(), sent]).toEqual([['role:app shared', 'u shared'], []]);
  await auth.replicate({ kind: 'user-delete', name: U }, tenant({}), tenant({ u: ['app'] }));
  await auth.replicate({ kind: 'role-delete', name: bytes('app') }, authOf({}), tenant({}));
  expect(sent).toEqual([]);
});

test('a held user does not return with the next failback, until it has a new password', async () => {
  await destination(withUser(BOTH), SHOP, true).seed(withUser(undefined), 'failback');
  carryReviews({ heldAuth: dir });
  const { auth, sent, seed, held } = destination(withUser(undefined), SHOP, true);
  const source = withUser(['shop']);
  await seed(source, 'failback');
  await auth.replicate({ kind: 'role-add', name: bytes('other') }, source);
  await auth.replicate({ kind: 'user-grant-role', user: U, role: bytes('shop') }, source);
  expect([held(), sent]).toEqual([['u carried'], []]);
  await auth.replicate({ kind: 'user-change-password', user: userOf(source) }, source);
  expect(held()).toEqual([]);
  expect(sent).toContain('UserAdd u');
});

test('after a failback, changes that are in effect already are not held', async () => {
  const state = authOf(ROLES, { syncer: ['root'] });
  const { auth, held } = destination(state, SHOP, true);
  const user = state.users.get(bytes('syncer')) as User;
  await auth.replicate({ kind: 'user-add', user }, state);
  await auth.replicate({ kind: 'user-grant-role', user: user.name, role: bytes('root') }, state);
  await auth.replicate({ kind: 'enable' }, state);
  expect(auth.held).toEqual([]);
  await auth.replicate({ kind: 'disable' }, { ...state, enabled: false });
  expect(held()).toEqual(['auth shared']);
});

describe('a password that the source withdraws', () => {
  type Roles = string[] | undefined;

  test.each<[string, Roles, Roles, Roles, boolean]>([
    ['an administrator', ['root'], ['root'], ['root'], true],
    ['a deleted administrator', ['root'], ['root'], undefined, true],
    ['a user of two tenants', BOTH, BOTH, BOTH, true],
    ['an administrator only at the source', ['shop'], ['root', 'shop'], ['root', 'shop'], true],
    ['a user that the destination lacks', undefined, ['root'], ['root'], false],
    ["a user without the pair's keys at the destination", ['billing'], ['root'], ['root'], false],
    ["the pair's own user", ['shop'], ['shop'], ['shop'], false],
    ["another tenant's user", ['billing'], ['billing'], ['billing'], false],
  ])('after a failback, of %s', async (_, existing, before, after, keysWait) => {
    const { withdraw } = destination(withUser(existing), SHOP, true);
    const reason = await withdraw(withUser(before), withUser(after, 'new'));
    expect(reason).toBe(
      keysWait
        ? 'keys wait, because the standby still accepts a password of u that the primary has withdrawn: make the same change at the standby, and then run `etcd-syncer auth settle auth:password`'
        : undefined,
    );
  });

  test('makes keys wait again after the operator has repeated the first change', async () => {
    const { auth, withdraw } = destination(withUser(['root']), SHOP, true);
    await withdraw(withUser(['root']), withUser(['root'], 'new'));
    auth.holds.resolve('auth:password');
    expect(await withdraw(withUser(['root'], 'new'), withUser(['root'], 'newer'))).toBeDefined();
  });

  test("makes no keys wait for a shared destination's own administrator", async () => {
    const { auth, held, withdraw } = destination(withUser(['root']), SHOP, false);
    auth.scope = new AuthScope(keyFilterOf(loadConfig(SHOP, {})), false, true);
    expect(await withdraw(withUser(['root']), withUser(['root'], 'new'))).toBeUndefined();
    expect(held()).toEqual(['u shared']);
  });
});
