import type { ByteString } from '../../../base/model/bytes.ts';
import type { AuthMutation, AuthState } from '../../../base/model/changes.ts';
import type { AuthScope, Deletable } from '../../../ownership/auth-scope.ts';
import { authDifference } from '../../../ownership/auth-difference.ts';
import { namesOf, subjectOf } from './auth-subject.ts';
import type { HeldAuth } from './held-auth.ts';

/*
 * A "review" is a held change that only an operator can decide: applying it could harm another
 * tenant, and skipping it could leave a withdrawn credential in effect. It is never retried. Pure.
 */

/** These texts are stored, and identify a held change as a review. */
const REASONS = {
  shared:
    'differs from the source, but also concerns keys that are not replicated: make the change at the destination, if it should apply there',
  extra:
    'exists only at the destination, and may have been deleted at the source: delete it there, or add it to --dest-keep-users',
  skipped:
    "differs from the source outside this pair's keys, and another pair has --auth=skip: make the change at the destination, and remove that option",
  copied:
    "was copied from the source, and has access to other tenants' keys at the destination: revoke that access there, or change the password",
  carried:
    'was still held at the failback, and is not replicated: if its password was withdrawn, change it or delete the user at the source',
} as const;

export type Reason = keyof typeof REASONS;

export function review(subject: string, reason: Reason): HeldAuth {
  return { code: 'AUTH_HELD', what: `${subject} ${REASONS[reason]}`, subject };
}

/** Returns undefined if the held change is not a review. */
export function reasonOf({ subject, what }: HeldAuth): Reason | undefined {
  return (Object.keys(REASONS) as Reason[]).find(each => review(subject, each).what === what);
}

/** What the destination has, and what it is about to be given. */
export interface AuthComparison {
  readonly existing: AuthState;
  /** Already renamed. */
  readonly source: AuthState;
  /** As returned by `AuthScope.target`. A password that is 'unknown' may differ from the source's. */
  readonly wanted: AuthState;
  readonly deletable: Deletable;
  /** The users that may have been replicated and then deleted, although no state lists them. */
  readonly possiblyExtra?: readonly ByteString[] | undefined;
  /** True if another pair between these clusters has left its users to this one. */
  readonly servesOtherPairs: boolean;
}

/** Returns the subjects that stay different from the source in a way that an operator must know. */
export function findReviews(
  scope: AuthScope,
  comparison: AuthComparison,
): ReadonlyMap<string, Reason> {
  const { existing, source, wanted, deletable } = comparison;
  const foreign = [...existing.users].filter(
    ([name]) => !source.users.has(name) && !deletable.users.has(name),
  );
  const result = {
    ...wanted,
    enabled: source.enabled,
    users: new Map([...foreign, ...wanted.users]),
  };
  const reviews = new Map<string, Reason>();
  const unrelated = scope.unrelated(existing, source, deletable.earlier);
  for (const change of authDifference(result, source, result)) {
    const [name] = namesOf(change);
    const names = change.kind.startsWith('user-') ? unrelated.users : unrelated.roles;
    const isUnrelated = name !== undefined && names.has(name);
    const reason = isUnrelated ? 'shared' : reasonFor(change, scope, comparison);
    if (reason !== undefined && !reviews.has(subjectOf(change)))
      reviews.set(subjectOf(change), reason);
  }
  return reviews;
}

/** @param change one that the scope leaves out */
function reasonFor(
  change: AuthMutation,
  scope: AuthScope,
  { existing, source, deletable, possiblyExtra, servesOtherPairs }: AuthComparison,
): Reason | undefined {
  const [name, role] = namesOf(change);
  if (name === undefined) return undefined;
  const givesAccess = (each: ByteString): boolean => scope.givesAccess(each, existing, source);
  const outside = servesOtherPairs && scope.sharesUsers ? 'skipped' : undefined;
  if (!change.kind.startsWith('user-')) {
    if (scope.isTakenRole(name, existing, source)) return 'shared';
    return scope.seesOtherPermissions && name !== 'root' ? outside : undefined;
  }
  const isShared = scope.isShared(name, existing, source, deletable.admins);
  if (!source.users.has(name)) {
    const roles = existing.users.get(name)?.roles ?? [];
    if (!deletable.users.has(name))
      return possiblyExtra?.includes(name) && roles.some(givesAccess) ? 'extra' : undefined;
    if (isShared) return 'shared';
    // Nothing shows which tenant a user without roles belongs to.
    return roles.length === 0 ? 'extra' : outside;
  }
  if (!scope.sharesUsers) return 'shared';
  return isShared && (role === undefined || givesAccess(role)) ? 'shared' : outside;
}
