import { type ByteString, prefixEnd } from '../../../src/base/model/bytes.ts';
import type { AuthState, Role, User } from '../../../src/base/model/changes.ts';

type Lists = Readonly<Record<string, readonly string[]>>;

/**
 * @param roles the prefixes that each role may read and write, in order
 * @param users the roles of each user, in order
 * @param password of every user
 */
export function authOf(roles: Lists, users: Lists = {}, password = 'old'): AuthState {
  const entries = (lists: Lists) => Object.entries(lists) as [ByteString, ByteString[]][];
  const roleOf = (name: ByteString, prefixes: ByteString[]): Role => ({
    name,
    permissions: prefixes.map(key => ({
      permType: 2,
      key,
      rangeEnd: prefixEnd(key) as ByteString,
    })),
  });
  const userOf = (name: ByteString, roles: ByteString[]): User => ({
    name,
    roles,
    password: Buffer.from(password),
    noPassword: false,
  });
  return {
    enabled: true,
    revision: 1,
    roles: new Map(entries(roles).map(([name, list]) => [name, roleOf(name, list)])),
    users: new Map(entries(users).map(([name, list]) => [name, userOf(name, list)])),
  };
}
