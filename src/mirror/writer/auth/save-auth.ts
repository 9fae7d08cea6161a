import { errorText } from '../../../base/errors/errors.ts';
import type { AuthMutation, AuthState } from '../../../base/model/changes.ts';
import { withPasswordsOf } from '../../../ownership/auth-difference.ts';
import type { DestinationParts } from '../parts.ts';
import type { KeySave } from '../seeding/key-save.ts';
import { FOREIGN_AUTH } from '../seeding/save-reason.ts';
import { subjectOf } from './auth-subject.ts';
import { findLostPasswords, findReplacedAuth } from './replaced-auth.ts';

type Users = AuthState['users'];

export interface AuthSaveOptions {
  readonly save: Pick<KeySave, 'addAuth' | 'keep' | 'flush'>;
  /** What this pair has written to the destination, if that is known. */
  readonly replicated: AuthState | undefined;
  /** True if a client may have changed a password there, so that `replicated` does not have its hash. */
  readonly distrustsHashes?: boolean;
  /** Reads the destination's users with their hashes. It is only called for a hash that is unknown. */
  readonly readUsers: () => Promise<Users | undefined>;
}

/**
 * Makes the users and roles that the changes replace durable (invariant 34). Call it before the first
 * change. Throws like `KeySave.flush`.
 *
 * @param existing the destination's users and roles
 */
export async function saveAuth(
  existing: AuthState,
  changes: readonly AuthMutation[],
  isKept: (subject: string) => boolean,
  { save, replicated, distrustsHashes, readUsers }: AuthSaveOptions,
): Promise<void> {
  const applied = changes.filter(change => !isKept(subjectOf(change)));
  const presumed =
    replicated && !distrustsHashes ? withPasswordsOf(existing, replicated.users) : existing;
  const lacksHash = findLostPasswords(presumed, applied).some(
    name => presumed.users.get(name)?.password === 'unknown',
  );
  const read = lacksHash ? await readUsers() : undefined;
  const replaced = findReplacedAuth(read ? withPasswordsOf(presumed, read) : presumed, applied);
  const { users, roles } = replaced;
  if (users.length + roles.length === 0) return;
  const isForeign =
    users.some(({ name }) => !replicated?.users.has(name)) ||
    roles.some(({ name }) => !replicated?.roles.has(name));
  if (isForeign) save.keep(FOREIGN_AUTH);
  save.addAuth(replaced);
  await save.flush();
}

/**
 * Returns undefined if the hashes cannot be read. The users are then saved without them: waiting would
 * leave a password valid that the source has withdrawn, and a lost one can be set again.
 */
export async function tryReadUsers(
  { readUsers, logger }: Pick<DestinationParts, 'readUsers' | 'logger'>,
  signal: AbortSignal,
): Promise<Users | undefined> {
  try {
    return await readUsers?.(signal);
  } catch (error) {
    const text = "could not read the standby's password hashes: saving its users without them";
    logger.warn({ reason: errorText(error) }, text);
    return undefined;
  }
}
