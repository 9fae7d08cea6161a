import { isUtf8 } from 'node:buffer';
import type { ByteString } from '../../../base/model/bytes.ts';
import type { AuthMutation } from '../../../base/model/changes.ts';

/*
 * A subject is a string that names what an auth change concerns: `alice`, `role:reader`, or `auth`
 * for enabling and disabling. Changes that could not be replicated are recorded by subject, and the
 * operator passes one to `etcd-syncer auth settle` to mark them as resolved.
 */

/** The subject for enabling or disabling auth, which concerns no user or role. */
export const AUTH_SUBJECT = 'auth';

/** Returns what a mutation is about: a user, a role or AUTH_SUBJECT. */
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

/**
 * A user's subject is its name, prefixed with `user:` if it could be mistaken for another kind of
 * subject.
 */
export function userSubject(name: string): string {
  return name === AUTH_SUBJECT || /^(role|user):/.test(name) ? `user:${name}` : name;
}

export function roleSubject(name: ByteString): string {
  return `role:${nameText(name)}`;
}

/** Decodes a user or role name as UTF-8. */
export function nameText(name: ByteString): string {
  return Buffer.from(name, 'latin1').toString('utf8');
}

/** Members up to 3.6 also accept names that are not valid UTF-8. */
export function isUtf8Name(name: ByteString): boolean {
  return isUtf8(Buffer.from(name, 'latin1'));
}

/** The names of the users and roles in a mutation, users first. */
export function namesOf(mutation: AuthMutation): ByteString[] {
  switch (mutation.kind) {
    case 'enable':
    case 'disable':
      return [];
    case 'user-add':
    case 'user-change-password':
      return [mutation.user.name];
    case 'user-grant-role':
    case 'user-revoke-role':
      return [mutation.user, mutation.role];
    case 'user-delete':
    case 'role-add':
    case 'role-delete':
    case 'role-grant-permission':
    case 'role-revoke-permission':
      return [mutation.name];
  }
}
