import { expect, test } from 'vitest';
import type { AuthState } from '../../../src/base/model/changes.ts';
import { keyFilterOf } from '../../../src/config/key-filter.ts';
import { type GivenFlags, loadConfig } from '../../../src/config/load.ts';
import { describeAuthChanges } from '../../../src/mirror/failback/auth-plan.ts';
import { authOf } from '../writer/auth-state.ts';

const SHOP = { prefix: '/shop/' };
const ROLES = { shop: ['/shop/'], billing: ['/billing/'] };

test.each<[string, GivenFlags, AuthState, AuthState, RegExp[]]>([
  [
    'nothing for permissions outside a renamed prefix',
    { prefix: '/dr/shop/', destPrefix: '/shop/' },
    authOf({ billing: ['/billing/'], shop: ['/common/', '/shop/'] }),
    authOf({ billing: [], shop: ['/dr/shop/'] }),
    [],
  ],
  [
    'only the users of the prefix',
    SHOP,
    authOf(ROLES, { ann: ['shop'], bob: ['billing'] }),
    authOf(ROLES, { ann: ['shop'], bob: ['billing'], gone: ['billing'] }),
    [/password.*: ann$/],
  ],
  [
    'a user who also has access to other keys',
    SHOP,
    authOf(ROLES, { ann: ['billing', 'shop'] }),
    authOf(ROLES, { ann: ['billing', 'shop'] }),
    [/not replicated.*: ann$/],
  ],
  [
    'a user without roles that only the old source has',
    SHOP,
    authOf(ROLES, { ann: [] }),
    authOf(ROLES),
    [/no roles.*: ann$/],
  ],
  [
    "no change for roles that have the names of another tenant's",
    SHOP,
    authOf({ app: ['/shop/'], reader: ['/common/', '/shop/'] }, { ann: ['app'], rita: ['reader'] }),
    authOf({ app: ['/other/'], reader: ['/other/'] }, { carol: ['app'], dave: ['reader'] }),
    [/roles have the same name.*: app, reader$/, /users or their roles.*: ann, rita$/],
  ],
  [
    'no user of an excluded prefix',
    { excludePrefix: '/billing/' },
    authOf(ROLES, { ann: ['billing'], bob: ['billing'] }),
    authOf(ROLES, { ann: ['billing'] }),
    [],
  ],
  [
    'a user and a role that the promoted cluster has deleted',
    {},
    authOf(ROLES, { ann: ['shop'] }),
    authOf({ billing: ['/billing/'] }),
    [/users are deleted.*: ann$/, /roles are deleted.*: shop$/],
  ],
  [
    'a user and a role that the old source lacks',
    {},
    authOf({}),
    authOf({ shop: ['/shop/'] }, { ann: ['shop'] }),
    [/users are created.*: ann$/, /roles are created.*: shop$/],
  ],
  [
    'changed roles and permissions',
    {},
    authOf(ROLES, { ann: ['shop'] }),
    authOf({ ...ROLES, shop: ['/shop/a/'] }, { ann: ['billing'] }),
    [/password.*: ann$/, /other roles.*: ann$/, /other permissions.*: shop$/],
  ],
  [
    "neither etcd-syncer's user, nor kept users, nor their roles",
    {},
    authOf(ROLES, { syncer: ['shop'], kept: ['billing'] }),
    authOf({}),
    [],
  ],
])('the plan names %s', (_, flags, old, promoted, expected) => {
  const rules = { ownUser: 'syncer', keptUsers: ['kept'] };
  expect(describeAuthChanges(old, promoted, keyFilterOf(loadConfig(flags, {})), rules)).toEqual(
    expected.map(text => expect.stringMatching(text)),
  );
});

test.each([
  [{ servesOtherPairs: true }, [/password.*: ann$/, /--auth=skip.*: bob$/]],
  [{ acceptsHashes: false }, [/etcd 3\.4, so these users cannot log in.*: ann$/]],
  [{ carried: ['ann'] }, [/still have held changes.*: ann$/]],
])('with %j, the plan names the users that are not copied in full', (options, expected) => {
  const auth = authOf(ROLES, { ann: ['shop'], bob: ['billing'] });
  const filter = keyFilterOf(loadConfig(SHOP, {}));
  const rules = { ownUser: undefined, keptUsers: [] };
  expect(describeAuthChanges(auth, auth, filter, rules, options)).toEqual(
    expected.map(text => expect.stringMatching(text)),
  );
});
