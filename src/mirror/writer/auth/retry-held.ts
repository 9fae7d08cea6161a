import { toSyncerError } from '../../../base/errors/errors.ts';
import type { Logger } from '../../../base/logger.ts';
import type { AuthMutation, AuthState } from '../../../base/model/changes.ts';
import { isExposure } from '../../../status/access-status.ts';
import type { EtcdClient } from '../../../etcd/client/etcd-client.ts';
import { readAuth } from '../../../etcd/client/read-auth.ts';
import { authDifference } from '../../../ownership/auth-difference.ts';
import { AUTH_SUBJECT, nameText, roleSubject, subjectOf, userSubject } from './auth-subject.ts';
import type { AuthWriter } from './auth-writer.ts';

/*
 * Retries held auth changes, and resolves each subject whose changes are then applied. This runs at
 * startup and during a promotion.
 */

interface RetryHeldOptions {
  readonly client: EtcdClient;
  readonly auth: AuthWriter;
  /** The source's latest users and roles. */
  readonly wanted: AuthState;
  /** Retries a request while the destination is unavailable. */
  readonly retry: <T>(what: string, attempt: () => Promise<T>) => Promise<T>;
}

/**
 * Retries all held changes against the source's state. Since they were held, the destination may
 * have been upgraded, the login user may have been given the root role, or a missing role may have
 * been created. Changes that are refused again stay held.
 *
 * @param unanswered subjects of requests that may have been applied late, and that AuthRecheck will
 *   no longer check
 */
export async function retryHeld(
  options: RetryHeldOptions,
  unanswered: readonly string[] = [],
): Promise<void> {
  // AccessGuard resolves an exposure, on evidence.
  const held = options.auth.held.filter(item => !isExposure(item)).map(({ subject }) => subject);
  const subjects = new Set([...held, ...unanswered]);
  if (subjects.size > 0) await retrySubjects(subjects, options);
}

/**
 * Retries the changes that earlier runs held, since --dest-user may now be set or have the root
 * role. Failures and changes that stay held are logged, and do not stop replication. Must be called
 * before any change newer than `wanted` is written.
 */
export async function retryHeldAtStart({
  client,
  auth,
  wanted,
  logger,
}: Omit<RetryHeldOptions, 'retry'> & { readonly logger: Logger }): Promise<void> {
  const before = auth.held.length;
  if (before === 0) return;
  try {
    await retryHeld({ client, auth, wanted, retry: (_, attempt) => attempt() });
  } catch (error) {
    const { code, message } = toSyncerError(error);
    logger.warn({ code, reason: message }, 'could not retry the held changes to users and roles');
  }
  const { length: held } = auth.held;
  if (held < before)
    logger.info({ changes: before - held }, 'applied previously held changes to users and roles');
  if (held === 0) return;
  const text =
    'some changes to users and roles are still held: list them with `etcd-syncer auth held`';
  logger.warn({ code: 'AUTH_HELD', changes: held }, text);
}

/**
 * Brings the subjects to their state at the source, as far as the destination permits. Whether auth
 * is enabled at the destination is not read: it is assumed to be wrong, so that AUTH_SUBJECT always
 * gets a request. A review is not applied, and ends only if its subject is kept or no longer exists.
 */
export async function retrySubjects(
  subjects: ReadonlySet<string>,
  { client, auth, wanted: source, retry }: RetryHeldOptions,
): Promise<void> {
  const current = await retry('read users and roles', () => readAuth(client));
  const admins = current.users;
  const wanted = auth.target(current, source, { ...current, admins });
  const shared = [...current.users.keys(), ...source.users.keys()]
    .filter(name => auth.scope?.isShared(name, current, source, admins))
    .map(name => userSubject(nameText(name)));
  const present = new Set(
    [current, source].flatMap(({ users, roles }) => [
      AUTH_SUBJECT,
      ...[...users.keys()].map(name => userSubject(nameText(name))),
      ...[...roles.keys()].map(roleSubject),
    ]),
  );
  const changes = authDifference({ ...current, enabled: !wanted.enabled }, wanted, current);
  // Enable or disable auth last, so that users already match the source when they log in.
  const isAuth = (subject: string): number => Number(subject === AUTH_SUBJECT);
  for (const subject of [...subjects].toSorted((a, b) => isAuth(a) - isAuth(b))) {
    const reviews = auth.reviewsOf(subject);
    if (reviews.length > 0) {
      if (auth.isKept(subject) || !present.has(subject)) auth.resolveReviews(subject, reviews);
      continue;
    }
    if (shared.includes(subject)) continue;
    const subjectChanges = changes.filter(change => isAbout(change, subject));
    await retry('change users and roles', () => auth.reapply(subject, subjectChanges, wanted));
  }
}

/**
 * Granting a role to a user also counts as a change to the role, because deleting a role revokes it
 * from its users.
 */
function isAbout(mutation: AuthMutation, subject: string): boolean {
  const isGranted = mutation.kind === 'user-grant-role' && roleSubject(mutation.role) === subject;
  return isGranted || subjectOf(mutation) === subject;
}
