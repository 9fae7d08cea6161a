import { toSyncerError } from '../../../base/errors/errors.ts';
import type { Logger } from '../../../base/logger.ts';
import type { AuthMutation, AuthState } from '../../../base/model/changes.ts';
import type { EtcdClient } from '../../../etcd/client/etcd-client.ts';
import { readAuth } from '../../../etcd/client/read-auth.ts';
import { authDifference } from './auth-difference.ts';
import { AUTH_SUBJECT, roleSubject, subjectOf } from './auth-subject.ts';
import type { AuthWriter } from './auth-writer.ts';

interface SettleHeldOptions {
  readonly client: EtcdClient;
  readonly auth: AuthWriter;
  /** The source's users and roles at its end. */
  readonly wanted: AuthState;
  /** Repeats a request while the destination is away. */
  readonly retry: <T>(what: string, attempt: () => Promise<T>) => Promise<T>;
}

/**
 * Retries all held changes against the source's state: since then the destination may have been upgraded, our user may
 * have got the role root, or a missing role may exist. Changes that are refused again stay held.
 *
 * @param unanswered subjects of requests that may have been done late: LateAuth looks at them no more
 *
 * Errors: those of the client, DATA_DIR.
 */
export async function settleHeld(
  options: SettleHeldOptions,
  unanswered: readonly string[] = [],
): Promise<void> {
  const held = options.auth.held.map(({ subject }) => subject);
  const subjects = new Set([...held, ...unanswered]);
  if (subjects.size > 0) await settleSubjects(subjects, options);
}

/**
 * Retries at a start the changes that earlier runs had to hold: --dest-user may be given now, or its user have the role
 * root. Logs how many stay held, and why a retry failed; neither stops replication. To be called before any change
 * later than `wanted` is written.
 */
export async function settleAtStart({
  client,
  auth,
  wanted,
  logger,
}: Omit<SettleHeldOptions, 'retry'> & { readonly logger: Logger }): Promise<void> {
  const before = auth.held.length;
  if (before === 0) return;
  try {
    await settleHeld({ client, auth, wanted, retry: (_, attempt) => attempt() });
  } catch (error) {
    const { code, message } = toSyncerError(error);
    logger.warn({ code, reason: message }, 'held changes of users and roles were not tried again');
  }
  const { length: held } = auth.held;
  if (held < before) logger.info({ changes: before - held }, 'made changes that had been held');
  if (held === 0) return;
  const text = 'changes of users and roles are still held: `etcd-syncer auth held` lists them';
  logger.warn({ code: 'AUTH_HELD', changes: held }, text);
}

/** Sets the subjects to their state at the source, as far as the destination lets us. Errors: those of settleHeld. */
export async function settleSubjects(
  subjects: ReadonlySet<string>,
  { client, auth, wanted, retry }: SettleHeldOptions,
): Promise<void> {
  const there = await retry('read users and roles', () => readAuth(client));
  const changes = authDifference({ ...there, enabled: !wanted.enabled }, wanted, there);
  // Auth last: a user that logs in must be there as the source has it.
  const isAuth = (subject: string): number => Number(subject === AUTH_SUBJECT);
  for (const subject of [...subjects].toSorted((a, b) => isAuth(a) - isAuth(b))) {
    const ofSubject = changes.filter(change => isAbout(change, subject));
    await retry('change users and roles', () => auth.tryAgain(subject, ofSubject, wanted));
  }
}

/** Grants of a role to users count as the role's, too: deleting a role takes it from its users. */
function isAbout(mutation: AuthMutation, subject: string): boolean {
  const isGranted = mutation.kind === 'user-grant-role' && roleSubject(mutation.role) === subject;
  return isGranted || subjectOf(mutation) === subject;
}
