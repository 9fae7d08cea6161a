import { join } from 'node:path';
import { errorText } from '../../base/errors/errors.ts';
import { readIfExists, replaceFile } from '../../base/util/files.ts';
import { AUTH_FILE } from '../../storage/saves/summary.ts';
import type { AuthItem } from '../audit/auth-items.ts';
import { authLinesOf } from '../writer/auth/replaced-auth.ts';
import { readNamedAuth } from '../writer/auth/scoped-changes.ts';
import type { PromotedStandby } from './evidence.ts';

/**
 * Adds the users and roles from which the cleanup removes something to the save of a rehearsal. As
 * with the test's keys, a failure to write them does not stop the undo, which may be for a failover.
 */
export async function saveTestAuth(
  { client, context: { logger } }: PromotedStandby,
  removed: readonly AuthItem[],
  folder: string,
): Promise<void> {
  const userNames = new Set(removed.flatMap(item => ('user' in item ? [item.user] : [])));
  const roleNames = new Set(removed.flatMap(item => ('role' in item ? [item.role] : [])));
  if (userNames.size + roleNames.size === 0) return;
  const { users, roles } = await readNamedAuth(client, [...userNames], [...roleNames]);
  const lines = authLinesOf({ users: [...users.values()], roles: [...roles.values()] });
  const file = join(folder, AUTH_FILE);
  try {
    // An interrupted attempt may have removed some already.
    await replaceFile(file, ((await readIfExists(file)) ?? '') + lines.join(''));
    logger.warn({ file }, "saved the test's users and roles");
  } catch (error) {
    logger.warn({ reason: errorText(error) }, "could not save the test's users and roles");
  }
}
