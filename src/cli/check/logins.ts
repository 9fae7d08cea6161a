import type { ErrorCode } from '../../base/errors/error-codes.ts';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { readSmallFile } from '../../base/util/read-at-most.ts';
import type { Authenticate, Login } from '../../check/logins.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';

/*
 * Support for `check --logins`, which tries known credentials at both clusters. etcd's API does not
 * reveal password hashes, so logging in is the only way to verify that a password was replicated.
 */

const LOGIN_REJECTED: ReadonlySet<ErrorCode> = new Set([
  'SOURCE_UNAUTHORISED',
  'DEST_UNAUTHORISED',
]);

/**
 * Reads one `user:password` per line, skipping empty lines and lines that start with #. Throws
 * CONFIG_FILE, and never quotes the file's contents.
 */
export async function readLogins(path: string): Promise<readonly Login[]> {
  let text: string;
  try {
    text = (await readSmallFile(path)).toString();
  } catch (error) {
    throw new SyncerError('CONFIG_FILE', `${path}: ${errorText(error)}`, {}, { cause: error });
  }
  const logins: Login[] = [];
  for (const [i, line] of text.split(/\r?\n/).entries()) {
    if (line === '' || line.startsWith('#')) continue;
    const colon = line.indexOf(':');
    if (colon < 1)
      throw new SyncerError(
        'CONFIG_FILE',
        `${path}: line ${i + 1} is not in the form user:password`,
      );
    logins.push({ user: line.slice(0, colon), password: line.slice(colon + 1) });
  }
  return logins;
}

/**
 * Returns a function that tests a login. It uses a separate client each time, so that `client`
 * stays logged in as its own user.
 */
export function authenticateAt(client: EtcdClient): Authenticate {
  return async ({ user, password }) => {
    using userClient = client.as(user, password);
    try {
      return (await userClient.isAuthEnabled()) ? 'logs in' : 'off';
    } catch (error) {
      if (error instanceof SyncerError && LOGIN_REJECTED.has(error.code)) return 'refused';
      throw error;
    }
  };
}
