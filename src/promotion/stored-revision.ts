import { errorText } from '../base/errors/errors.ts';
import type { Context } from '../config/context.ts';

/* Keeps the revision of a cut-off source, for a failover after that source has failed too. */

/** Keeps the highest revision of the present outage. Never rejects. */
export async function storeRevision(
  context: Context,
  clusterId: bigint,
  revision: number,
): Promise<void> {
  if (revision <= ((await readStoredRevision(context, clusterId)) ?? 0)) return;
  try {
    await context.config.dataDir.seenRevision.write({ clusterId, revision, atMs: Date.now() });
  } catch (error) {
    context.logger.warn({ reason: errorText(error) }, "could not store the primary's revision");
  }
}

/**
 * Ignores a revision from before replication last caught up, since the source may have been
 * restored to a lower one. Never rejects, because a failover must continue without it.
 */
export async function readStoredRevision(
  { config: { dataDir }, logger }: Context,
  clusterId: bigint,
): Promise<number | undefined> {
  try {
    const seen = await dataDir.seenRevision.read();
    if (seen?.clusterId !== clusterId) return undefined;
    const outageMs = (await dataDir.lastCaughtUp.sinceMs()) ?? Number.POSITIVE_INFINITY;
    return Date.now() - seen.atMs <= outageMs ? seen.revision : undefined;
  } catch (error) {
    logger.warn({ reason: errorText(error) }, "could not read the primary's stored revision");
    return undefined;
  }
}
