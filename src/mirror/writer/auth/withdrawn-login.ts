import bcrypt from 'bcryptjs';
import { isAdmin } from '../../../base/model/auth.ts';
import type { User } from '../../../base/model/changes.ts';

/*
 * Replication never changes the user that etcd-syncer logs in as, because its other instances and the
 * emergency kit would be locked out. That matters if the source has the same user and password.
 */

/** True if the password is this user's, as far as its hash is known. */
export async function hasPassword(user: User | undefined, password: string): Promise<boolean> {
  if (user === undefined || user.password === 'unknown') return false;
  return await bcrypt.compare(password, Buffer.from(user.password).toString('latin1'));
}

/** True if the user's former password, or the root role that it gave, may be gone. */
export function mayBeWithdrawn(before: User | undefined, after: User | undefined): boolean {
  if (before === undefined || before.password === 'unknown') return false;
  if (after === undefined || after.password === 'unknown') return true;
  return losesRoot(before, after) || Buffer.compare(before.password, after.password) !== 0;
}

/** True if the password gave access at the source before a change, and gives less after it. */
export async function isWithdrawn(
  password: string,
  before: User | undefined,
  after: User | undefined,
): Promise<boolean> {
  if (!mayBeWithdrawn(before, after) || !(await hasPassword(before, password))) return false;
  return losesRoot(before, after) || !(await hasPassword(after, password));
}

function losesRoot(before: User | undefined, after: User | undefined): boolean {
  return before !== undefined && isAdmin(before) && !(after !== undefined && isAdmin(after));
}
