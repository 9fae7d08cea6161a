import { isUtf8 } from 'node:buffer';
import type { ByteString } from '../../../base/model/bytes.ts';
import type { AuthMutation } from '../../../base/model/changes.ts';

/** The subject of switching auth on or off, which concerns no user and no role. */
export const AUTH_SUBJECT = 'auth';

/** Returns the subject of a change: its user, its role or the auth switch, in the form that `auth settle` takes. */
export function subjectOf(mutation: AuthMutation): string {
  switch (mutation.kind) {
    case 'enable':
    case 'disable':
      return AUTH_SUBJECT;
    case 'user-add':
    case 'user-change-password':
      return userSubject(nameText(mutation.user.name));
    case 'user-delete':
      return userSubject(nameText(mutation.name));
    case 'user-grant-role':
    case 'user-revoke-role':
      return userSubject(nameText(mutation.user));
    default:
      return roleSubject(mutation.name);
  }
}

/** A user's subject: the name, with `user:` before it where it could be mistaken for another kind of subject. */
export function userSubject(name: string): string {
  return name === AUTH_SUBJECT || /^(role|user):/.test(name) ? `user:${name}` : name;
}

export function roleSubject(name: ByteString): string {
  return `role:${nameText(name)}`;
}

/** A user's or role's name as text. */
export function nameText(name: ByteString): string {
  return Buffer.from(name, 'latin1').toString('utf8');
}

/** Returns true when the name is valid UTF-8: members up to 3.6 accept other names, too. */
export function isText(name: ByteString): boolean {
  return isUtf8(Buffer.from(name, 'latin1'));
}
