import { isAdmin, NEW_AUTH_STATE } from '../../../base/model/auth.ts';
import type { AuthState } from '../../../base/model/changes.ts';
import { seedingOf } from '../../../checkpoint/stage.ts';
import { readAuth } from '../../../etcd/client/read-auth.ts';
import { deletedByFailback, foreignAuth, removableAuth } from '../../../ownership/ownership.ts';
import { authDifference, withPasswordsOf } from '../../../ownership/auth-difference.ts';
import { nameText, userSubject } from '../auth/auth-subject.ts';
import { type AuthSaveOptions, saveAuth } from '../auth/save-auth.ts';
import type { GuardedCommits } from '../guarded-commits.ts';
import type { DestinationParts } from '../parts.ts';

interface AuthSeeding {
  /** Already renamed. */
  readonly source: AuthState;
  /** The source's users and roles that the destination was given last, if they are known. Renamed. */
  readonly before: AuthState | undefined;
  /** Users and roles that this pair has written at some time, and may therefore delete. */
  readonly replicated: AuthState | undefined;
  /** True if this pair has written to the destination before. */
  readonly hasWritten: boolean;
  /** undefined after a failback, whose snapshot has the users and roles. */
  readonly saving?: AuthSaveOptions | undefined;
}

/** Brings the destination's users and roles to a snapshot's, and holds what an operator must decide. */
export async function seedAuth(
  { auth, client, logger }: Pick<DestinationParts, 'auth' | 'client' | 'logger'>,
  commits: Pick<GuardedCommits, 'retry' | 'checkpoint' | 'doubt'>,
  { source, before, replicated, hasWritten, saving }: AuthSeeding,
): Promise<void> {
  if (auth === undefined) return;
  const owned = before ?? replicated ?? NEW_AUTH_STATE;
  const read = async (): Promise<AuthState> => ({
    ...(await commits.retry('read users and roles', () => readAuth(client))),
    // The destination's `enabled` is not read. Auth is disabled only if an earlier source state
    // had it enabled; otherwise etcd-syncer did not enable it, and leaves it alone.
    enabled: owned.enabled && (before !== undefined || !source.enabled),
  });
  // No earlier state of the source tells what the destination has outside the pair's scope, or in a doubt.
  const known = auth.scope?.isLimited || commits.doubt !== undefined ? undefined : before;
  const existing = known ?? withPasswordsOf(await read(), before?.users ?? new Map());
  // A failback has saved the destination's users and roles, and its plan has named those to go.
  const { savedRevision } = seedingOf(commits.checkpoint) ?? {};
  const admins = new Set([...owned.users.values()].filter(isAdmin).map(({ name }) => name));
  const deletable =
    savedRevision === undefined
      ? { ...owned, admins, earlier: before }
      : deletedByFailback(source, existing, auth.rules);
  const wanted = auth.target(existing, source, deletable);
  const hasSaved = savedRevision !== undefined && auth.scope?.sharesUsers;
  const saved = hasSaved ? await auth.savedUsers?.(savedRevision) : undefined;
  const unchanged = [...(saved ?? [])].filter(
    ([name]) => wanted.users.get(name)?.password === 'unknown',
  );
  const comparison = {
    existing,
    source,
    wanted: withPasswordsOf(wanted, new Map(unchanged)),
    deletable,
    possiblyExtra: hasWritten ? removableAuth(source, existing, auth.rules).users : undefined,
  };
  // First, because the changes below may revoke the roles that show a user's access.
  await commits.retry('compare users and roles', () => auth.holdReviews(comparison, before));
  const changes = authDifference(existing, wanted, deletable);
  if (saving) await saveAuth(existing, changes, subject => auth.isKept(subject), saving);
  for (const change of changes) {
    // A user of that name may already exist at the destination. Passing the wanted state makes
    // AuthWriter revoke any extra roles that it has.
    const after = change.kind === 'user-add' ? wanted : undefined;
    await commits.retry('change users and roles', () => auth.apply(change, after));
  }
  await commits.retry('compare users and roles', () => auth.check(wanted));
  const users = foreignAuth(existing, source, deletable).users.filter(
    name => !auth.isKept(userSubject(nameText(name))),
  );
  if (users.length > 0 && !auth.scope?.sharesUsers) {
    const text = 'the standby has users that the primary does not have: keeping them';
    logger.warn({ users: users.map(nameText) }, text);
  }
}
