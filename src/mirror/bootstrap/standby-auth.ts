import { SyncerError } from '../../base/errors/errors.ts';
import { isAdmin, NEW_AUTH_STATE, ROOT } from '../../base/model/auth.ts';
import { type ByteString, utf8ToByteString } from '../../base/model/bytes.ts';
import type { AuthState, Role, User } from '../../base/model/changes.ts';
import { isUtf8Name, nameText, roleSubject, userSubject } from '../writer/auth/auth-subject.ts';
import type { HeldAuth } from '../writer/auth/held-auth.ts';

/** The user that `run` logs in as at the standby, and the bcrypt hash of its password. */
interface SyncerLogin {
  readonly user: string;
  readonly hash: string;
}

export interface StandbyAuth {
  readonly auth: AuthState;
  /** The source's users and roles that are not copied to the standby. They are held. */
  readonly held: readonly HeldAuth[];
}

/**
 * Computes the initial users and roles of a new standby: the source's, as AuthWriter would have
 * replicated them, plus etcd-syncer's own user with the root role. Throws CONFIG_INVALID if the
 * standby would be more open than the source.
 *
 * @param source the source's auth state, with permissions already mapped to destination keys
 * @param keepUsers users that are managed at the standby, and never replicated
 */
export function standbyAuth(
  source: AuthState,
  syncerLogin: SyncerLogin | undefined,
  keepUsers: readonly string[],
): StandbyAuth {
  const held: HeldAuth[] = [];
  const hold = (what: string, subject: string): void => {
    held.push({ code: 'AUTH_HELD', what, subject });
  };
  const kept = new Set([...keepUsers, ...(syncerLogin === undefined ? [] : [syncerLogin.user])]);
  const roles = new Map<ByteString, Role>();
  for (const [name, role] of source.roles) {
    if (isUtf8Name(name)) roles.set(name, role);
    else hold('role-add: the name is not valid UTF-8', roleSubject(name));
  }
  const users = new Map<ByteString, User>();
  for (const [name, user] of source.users) {
    const text = nameText(name);
    if (!isUtf8Name(name)) hold('user-add: the name is not valid UTF-8', userSubject(text));
    else if (!kept.has(text)) users.set(name, { ...user, roles: user.roles.filter(isUtf8Name) });
  }
  if (syncerLogin !== undefined) {
    const name = utf8ToByteString(syncerLogin.user);
    users.set(name, {
      name,
      password: Buffer.from(syncerLogin.hash),
      roles: [ROOT],
      noPassword: undefined,
    });
  }
  const blocker = source.enabled ? authEnableBlocker(syncerLogin, users) : undefined;
  if (blocker !== undefined) {
    const text = `the primary requires a login, and the standby would not: ${blocker}, or add --auth=skip to let anybody read the keys there`;
    throw new SyncerError('CONFIG_INVALID', text);
  }
  const { enabled } = source;
  return { auth: { enabled, revision: NEW_AUTH_STATE.revision, users, roles }, held };
}

/** Returns the reason why the standby cannot start with auth enabled, if there is one. */
function authEnableBlocker(
  syncerLogin: SyncerLogin | undefined,
  users: ReadonlyMap<ByteString, User>,
): string | undefined {
  if (syncerLogin === undefined)
    return 'set --dest-user and --dest-password-file, for a user that the standby will get';
  const root = users.get(ROOT);
  return root !== undefined && isAdmin(root)
    ? undefined
    : 'remove root from --dest-keep-users, because etcd needs that user';
}
