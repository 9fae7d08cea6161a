import { existsSync } from 'node:fs';
import type { SyncerError } from '../../base/errors/errors.ts';
import { retry } from '../../base/util/retry.ts';
import type { Context } from '../../config/context.ts';
import { advertiseUrls } from '../../config/own-urls.ts';
import type { DataDir } from '../../storage/data-dir/data-dir.ts';
import { identityOf } from '../../storage/data-dir/identity.ts';
import { refuseIfLeft } from '../../storage/data-dir/left-learner.ts';
import { ReplacedLearners } from '../../storage/data-dir/replaced-learners.ts';
import { findLearner, type LearnerMembership } from './learner-member.ts';
import { promotedLearnerError } from './learner-promoted.ts';
import { removeMovedLearner } from './moved-learner.ts';
import type { SourceAccess } from './source-access.ts';
import { hasUrl } from './source-members.ts';

interface AcquireLearnerOptions {
  readonly signal: AbortSignal;
  readonly onRetry: (error: SyncerError) => void;
  /**
   * Called with the cluster ID before a learner is added to the source. Rejects if replication
   * could not start anyway.
   */
  readonly checkReady: (clusterId: bigint) => Promise<void>;
  /** True if another instance had a learner before. */
  readonly isTakeover?: boolean;
}

/**
 * Finds or adds the learner, and records it in the data directory. If the learner was removed from
 * the same source and added again, it continues with the existing log. Used without --ha.
 *
 * Retries while the source is unreachable. With --join, throws SEAT_LEFT or SEAT_PROMOTED ("seat"
 * in an error code means the learner) rather than replace a learner that was removed by `leave` or
 * promoted to voter.
 */
export async function acquireLearner(
  { config, logger }: Context,
  source: SourceAccess,
  { signal, onRetry, checkReady, isTakeover = false }: AcquireLearnerOptions,
): Promise<LearnerMembership> {
  const storedIdentity = await config.dataDir.identity.read();
  if (config.join && storedIdentity !== undefined)
    await refuseIfLeft(config.dataDir, storedIdentity.memberId);
  const isFailback = followsFailback(config.dataDir);
  const options = {
    http: source.http,
    source: source.client,
    knownPeers: storedIdentity?.sourcePeers,
    advertiseUrls: advertiseUrls(config),
    name: config.name,
    join: config.join,
    maxLearners: config.sourceMaxLearners,
    isReplacement: isTakeover || isFailback || storedIdentity !== undefined,
    beforeAdding: async (clusterId: bigint) => {
      if (
        storedIdentity !== undefined &&
        (await config.dataDir.promotedLearners.has(storedIdentity.memberId))
      )
        throw await promotedLearnerError(config, source.client, storedIdentity.memberId);
      await checkReady(clusterId);
    },
    clusterId: storedIdentity?.clusterId,
    signal,
    logger,
  };
  const replaced = new ReplacedLearners(config.dataDir, logger);
  const membership = await retry(
    async () => {
      if (storedIdentity !== undefined) await removeMovedLearner(options, storedIdentity, replaced);
      return await findLearner({ ...options, sourcePeers: config.sourcePeers });
    },
    {
      logger,
      signal,
      what: 'find the learner in the primary',
      maxDelayMs: 2_000,
      onRetry,
    },
  );
  const unlisted = options.advertiseUrls.filter(url => !hasUrl(membership.peerUrls, url));
  if (unlisted.length > 0) {
    logger.warn(
      { urls: unlisted },
      'the primary does not list these peer URLs of the learner, and will not dial them: start with --join to add them',
    );
  }
  if (storedIdentity !== undefined && storedIdentity.memberId !== membership.memberId) {
    logger.warn(
      { before: storedIdentity.memberId.toString(16), now: membership.memberId.toString(16) },
      'the learner has a new member ID',
    );
  }
  await replaced.noteAcquired(membership.memberId);
  await config.dataDir.identity.write(identityOf(membership));
  return membership;
}

/** After a failback in either mode, the primary is unprotected until it has a learner. */
export function followsFailback({ standbySaved, direction }: DataDir): boolean {
  return [standbySaved, direction].some(({ path }) => existsSync(path));
}
