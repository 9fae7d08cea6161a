import { SyncerError } from '../../base/errors/errors.ts';
import { type ByteString, utf8ToByteString } from '../../base/model/bytes.ts';
import { KeyFilter } from '../../base/model/key-filter.ts';
import { checkpointKey, filterHash } from '../../checkpoint/checkpoint.ts';
import { isOpened, promotionRecordOf } from '../../checkpoint/stage.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import { isActive } from '../../checkpoint/upstream.ts';
import { type Permit, requirePermit } from '../../clusters/overwrite/gate.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import type { Config } from '../../config/options.ts';
import type { Timeline } from '../../history/replay/timeline.ts';
import type { RevertPlan } from '../../history/undo/plan.ts';
import { sharesRanges } from '../../ownership/ownership.ts';
import { isOriginOf, type LiveCluster, sideOf } from './live-cluster.ts';

/** Returns a key's name in the cluster that `undo` writes to; undefined if it was not copied there. */
export type Mapping = (key: ByteString) => ByteString | undefined;

const STANDBY = 'which is a standby. Undo the writes at its primary, and they are replicated';
const MIRRORED =
  'which is a standby for some of the selected keys: a mirror or copier writes them there. Undo those at its source, and they are replicated. For the others, narrow the selection';

/**
 * Throws HISTORY_OTHER_CLUSTER unless the cluster has made the timeline's writes, or has taken the
 * place of the one that did.
 *
 * @param config in the current direction of replication
 */
export function findMapping(
  config: Config,
  cluster: LiveCluster,
  timeline: Pick<Timeline, 'clusterId' | 'memberIds'>,
  allowedId: bigint | undefined,
): Mapping {
  const { clusterId, checkpoints, primary, expectedId = clusterId } = cluster;
  const [found, wanted] = [clusterId, allowedId ?? timeline.clusterId].map(id => id.toString(16));
  const refuse = (reason: string): SyncerError => refusal(cluster, reason);
  if (allowedId !== undefined && ![allowedId, 0n].includes(clusterId))
    throw refuse(`not to ${wanted}`);
  const ifSuccessor = `If it has taken that cluster's place, add --allow-cluster=${found}`;
  if (allowedId === undefined && ![expectedId, 0n].includes(clusterId))
    throw refuse(`not to ${expectedId.toString(16)}. ${ifSuccessor}`);
  const sameName: Mapping = key => (isOwnKey(config, key) ? undefined : key);
  if (isOriginOf(cluster, timeline)) return sameName;

  const checkpoint = checkpoints.find(each => each.clusterId === timeline.clusterId);
  const [from, to] = [sideOf(cluster, timeline.clusterId), sideOf(cluster, clusterId)];
  if ((checkpoint && isActive(checkpoint)) || (to === 'destination' && primary === 'source'))
    throw refuse(STANDBY);
  const isSuccessor = isOpened(checkpoint) || (from && to && to === primary);
  if (!isSuccessor && allowedId === undefined) {
    const other =
      timeline.clusterId === 0n ? 'which has no member of the snapshot' : `not to ${wanted}`;
    throw refuse(`${other}. ${ifSuccessor}`);
  }

  const filter = keyFilterOf(config);
  const promotedKeys = promotionRecordOf(checkpoint)?.keys;
  if (promotedKeys !== undefined) {
    const checkpointPrefix = utf8ToByteString(config.checkpointPrefix);
    const recorded = new KeyFilter({ ...promotedKeys, checkpointPrefix });
    return key => recorded.map(key);
  }
  if (
    checkpoint?.policy.filter !== undefined &&
    to !== 'source' &&
    checkpoint.policy.filter !== filterHash(filter)
  )
    throw refuse('a mirror with other prefixes than these: pass the --config of its `run`');
  // A cluster that is no longer part of the pair was the predecessor of the configured source.
  const origin = from ?? (config.hasSwappedLogins ? 'destination' : 'source');
  if (origin === (to ?? origin) && checkpoint === undefined) return sameName;
  return to === 'source' ? sourceNames(filter) : key => filter.map(key);
}

/** Undoing a write of etcd-syncer's own would take back a promotion, or send clients to the old primary. */
export function isOwnKey({ checkpointPrefix }: Config, key: ByteString): boolean {
  return key.startsWith(utf8ToByteString(checkpointPrefix));
}

/** Returns the names that a promoted mirror's keys had at its source. Other clusters have none. */
export function formerNamesOf(config: Config, cluster: LiveCluster): Mapping {
  const isPromoted =
    cluster.primary === 'destination' && sideOf(cluster, cluster.clusterId) === 'destination';
  return isPromoted ? sourceNames(keyFilterOf(config)) : () => undefined;
}

function sourceNames(filter: KeyFilter): Mapping {
  return key => (filter.isTarget(key) ? filter.unmap(key) : undefined);
}

/** Returns the keys in which the mirrors that write to the cluster record their progress. */
export function checkpointKeysOf(config: Config, cluster: LiveCluster): ByteString[] {
  const prefix = utf8ToByteString(config.checkpointPrefix);
  return mirrorsInto(cluster).map(({ clusterId }) => checkpointKey(prefix, clusterId));
}

/**
 * Throws HISTORY_OTHER_CLUSTER if the plan has a key that a mirror owns. A checkpoint has only a
 * hash of the mirror's prefixes. Unless they are the configured ones, the mirror's writes tell.
 */
export function permitPlan(
  config: Config,
  cluster: LiveCluster,
  plan: RevertPlan,
  allowedId: bigint | undefined,
): Permit<'plan'> {
  const filter = keyFilterOf(config);
  const ownsTargets = mirrorsInto(cluster).some(
    each => each.policy.filter === filterHash(filter) && !sharesRanges(filter, each),
  );
  const isMirrored =
    plan.hasMirroredWrites || (ownsTargets && plan.keys.some(({ key }) => filter.isTarget(key)));
  const roleProblem = isMirrored && allowedId === undefined ? MIRRORED : undefined;
  return requirePermit({ kind: 'plan', clusterId: cluster.clusterId, roleProblem }, ({ reason }) =>
    refusal(cluster, reason),
  );
}

/** During a rehearsal, the keys belong to the cluster's clients. */
function mirrorsInto({ checkpoints }: LiveCluster): Checkpoint[] {
  return checkpoints.filter(each => isActive(each) && !isOpened(each));
}

function refusal({ context, clusterId }: LiveCluster, reason: string): SyncerError {
  const text = `${context.config.sourceEndpoints.join(',')} belongs to cluster ${clusterId.toString(16)}, ${reason}`;
  return new SyncerError('HISTORY_OTHER_CLUSTER', text);
}
