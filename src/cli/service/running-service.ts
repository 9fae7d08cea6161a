import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { contextOf } from '../../config/context.ts';
import type { Status } from '../../server/status/status.ts';
import { fetchStatus } from '../inspect/status.ts';
import { configOf } from '../options/command-options.ts';
import { verifyService } from '../pair/verify-service.ts';
import { stderrLogger } from '../terminal/command-io.ts';
import { givenOptions, openTarget } from './target.ts';
import { useClusterNames } from '../terminal/cluster-names.ts';

/** Returns the status of the active instance, or undefined if none responds. */
export async function readService(flags: Record<string, unknown>): Promise<Status | undefined> {
  const config = configOf(flags);
  const logger = stderrLogger(config);
  try {
    const given = givenOptions(flags);
    // Commands call this repeatedly, and would print the same warning each time.
    using running = await openTarget(config, given, logger.child({}, { level: 'silent' }));
    // While the direction changes, no instance is active.
    const status = await running.readActiveStatus().catch(() => fetchStatus(running));
    // Another pair's service may have taken the port.
    if (!running.usesSocket) await verifyService(contextOf(config, logger), given, running, status);
    useClusterNames(status.overview);
    return status;
  } catch (error) {
    logger.debug({ reason: errorText(error) }, 'no running etcd-syncer has reported its status');
    return undefined;
  }
}

export function adviseStart(error: unknown): never {
  if (toSyncerError(error).code !== 'STATUS_UNREACHABLE') throw error;
  const text = `${errorText(error)}. After a promotion, start etcd-syncer with its usual options and --after-promote, then repeat this command. In mirror mode, give this command those options instead`;
  throw new SyncerError('STATUS_UNREACHABLE', text, {}, { cause: error });
}
