import { describe, expect, test } from 'vitest';
import { ROOT } from '../../../src/base/model/auth.ts';
import type { ByteString } from '../../../src/base/model/bytes.ts';
import type { AuthState } from '../../../src/base/model/changes.ts';
import { keyFilterOf } from '../../../src/config/key-filter.ts';
import { type GivenFlags, loadConfig } from '../../../src/config/load.ts';
import { AuthScope } from '../../../src/ownership/auth-scope.ts';
import { renamedAuth } from '../../../src/ownership/renamed-auth.ts';
import { authOf } from './auth-state.ts';

const ALL = { users: { has: () => true }, roles: { has: () => true } };
const SHOP = { prefix: '/shop/' };
const RENAMED = { prefix: '/dr/shop/', destPrefix: '/shop/' };

const scopeOf = (flags: GivenFlags, followsFailback = true) =>
  new AuthScope(keyFilterOf(loadConfig(flags, {})), followsFailback);

test.each([
  [{}, false],
  [{}, true],
  [SHOP, false],
])(
  "with %j and followsFailback=%s, the source's users and roles replace the destination's",
  (flags, follows) => {
    const source = authOf({ shop: ['/shop/'] });
    expect(scopeOf(flags, follows).target(authOf({ billing: ['/billing/'] }), source, ALL)).toBe(
      source,
    );
  },
);

type Lists = Parameters<typeof authOf>[0];

test.each<[string, GivenFlags, Lists, Lists, Lists?]>([
  [
    'keeps permissions outside a renamed prefix',
    RENAMED,
    { billing: ['/billing/'], shop: ['/common/', '/shop/'] },
    { billing: [], shop: ['/shop/'] },
  ],
  ['does not add the part of a wider permission', RENAMED, { all: ['/'] }, { all: ['/shop/'] }],
  [
    'does not restore a permission outside the prefix',
    SHOP,
    { billing: [] },
    { billing: ['/billing/'], gone: ['/gone/'] },
  ],
  [
    'keeps permissions for excluded keys',
    { ...SHOP, excludePrefix: '/shop/x/' },
    { x: ['/shop/x/'] },
    {},
  ],
  [
    'without a prefix keeps permissions for excluded keys',
    { excludePrefix: '/local/' },
    { local: ['/local/'], shop: ['/shop/'] },
    {},
    { local: ['/local/'] },
  ],
  [
    'replaces permissions within the prefix',
    SHOP,
    { shop: ['/common/', '/shop/a/'] },
    { shop: ['/shop/b/'] },
    { shop: ['/common/', '/shop/b/'] },
  ],
  ['cuts a new permission down to the prefix', SHOP, {}, { all: ['/'] }, { all: ['/shop/'] }],
  [
    'deletes a role only if nothing outside the prefix needs it',
    SHOP,
    { shop: ['/shop/'], both: ['/common/', '/shop/'], empty: [] },
    {},
    { both: ['/common/'], empty: [] },
  ],
])('a failback %s', (_, flags, existing, source, expected = existing) => {
  expect(scopeOf(flags).target(authOf(existing), authOf(source), ALL)).toEqual(authOf(expected));
});

test('a pair that renames keeps permissions outside its prefix without a failback too', () => {
  const target = scopeOf(RENAMED, false).target(
    authOf({ shop: ['/common/'] }),
    authOf({ shop: ['/shop/'] }),
    ALL,
  );
  expect(target).toEqual(authOf({ shop: ['/common/', '/shop/'] }));
});

const ROLES = { shop: ['/shop/'], billing: ['/billing/'] };
const USER = 'u' as ByteString;

function describeUser({ users }: AuthState): string | undefined {
  const user = users.get(USER);
  return user && `${user.roles.join('+')}, ${Buffer.from(user.password)} password`;
}

test.each<[string[] | undefined, string[] | undefined, string | undefined]>([
  [['shop'], ['shop'], 'shop, new password'],
  [undefined, ['shop'], 'shop, new password'],
  [['shop'], undefined, undefined],
  [['billing'], ['billing'], 'billing, old password'],
  [['billing'], undefined, 'billing, old password'],
  [undefined, ['billing'], undefined],
  [['billing'], ['billing', 'shop'], 'billing+shop, old password'],
  [['billing', 'shop'], undefined, 'billing, old password'],
  [['root'], ['root'], 'root, old password'],
  [undefined, ['root', 'shop'], undefined],
])(
  'a user with %j at the old source and %j at the promoted cluster becomes: %s',
  (before, after, expected) => {
    const existing = authOf(ROLES, before && { u: before });
    const source = authOf(ROLES, after && { u: after }, 'new');
    expect(describeUser(scopeOf(SHOP).target(existing, source, ALL))).toBe(expected);
  },
);

test('a failback of one prefix neither disables auth nor deletes what is not deletable', () => {
  const existing = authOf(ROLES, { u: ['shop'] });
  const none = { users: new Set<ByteString>(), roles: new Set<ByteString>() };
  expect(scopeOf(SHOP).target(existing, { ...authOf({}), enabled: false }, none)).toEqual(existing);
});

describe.each<[GivenFlags, string]>([
  [SHOP, '/shop/'],
  [RENAMED, '/dr/shop/'],
])("after a failback with %j, a name that is another tenant's at one cluster", (flags, prefix) => {
  const renamed = (auth: AuthState) => renamedAuth(auth, keyFilterOf(loadConfig(flags, {})));
  const OTHER = ['/other/'];

  test.each<[string, AuthState, AuthState]>([
    [
      "keeps the application's role and user, and copies none of the tenant's",
      authOf({ app: ['/shop/'] }, { ann: ['app'] }),
      authOf({ app: OTHER }, { carol: ['app'] }, 'new'),
    ],
    [
      "keeps the application's user",
      authOf({ shop: ['/shop/'] }, { u: ['shop'] }),
      authOf({ shop: [prefix], other: OTHER }, { u: ['other'] }, 'new'),
    ],
    [
      "gives the tenant's role no access",
      authOf({ app: OTHER }, { carol: ['app'] }),
      authOf({ app: [prefix] }, { ann: ['app'] }, 'new'),
    ],
    [
      "gives the tenant's user no access",
      authOf({ shop: ['/shop/'], other: OTHER }, { u: ['other'] }),
      authOf({ shop: [prefix] }, { u: ['shop'] }, 'new'),
    ],
  ])('%s', (_, existing, source) => {
    expect(scopeOf(flags).target(existing, renamed(source), ALL)).toEqual(existing);
  });

  test('does not keep access that the source is seen to withdraw', () => {
    const earlier = renamed(authOf({ app: [prefix, ...OTHER] }));
    const [existing, source] = [authOf({ app: ['/shop/'] }), renamed(authOf({ app: OTHER }))];
    const target = scopeOf(flags).target(existing, source, { ...ALL, earlier });
    expect(target).toEqual(authOf({ app: [] }));
  });
});

describe('at a destination with other tenants', () => {
  const scope = new AuthScope(keyFilterOf(loadConfig(SHOP, {})), false, true);
  const existing = authOf(
    { billing: ['/billing/'] },
    { root: ['root'], app: ['billing'] },
    'theirs',
  );

  test("permissions are cut to the pair's keys, and root and the auth setting stay", () => {
    const source = authOf({ all: ['/'] }, { root: ['root'], admin: ['root'], intern: ['all'] });
    const { enabled, users, roles } = scope.target(existing, { ...source, enabled: false }, source);
    expect(enabled).toBe(true);
    expect(roles.get('all' as ByteString)?.permissions).toMatchObject([{ key: '/shop/' }]);
    expect([...users.keys()].sort()).toEqual(['app', 'intern', 'root']);
    expect(users.get(ROOT)).toEqual(existing.users.get(ROOT));
  });

  test("a tenant's user or role gains nothing from one with the same name", () => {
    const source = authOf({ billing: ['/shop/'], shop: ['/shop/'] }, { app: ['shop'] });
    const { users, roles } = scope.target(existing, source, source);
    const [app, billing] = ['app' as ByteString, 'billing' as ByteString];
    expect(users.get(app)).toEqual(existing.users.get(app));
    expect(roles.get(billing)).toEqual(existing.roles.get(billing));
    expect(scope.isTakenRole(billing, existing, source)).toBe(true);
  });
});
