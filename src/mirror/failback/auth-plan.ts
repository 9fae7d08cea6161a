import { type ByteString, utf8ToByteString } from '../../base/model/bytes.ts';
import type { AuthMutation, AuthState } from '../../base/model/changes.ts';
import type { KeyFilter } from '../../base/model/key-filter.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import { readAuth } from '../../etcd/client/read-auth.ts';
import { authDifference } from '../writer/auth/auth-difference.ts';
import { namesOf, nameText } from '../writer/auth/auth-subject.ts';
import { type AuthRules, deletedByFailback } from '../writer/ownership.ts';
import { AuthScope } from '../writer/planner/auth-scope.ts';
import { renamedAuth } from '../writer/planner/renamed-auth.ts';
import type { Pair } from './pair.ts';

/** Stands for a password that may differ from the old source's. */
const OTHER = Uint8Array.of(0);

/** Names every user and role of the old source that the reverse direction will change. */
export async function authWarnings({ old, promoted, reverse }: Pair): Promise<readonly string[]> {
  const { config } = reverse;
  if (config.auth === 'skip') return [];
  const rules = { ownUser: old.client.user, keptUsers: config.destKeepUsers };
  const [existing, source] = [await readAuth(old.client), await readAuth(promoted.client)];
  return describeAuthChanges(existing, source, keyFilterOf(config), rules);
}

/** Makes the decisions that seeding will make. Passwords cannot be read, so any may differ. */
export function describeAuthChanges(
  existing: AuthState,
  promoted: AuthState,
  filter: KeyFilter,
  rules: AuthRules,
): readonly string[] {
  const scope = new AuthScope(filter, true);
  const renamed = renamedAuth(promoted, filter);
  const users = [...renamed.users].map(
    ([name, user]) => [name, { ...user, password: OTHER }] as const,
  );
  const source = { ...renamed, users: new Map(users) };
  const deletable = deletedByFailback(source, existing, rules);
  const changes = authDifference(existing, scope.target(existing, source, deletable), deletable);
  const kept = [rules.ownUser ?? [], rules.keptUsers].flat().map(utf8ToByteString);
  const named = (...kinds: AuthMutation['kind'][]): readonly ByteString[] =>
    changes.filter(({ kind }) => kinds.includes(kind)).flatMap(each => namesOf(each).slice(0, 1));
  const usersIn = (names: readonly ByteString[]) => names.filter(name => !kept.includes(name));
  const isOld = (kind: 'users' | 'roles') => (name: ByteString) => existing[kind].has(name);
  const allUsers = [...existing.users.keys(), ...source.users.keys()];
  const lists: readonly (readonly [string, readonly ByteString[]])[] = [
    [
      'these users are created at the old source, even if they were deleted there',
      usersIn(named('user-add')),
    ],
    ['these users are deleted at the old source', usersIn(named('user-delete'))],
    [
      "these users get the promoted cluster's password, even if theirs was changed at the old source",
      usersIn(named('user-change-password')),
    ],
    [
      'these users get other roles at the old source',
      usersIn(named('user-grant-role', 'user-revoke-role')).filter(isOld('users')),
    ],
    ['these roles are created at the old source', named('role-add')],
    ['these roles are deleted at the old source', named('role-delete')],
    [
      'these roles get other permissions at the old source',
      named('role-grant-permission', 'role-revoke-permission')
        .filter(isOld('roles'))
        .filter(name => name !== 'root'),
    ],
    [
      'these users also have access to keys that are not replicated, so any new password or deletion at the promoted cluster must be repeated at the old source',
      usersIn(allUsers.filter(name => scope.isShared(name, existing, source))),
    ],
  ];
  return lists
    .filter(([, names]) => names.length > 0)
    .map(([text, names]) => `${text}: ${[...new Set(names)].map(nameText).join(', ')}`);
}
