import { isAdmin, NEW_AUTH_STATE, ROOT } from '../../base/model/auth.ts';
import { type ByteString, utf8ToByteString } from '../../base/model/bytes.ts';
import type { AuthState, Role, User } from '../../base/model/changes.ts';
import {
  AUTH_SUBJECT,
  isText,
  nameText,
  roleSubject,
  userSubject,
} from '../writer/auth/auth-subject.ts';
import type { HeldAuth } from '../writer/auth/held-auth.ts';

/** The user that `run` logs in as at the standby, with the bcrypt hash of the password. */
interface OwnLogin {
  readonly user: string;
  readonly hash: string;
}

export interface StandbyAuth {
  readonly auth: AuthState;
  /** The source's users, roles and auth settings that the standby does not get. */
  readonly held: readonly HeldAuth[];
}

/**
 * The users and roles that a standby is born with: those of the source, as AuthWriter would have made them, and our own
 * user as root. Pure.
 *
 * @param source with the destination's names in its permissions
 * @param keepUsers users that are the standby's own affair
 */
export function standbyAuth(
  source: AuthState,
  own: OwnLogin | undefined,
  keepUsers: readonly string[],
): StandbyAuth {
  const held: HeldAuth[] = [];
  const hold = (what: string, subject: string): void => {
    held.push({ code: 'AUTH_HELD', what, subject });
  };
  const kept = new Set([...keepUsers, ...(own === undefined ? [] : [own.user])]);
  const roles = new Map<ByteString, Role>();
  for (const [name, role] of source.roles) {
    if (isText(name)) roles.set(name, role);
    else hold('role-add: the name is not valid UTF-8', roleSubject(name));
  }
  const users = new Map<ByteString, User>();
  for (const [name, user] of source.users) {
    const text = nameText(name);
    if (!isText(name)) hold('user-add: the name is not valid UTF-8', userSubject(text));
    else if (kept.has(text)) {
      hold(`user ${text} is kept: the source's is not replicated`, userSubject(text));
    } else users.set(name, { ...user, roles: user.roles.filter(isText) });
  }
  if (own !== undefined) {
    const name = utf8ToByteString(own.user);
    users.set(name, {
      name,
      password: Buffer.from(own.hash),
      roles: [ROOT],
      noPassword: undefined,
    });
  }
  const hindrance = source.enabled ? hindranceOf(own, users) : undefined;
  if (hindrance !== undefined) hold(`auth enable: ${hindrance}`, AUTH_SUBJECT);
  const enabled = source.enabled && hindrance === undefined;
  return { auth: { enabled, revision: NEW_AUTH_STATE.revision, users, roles }, held };
}

/** Why auth can't be on from the first moment. */
function hindranceOf(
  own: OwnLogin | undefined,
  users: ReadonlyMap<ByteString, User>,
): string | undefined {
  if (own === undefined) return '--dest-user and its password are needed to stay root';
  const root = users.get(ROOT);
  return root !== undefined && isAdmin(root)
    ? undefined
    : 'the standby has no user root of its own';
}
