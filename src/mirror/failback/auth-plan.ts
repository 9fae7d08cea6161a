import { type ByteString, utf8ToByteString } from '../../base/model/bytes.ts';
import type { AuthMutation, AuthState } from '../../base/model/changes.ts';
import type { KeyFilter } from '../../base/model/key-filter.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import { readAuth } from '../../etcd/client/read-auth.ts';
import { AuthScope } from '../../ownership/auth-scope.ts';
import { type AuthRules, deletedByFailback } from '../../ownership/ownership.ts';
import { renamedAuth } from '../../ownership/renamed-auth.ts';
import { authDifference } from '../../ownership/auth-difference.ts';
import { namesOf, nameText, userSubject } from '../writer/auth/auth-subject.ts';
import { findPairs } from '../writer/auth/other-pairs.ts';
import { findReviews, type Reason } from '../writer/auth/reviews.ts';
import { reviewedSubjects } from './carried-auth.ts';
import type { Pair } from './pair.ts';

/** Stands for a password that may differ from the old source's. */
const OTHER = Uint8Array.of(0);

/** Names every user and role of the old source that the reverse direction will change. */
export async function authWarnings(pair: Pair): Promise<readonly string[]> {
  const { old, promoted, reverse } = pair;
  const { config } = reverse;
  if (config.auth === 'skip') return [];
  const rules = { ownUser: old.client.user, keptUsers: config.destKeepUsers };
  const [existing, source] = [await readAuth(old.client), await readAuth(promoted.client)];
  return describeAuthChanges(existing, source, keyFilterOf(config), rules, {
    servesOtherPairs: await hasServedOtherPairs(pair),
    carried: reviewedSubjects(config.dataDir),
    acceptsHashes: await old.client.supports('password-hash'),
  });
}

/** True if this pair has replicated the users of another, which has --auth=skip. */
export async function hasServedOtherPairs({ old, promoted, reverse }: Pair): Promise<boolean> {
  const { config } = reverse;
  if (config.auth === 'skip' || !new AuthScope(keyFilterOf(config), true).sharesUsers) return false;
  const pairs = await findPairs(promoted.client, old.clusterId);
  return [...pairs.values()].some(({ policy }) => policy.skipsAuth);
}

interface Circumstances {
  readonly servesOtherPairs?: boolean;
  readonly carried?: readonly string[];
  readonly acceptsHashes?: boolean;
}

/** Makes the decisions that seeding will make. Passwords cannot be read, so any may differ. */
export function describeAuthChanges(
  existing: AuthState,
  promoted: AuthState,
  filter: KeyFilter,
  rules: AuthRules,
  { servesOtherPairs = false, carried = [], acceptsHashes = true }: Circumstances = {},
): readonly string[] {
  const scope = new AuthScope(filter, true);
  const renamed = renamedAuth(promoted, filter);
  const users = [...renamed.users].map(
    ([name, user]) => [name, { ...user, password: OTHER }] as const,
  );
  const source = { ...renamed, users: new Map(users) };
  const deletable = deletedByFailback(source, existing, rules);
  const wanted = scope.target(existing, source, deletable);
  const isCarried = (name: ByteString): boolean =>
    source.users.has(name) && carried.includes(userSubject(nameText(name)));
  const changes = authDifference(existing, wanted, deletable);
  const reviews = findReviews(scope, { existing, source, wanted, deletable, servesOtherPairs });
  const kept = [rules.ownUser ?? [], rules.keptUsers].flat().map(utf8ToByteString);
  const named = (...kinds: AuthMutation['kind'][]): readonly ByteString[] =>
    changes.filter(({ kind }) => kinds.includes(kind)).flatMap(each => namesOf(each).slice(0, 1));
  const usersIn = (names: readonly ByteString[]) =>
    names.filter(name => !kept.includes(name) && !isCarried(name));
  const isOld = (kind: 'users' | 'roles') => (name: ByteString) => existing[kind].has(name);
  const allUsers = [...existing.users.keys(), ...source.users.keys()];
  const reviewed = (reason: Reason): readonly ByteString[] =>
    usersIn(allUsers.filter(name => reviews.get(userSubject(nameText(name))) === reason));
  const unrelated = scope.unrelated(existing, source);
  const isShared = (name: ByteString): boolean =>
    !unrelated.users.has(name) && scope.isShared(name, existing, source);
  const lists: readonly (readonly [string, readonly ByteString[]])[] = [
    [
      'these users are created at the old primary, even if they were deleted there',
      usersIn(named('user-add')),
    ],
    ['these users are deleted at the old primary', usersIn(named('user-delete'))],
    [
      acceptsHashes
        ? "these users get the promoted cluster's password, even if theirs was changed at the old primary"
        : 'passwords cannot be copied to etcd 3.4, so these users cannot log in at the old primary until you set their passwords there again. To leave a user unchanged, list it in --dest-keep-users',
      usersIn(named('user-change-password')),
    ],
    [
      'these users get other roles at the old primary',
      usersIn(named('user-grant-role', 'user-revoke-role')).filter(isOld('users')),
    ],
    ['these roles are created at the old primary', named('role-add')],
    ['these roles are deleted at the old primary', named('role-delete')],
    [
      'these roles get other permissions at the old primary',
      named('role-grant-permission', 'role-revoke-permission')
        .filter(isOld('roles'))
        .filter(name => name !== 'root'),
    ],
    [
      'these users also have access to keys that are not replicated, so any new password or deletion at the promoted cluster is held, and must be repeated at the old primary',
      usersIn(allUsers.filter(isShared)),
    ],
    [
      "these roles have the same name as another tenant's, so they are unchanged at the old primary, and held",
      [...unrelated.roles],
    ],
    [
      "these users or their roles have the same name as another tenant's, so they are unchanged at the old primary, and held",
      usersIn([...unrelated.users]),
    ],
    [
      'these users have no roles and exist only at the old primary, so they are kept and held',
      reviewed('extra'),
    ],
    [
      "these users are outside this pair's keys, and another pair has --auth=skip, so no pair replicates them and their changes are held. Remove that option after the other pair's failback",
      reviewed('skipped'),
    ],
    [
      'these users still have held changes, and are not replicated until they get a new password or are deleted: see `etcd-syncer auth held`',
      allUsers.filter(isCarried),
    ],
  ];
  return lists
    .filter(([, names]) => names.length > 0)
    .map(([text, names]) => `${text}: ${[...new Set(names)].map(nameText).join(', ')}`);
}
