import { errorText } from '../../base/errors/errors.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { filterHash } from '../../checkpoint/checkpoint.ts';
import { promotionOf } from '../../checkpoint/stage.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import { type ClusterCheckpoints, readClusterCheckpoints } from '../../checkpoint/upstream.ts';
import { destinationCluster, sourceCluster } from '../../clusters/cluster.ts';
import { type ClusterView, decidePrimary } from '../../clusters/primary/decide.ts';
import { findOwnRecord } from '../../clusters/primary/promoted-data.ts';
import { readClusterView } from '../../clusters/primary/read.ts';
import type { Context, RunContext } from '../../config/context.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import type { Config } from '../../config/options.ts';
import { findClusterId, type IdentifySource, PromotedHint } from '../../server/find-cluster-id.ts';

/*
 * A restore can give the old primary a new cluster ID. The promoted cluster then has its promotion
 * under an ID that no longer responds, and must not pass for a new standby of the restored cluster.
 */

const LIMITS = { deadlineMs: 3_000 };

/** Returns the checkpoint of the promotion that has ended the same replication from another cluster ID. */
export function findFormerPromotion(
  promoted: ClusterCheckpoints,
  view: ClusterView,
  sourceId: bigint,
  config: Config,
): Checkpoint | undefined {
  if (config.source === 'zookeeper') return undefined;
  if (promoted.checkpoints.some(({ clusterId }) => clusterId === sourceId)) return undefined;
  const [only, other] = promoted.checkpoints.filter(
    each => isOwnPromotion(each, config) && findOwnRecord(view, each.clusterId) !== undefined,
  );
  return other === undefined ? only : undefined;
}

/** Like `findClusterId`, but an empty data directory gets the ID under which the source was failed over. */
export async function findSourceId(
  context: RunContext,
  identify: IdentifySource,
  signal: AbortSignal,
): Promise<bigint> {
  const isKnown = (await context.config.dataDir.clusterId()) !== undefined;
  const hint = new PromotedHint(context, () => orAborted(wasPromoted(context), signal));
  const sourceId = await findClusterId(context, identify, hint, signal);
  if (isKnown) return sourceId;
  try {
    return (await readFormerId(context, sourceId)) ?? sourceId;
  } catch (error) {
    // Unknown. The writer asks the gate, which refuses a destination that was promoted under any ID.
    context.logger.debug({ reason: errorText(error) }, 'could not look for an earlier promotion');
    return sourceId;
  }
}

function isOwnPromotion(checkpoint: Checkpoint, config: Config): boolean {
  return (
    promotionOf(checkpoint) !== undefined &&
    checkpoint.successor === undefined &&
    checkpoint.policy.filter === filterHash(keyFilterOf(config))
  );
}

async function wasPromoted(context: Context): Promise<boolean> {
  const { config } = context;
  if (config.source === 'zookeeper') return false;
  using client = await destinationCluster(context).connect(LIMITS);
  const { checkpoints } = await readClusterCheckpoints(client, config.checkpointPrefix);
  // A destination that is a standby again also has an unpromoted checkpoint.
  return checkpoints.length > 0 && checkpoints.every(each => isOwnPromotion(each, config));
}

async function readFormerId(context: Context, sourceId: bigint): Promise<bigint | undefined> {
  const { config } = context;
  using client = await destinationCluster(context).connect(LIMITS);
  const promoted = await readClusterCheckpoints(client, config.checkpointPrefix);
  if (!promoted.checkpoints.some(promotionOf)) return undefined;
  const destination = await readClusterView(client, config.checkpointPrefix);
  const former = findFormerPromotion(promoted, destination, sourceId, config);
  if (former === undefined) return undefined;
  // The destination may since have been failed over to this source, or the operator has chosen it.
  using sourceClient = await sourceCluster(context).connect(LIMITS);
  const source = await readClusterView(sourceClient, config.checkpointPrefix);
  const { primary, record } = decidePrimary({ source, destination });
  return primary === 'source' && record !== undefined ? undefined : former.clusterId;
}
