import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { checkAccess } from '../../../src/apply/auth/permissions.ts';
import { applyAuth } from '../../../src/apply/auth/store.ts';
import { sourceProfile } from '../../../src/apply/semantics.ts';
import { NEW_AUTH_STATE } from '../../../src/base/model/auth.ts';
import type { ByteString } from '../../../src/base/model/bytes.ts';
import type { AuthState } from '../../../src/base/model/changes.ts';
import { KeyFilter } from '../../../src/base/model/key-filter.ts';
import {
  hasRepeatedKeys,
  permissionChanges,
} from '../../../src/mirror/writer/auth/role-permissions.ts';
import { renamedAuth, renamedMutation } from '../../../src/ownership/renamed-auth.ts';

const [reading] = sourceProfile(['3.7.1'], 1, 2).readings;
if (reading === undefined) throw new Error('the 3.7.1 profile has no readings');
const { semantics } = reading;
const name = (text: string): ByteString => text as ByteString;
const [ROLE, USER] = [name('role'), name('ann')];

function filterOf(prefix: string, destPrefix: string | undefined): KeyFilter {
  return new KeyFilter({
    prefixes: prefix === '' ? [] : [name(prefix)],
    excludePrefixes: [],
    destPrefix: destPrefix === undefined ? undefined : name(destPrefix),
    checkpointPrefix: name('__etcd_syncer__/'),
  });
}

const START: AuthState = {
  ...NEW_AUTH_STATE,
  enabled: true,
  roles: new Map([[ROLE, { name: ROLE, permissions: [] }]]),
  users: new Map([
    [USER, { name: USER, password: 'unknown', roles: [ROLE], noPassword: undefined }],
  ]),
};

function isAllowed(
  auth: AuthState,
  key: string,
  rangeEnd: string,
  access: 'read' | 'write',
): boolean {
  const caller = { username: USER, authRevision: auth.revision };
  try {
    checkAccess(auth, caller, name(key), name(rangeEnd), access, semantics);
    return true;
  } catch {
    return false;
  }
}

describe('permissions when keys are renamed', () => {
  const ranges = (prefix: string, destPrefix: string | undefined, ...range: [string, string]) =>
    filterOf(prefix, destPrefix).mapRange(name(range[0]), name(range[1]));

  test.each([
    ['renames a single key', '/a/', '/z/', ['/a/x', ''], ['/z/x', '']],
    ['drops a key outside the prefix', '/a/', '/z/', ['/b', ''], undefined],
    ['renames the whole prefix', '/a/', '/z/', ['/a/', '/a0'], ['/z/', '/z0']],
    ['renames a range within the prefix', '/a/', '/z/', ['/a/x/', '/a/x0'], ['/z/x/', '/z/x0']],
    ['narrows all keys to the prefix', '/a/', '/z/', ['\0', '\0'], ['/z/', '/z0']],
    ['clips a range that starts within the prefix', '/a/', '/z/', ['/a/x', '\0'], ['/z/x', '/z0']],
    ['clips a range that ends within the prefix', '/a/', '/z/', ['/', '/a/x'], ['/z/', '/z/x']],
    ['drops a range after the prefix', '/a/', '/z/', ['/b', '/c'], undefined],
    ['drops a range before the prefix', '/a/', '/z/', ['/', '/a/'], undefined],
    ['widens a removed prefix to all keys', '/a/', '', ['/a/', '/a0'], ['\0', '\0']],
    ['drops the key that equals a removed prefix', '/a/', '', ['/a/', ''], undefined],
    ['drops a range that covers only that key', '/a/', '', ['/a/', '/a/\0'], undefined],
    ['moves all keys under an added prefix', '', '/z/', ['\0', '\0'], ['/z/', '/z0']],
    ['changes nothing without a destination prefix', '/a/', undefined, ['/b', '\0'], ['/b', '\0']],
  ] as const)('%s', (_, prefix, destPrefix, [key, rangeEnd], expected) => {
    const wanted = expected && { key: expected[0], rangeEnd: expected[1] };
    expect(ranges(prefix, destPrefix, key, rangeEnd)).toEqual(wanted);
  });

  const key = fc.constantFrom('a', 'p', 'p/', 'p/\0', 'p/a', 'p/m', 'p/z', 'p0', 'q').map(name);
  const change = fc.record({
    grants: fc.boolean(),
    permType: fc.constantFrom(0, 1, 2),
    key,
    rangeEnd: fc.oneof(key, fc.constantFrom(name(''), name('\0'))),
  });

  test('a user has the same access to a key as at the source, after any sequence of changes', async () => {
    await fc.assert(
      fc.property(
        fc.array(change, { maxLength: 8 }),
        fc.constantFrom('', 'x', 'new/'),
        (changes, destPrefix) => {
          const filter = filterOf('p/', destPrefix);
          let [source, destination] = [START, START];
          for (const { grants, permType, key, rangeEnd } of changes) {
            const permission = { permType, key, rangeEnd };
            const made = applied(
              source,
              grants
                ? { kind: 'role-grant-permission', name: ROLE, permission }
                : { kind: 'role-revoke-permission', role: ROLE, key, rangeEnd },
            );
            if (made === undefined) continue;
            source = made.auth;
            const after = renamedAuth(source, filter);
            const mutation = renamedMutation(made.mutation, after, filter);
            if (mutation?.kind === 'role-grant-permission') {
              destination = applied(destination, mutation)?.auth ?? destination;
            } else if (mutation?.kind === 'role-revoke-permission') {
              destination =
                applied(destination, { ...mutation, role: mutation.name })?.auth ?? destination;
            }
            if (mutation !== undefined) destination = arranged(destination, after);
          }
          for (const wanted of [renamedAuth(source, filter), destination]) {
            for (const key of ['p/a', 'p/b', 'p/m', 'p/n', 'p/z', 'p/zz']) {
              for (const access of ['read', 'write'] as const) {
                const renamed = destPrefix + key.slice(2);
                expect(isAllowed(wanted, renamed, '', access)).toBe(
                  isAllowed(source, key, '', access),
                );
              }
            }
            // No access outside the replicated keys.
            if (destPrefix !== '') expect(isAllowed(wanted, 'other', '', 'read')).toBe(false);
          }
        },
      ),
      { numRuns: 1_000 },
    );
  });

  /**
   * Does what RolePermissions does after a change to a role with several permissions on one key.
   */
  function arranged(destination: AuthState, after: AuthState): AuthState {
    const [found, wanted] = [destination, after].map(
      auth => auth.roles.get(ROLE)?.permissions ?? [],
    );
    if (found === undefined || wanted === undefined || !hasRepeatedKeys(wanted)) return destination;
    const { revokes, grants } = permissionChanges(found, wanted);
    let auth = destination;
    for (const { key, rangeEnd } of revokes) {
      const request = { kind: 'role-revoke-permission', role: ROLE, key, rangeEnd };
      auth = applied(auth, request)?.auth ?? auth;
    }
    for (const permission of grants) {
      const request = { kind: 'role-grant-permission', name: ROLE, permission };
      auth = applied(auth, request)?.auth ?? auth;
    }
    return auth;
  }

  /** Returns undefined if etcd would refuse the request. */
  function applied(auth: AuthState, request: object) {
    try {
      const [change] = applyAuth(request as Parameters<typeof applyAuth>[0], auth, semantics);
      return change?.kind === 'auth' ? change : undefined;
    } catch {
      return undefined;
    }
  }
});
