import { SyncerError } from '../../base/errors/errors.ts';
import { backoffMs } from '../../base/util/backoff.ts';
import { pause } from '../../base/util/pause.ts';
import { retry } from '../../base/util/retry.ts';
import { sourceCluster } from '../../clusters/cluster.ts';
import type { Context } from '../../config/context.ts';
import { requireEndpoints } from '../../config/required.ts';
import { toNumber } from '../../etcd/client/int64.ts';
import type { Identity } from '../../storage/data-dir/identity.ts';
import { ReplacedLearners } from '../../storage/data-dir/replaced-learners.ts';
import { removeMember } from './source-members.ts';

const REPLACE_BACKOFF = { firstMs: 100, maxMs: 60_000 };

interface StoredLearnerRemoval {
  readonly memberId: bigint;
  /** True if the learner was still a member before this call. */
  readonly wasMember: boolean;
}

interface LearnerRemoval {
  readonly wasMember: boolean;
  /** The source's revision after the removal. */
  readonly revision: number;
}

/**
 * Removes the data directory's learner from the source. It uses the client API, so it works whether
 * or not etcd-syncer is running.
 *
 * Throws DATA_DIR if the directory records no learner, CONFIG_INVALID without --source-endpoints,
 * or SOURCE_CLUSTER_MISMATCH.
 */
export async function removeStoredLearner(context: Context): Promise<StoredLearnerRemoval> {
  const { config } = context;
  const identity = await config.dataDir.identity.read();
  if (identity === undefined) {
    throw new SyncerError('DATA_DIR', `no learner is recorded in ${config.dataDir}`);
  }
  requireEndpoints('source', config);
  const { wasMember } = await removeLearner(context, identity);
  return { memberId: identity.memberId, wasMember };
}

/**
 * Removes a learner from the source, unless an earlier attempt already did. Throws
 * SOURCE_CLUSTER_MISMATCH if --source-endpoints lead to another cluster.
 */
export async function removeLearner(
  context: Context,
  { clusterId, memberId }: Pick<Identity, 'clusterId' | 'memberId'>,
): Promise<LearnerRemoval> {
  using client = await sourceCluster(context).connect({ clusterId });
  const wasMember = await removeMember(client, memberId);
  const { header } = await client.status();
  return { wasMember, revision: toNumber(header?.revision) };
}

/** Removes a learner that cannot be resumed, so that a new one can be added. Retries indefinitely. */
export async function removeLostLearner(
  context: Context,
  signal: AbortSignal,
  onRetry: (error: SyncerError) => void,
): Promise<void> {
  const { config, logger } = context;
  const options = { logger, signal, what: 'remove the learner', maxDelayMs: 2_000, onRetry };
  const { memberId, wasMember } = await retry(() => removeStoredLearner(context), options);
  if (wasMember) await new ReplacedLearners(config.dataDir, logger).add(memberId);
  logger.warn(
    { member_id: memberId.toString(16) },
    'removed the learner in order to add a new one',
  );
}

/**
 * Waits before a new learner is added. Each replacement changes the source's membership and may
 * cost it a snapshot, so repeated ones back off.
 *
 * @param replacements how many this process has made, including this one
 */
export async function pauseBeforeRejoining(
  replacements: number,
  signal: AbortSignal,
): Promise<void> {
  await pause(Math.random() * backoffMs(replacements, REPLACE_BACKOFF), signal);
}
