import type { ByteString } from '../base/model/bytes.ts';
import { utf8ToByteString } from '../base/model/bytes.ts';
import type { Difference } from './types.ts';

/** Credentials to try at both clusters. */
export interface Login {
  readonly user: string;
  readonly password: string;
}

/** The outcome of a login. `off` means that auth is disabled in the cluster. */
type LoginOutcome = 'logs in' | 'refused' | 'off';

/** Tries a login at one cluster. */
export type Authenticate = (login: Login) => Promise<LoginOutcome>;

interface LoginComparison {
  readonly differences: readonly Difference[];
  /** Number of users whose password the source accepted. */
  readonly tried: number;
  /** Says why, for each password that could not be compared. */
  readonly uncompared: readonly string[];
}

/**
 * Logs in as each user at both clusters. That is the only way to tell whether the passwords match.
 */
export async function compareLogins(
  logins: readonly Login[],
  source: Authenticate,
  destination: Authenticate,
): Promise<LoginComparison> {
  const differences: Difference[] = [];
  const uncompared: string[] = [];
  let tried = 0;
  // Log in sequentially, because each login costs a member a bcrypt computation.
  for (const login of logins) {
    const atDestination = await destination(login);
    const atSource = await source(login);
    if (atSource === 'logs in') tried += 1;
    const obstacle = findObstacle(atSource, atDestination);
    if (obstacle !== undefined)
      uncompared.push(
        `the password of ${JSON.stringify(login.user)} was not compared, because ${obstacle}`,
      );
    if (obstacle !== undefined || atSource === atDestination) continue;
    differences.push({
      kind: 'login',
      subject: utf8ToByteString(login.user),
      source: atSource as ByteString,
      destination: atDestination as ByteString,
    });
  }
  return { differences, tried, uncompared };
}

function findObstacle(atSource: LoginOutcome, atDestination: LoginOutcome): string | undefined {
  if (atSource === 'off') return 'auth is disabled at the primary';
  if (atDestination === 'off') return 'auth is disabled at the standby';
  return atSource === 'refused' && atDestination === 'refused' ? 'both sides refuse it' : undefined;
}
