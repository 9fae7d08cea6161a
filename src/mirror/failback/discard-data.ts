import { rm } from 'node:fs/promises';
import type { Checkpoint } from '../../checkpoint/types.ts';
import type { Context } from '../../config/context.ts';
import { emptyDataDir, FormerState } from '../../storage/data-dir/former-state.ts';
import type { Sides } from '../guards/latest-failback.ts';
import { carryReviews } from './carried-auth.ts';

/* Empties a data directory that holds another source than the one that the clusters now show. */

type Host = Pick<Context, 'config' | 'logger'>;

/** Options that were swapped by mistake delete nothing, because no failback confirms them. */
export async function discardOtherDirection(
  { config: { dataDir }, logger }: Host,
  { source, destination }: Sides,
): Promise<void> {
  const storedId = await dataDir.clusterId();
  // A restore may have given the old source a new ID.
  const { successor = storedId } =
    source.checkpoints.find(each => each.clusterId === storedId) ?? {};
  if (successor !== destination.clusterId) return;
  // Neither state may be kept as a record of what was replicated to this destination.
  await rm(dataDir.state, { recursive: true, force: true });
  await new FormerState(dataDir).drop();
  carryReviews(dataDir);
  await emptyDataDir(dataDir, dataDir.heldAuth);
  logger.info('emptied the data directory, because a failback has reversed the direction');
}

/**
 * The standby cannot name the successor of a source whose checkpoint it has lost.
 *
 * @param hasEnded true if the directory's direction has ended in a promotion
 */
export async function discardFormerSource(
  { config: { dataDir }, logger }: Host,
  current: Checkpoint | undefined,
  hasEnded: boolean,
): Promise<void> {
  const storedId = await dataDir.clusterId();
  if (current === undefined || storedId === undefined || storedId === current.clusterId) return;
  const isSuperseded = (current.policy.history ?? 0) > ((await dataDir.history.read()) ?? 0);
  if (!(hasEnded || isSuperseded)) return;
  await emptyDataDir(dataDir);
  logger.warn(
    'emptied the data directory, because the standby has been switched to another source',
  );
}
