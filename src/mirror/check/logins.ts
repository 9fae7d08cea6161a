import type { ByteString } from '../../base/model/bytes.ts';
import { utf8ToByteString } from '../../base/model/bytes.ts';
import type { Difference } from './types.ts';

/** A user whose password is known, to be tried at both sides. */
export interface Login {
  readonly user: string;
  readonly password: string;
}

/** The outcome of a login; `off` = the cluster checks no credentials. */
type LoginAnswer = 'logs in' | 'refused' | 'off';

/** Logs in at a side. Errors: those of the client. */
export type Authenticate = (login: Login) => Promise<LoginAnswer>;

interface LoginLook {
  readonly differences: readonly Difference[];
  /** Users whose password the source took. */
  readonly tried: number;
}

/** Logs in as each user at both sides, since no list of users shows whether the passwords are equal. */
export async function lookAtLogins(
  logins: readonly Login[],
  source: Authenticate,
  destination: Authenticate,
): Promise<LoginLook> {
  const differences: Difference[] = [];
  let tried = 0;
  // One after the other: each costs a member a bcrypt.
  for (const login of logins) {
    const there = await destination(login);
    const wanted = await source(login);
    if (wanted === 'logs in') tried += 1;
    // Where auth is off no password counts, so nothing can be said.
    if (wanted === 'off' || there === 'off' || wanted === there) continue;
    differences.push({
      kind: 'login',
      subject: utf8ToByteString(login.user),
      source: wanted as ByteString,
      destination: there as ByteString,
    });
  }
  return { differences, tried };
}
