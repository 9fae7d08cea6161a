import { join } from 'node:path';
import { errorText } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { AuthState } from '../../base/model/changes.ts';
import type { DataDir } from '../../storage/data-dir/data-dir.ts';
import { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';
import { AUTH_SUBJECT } from '../writer/auth/auth-subject.ts';
import { HeldAuthFiles } from '../writer/auth/held-auth.ts';
import { reasonOf, review } from '../writer/auth/reviews.ts';

/* What the reverse direction must know about users from before the failback. */

/** Returns the users whose withdrawn credentials may still be in effect at the destination. */
export function reviewedSubjects({ heldAuth }: Pick<DataDir, 'heldAuth'>): readonly string[] {
  const reviews = new HeldAuthFiles(heldAuth).items.filter(item => reasonOf(item) !== undefined);
  const subjects = new Set(reviews.map(({ subject }) => subject));
  return [...subjects].filter(each => each !== AUTH_SUBJECT && !each.startsWith('role:'));
}

/**
 * Replaces the held changes of the direction that has ended. Those users stay held, or the reverse
 * direction would copy their credentials back. Safe to repeat after a crash.
 */
export function carryReviews(dataDir: Pick<DataDir, 'heldAuth'>): void {
  const held = new HeldAuthFiles(dataDir.heldAuth);
  const since = new Date().toISOString();
  const carried = reviewedSubjects(dataDir).map(each => ({ ...review(each, 'carried'), since }));
  // `replace` removes first, and a crash must not lose a user.
  for (const item of carried) held.hold(item);
  held.replace(carried);
}

/**
 * Returns the old source's users from the latest failback's snapshot, which has the password hashes
 * that no API returns. Returns undefined if this instance has no snapshot of that revision.
 */
export async function readSavedUsers(
  dataDir: Pick<DataDir, 'failbackFolders'>,
  revision: number,
  logger: Logger,
): Promise<AuthState['users'] | undefined> {
  try {
    const [latest] = await dataDir.failbackFolders();
    if (latest === undefined) return undefined;
    await using snapshot = await SnapshotFile.open(join(latest, 'snapshot.db'), 'known');
    return snapshot.meta.revision === revision ? snapshot.meta.auth.users : undefined;
  } catch (error) {
    const text =
      "could not read the old primary's saved users: assuming that their passwords differ";
    logger.warn({ reason: errorText(error) }, text);
    return undefined;
  }
}
