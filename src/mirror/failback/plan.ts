import { type GraceOptions, remainingGrace } from '../../client-apps/inherited-leases/grace.ts';
import { refusalIn } from '../../base/errors/state-table.ts';
import { filterHash } from '../../checkpoint/checkpoint.ts';
import { INITIAL_POLICY } from '../../checkpoint/policy.ts';
import { ownsAllKeys } from '../../checkpoint/scope.ts';
import {
  FAILBACK_WRITER,
  isOpened,
  isRehearsing,
  promotionOf,
  promotionRecordOf,
  stageNameOf,
} from '../../checkpoint/stage.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import type { ClusterCheckpoints } from '../../checkpoint/upstream.ts';
import { isActive } from '../../checkpoint/upstream.ts';
import { confirmationCommand } from '../../clusters/primary/record.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import type { Config } from '../../config/options.ts';
import { hashesOf, type Sides, timeOf } from '../guards/latest-failback.ts';
import { STATES } from '../guards/state-table.ts';
import { isWholeCopy, startOfFullComparison } from '../writer/validate-checkpoint.ts';

/* Decides from the checkpoints of both clusters whether the old source may be overwritten. Pure. */

/**
 * `FAILBACK_WRITER` means that the old source still has all its data, and allows an abort. So a save
 * that is repeated after the overwrite has begun leaves this writer instead.
 */
const SAVED_AGAIN_WRITER = 'failback-again';

export interface Clusters {
  readonly old: ClusterCheckpoints;
  readonly promoted: ClusterCheckpoints;
}

/** True if a failback has put this direction in place of the opposite one, and none has undone that. */
export function hasReplaced({ source, destination }: Sides): boolean {
  const own = checkpointBetween(source, destination);
  const ended = checkpointBetween(destination, source);
  const isLater = (own?.policy.history ?? 0) > timeOf(ended);
  return isOpened(ended) && own?.successor === undefined && isLater;
}

/** Returns the checkpoint of replication from `source` to `destination`. */
export function checkpointBetween(
  source: ClusterCheckpoints,
  destination: ClusterCheckpoints,
): Checkpoint | undefined {
  return destination.checkpoints.find(({ clusterId }) => clusterId === source.clusterId);
}

/** Returns the reverse direction's checkpoint, if a failback has written it since the promotion. */
export function findReversal({ old, promoted }: Clusters): Checkpoint | undefined {
  const record = checkpointBetween(old, promoted);
  const reverse = checkpointBetween(promoted, old);
  if (!isOpened(record) || reverse === undefined) return undefined;
  return isActive(reverse) && timeOf(reverse) > timeOf(record) ? reverse : undefined;
}

/**
 * Returns why these clusters are not a former primary and its successor, if they are not.
 *
 * @param config of the direction that the promotion ended
 * @param reverse of the opposite one
 */
export function findRefusal(
  { old, promoted }: Clusters,
  config: Config,
  reverse: Config,
): string | undefined {
  const [oldName, newName] = [old, promoted].map(nameOf);
  if (old.clusterId === promoted.clusterId)
    return `--source-endpoints and --dest-endpoints both reach ${newName}: if the clients' address has moved there, name the old primary's own members instead`;
  const record = checkpointBetween(old, promoted);
  const promotedMs = record
    ? timeOf(record)
    : Math.max(0, ...promotionTimes(promoted, old, config));
  const isPrimary = isPromotedSince({ old, promoted }, promotedMs, config);
  const names = { 'the primary': oldName, 'the standby': newName };
  const current = [checkpointBetween(promoted, old)].find(isRehearsing) ?? record;
  const refusal = current && refusalIn(STATES[stageNameOf(current)], 'failback', names);
  // An unfinished promotion that a later one has overtaken must not be finished.
  if (refusal && !(isPrimary && promotionOf(current))) return refusal.message;
  if (isPrimary)
    return `--source-endpoints names ${oldName}, which was promoted last and must not be overwritten: use the options of the etcd-syncer that promoted it, without swapping them. ${adviseConfirmation({ old, promoted })}`;
  if (!isOpened(record))
    return `${newName} has no record of a promotion from ${oldName}: check --source-endpoints, --dest-endpoints and --checkpoint-prefix, and finish any interrupted \`promote\`. ${adviseConfirmation({ old, promoted })}`;
  if (!hasSameFilter({ old, promoted }, config, reverse))
    return `${newName} was replicated with another --prefix, --exclude-prefix or --dest-prefix: use the same values, or keys that it never received would be deleted`;
  if (record.policy.skipsAuth && config.auth !== 'skip')
    return `users and roles were not replicated to ${newName}: add --auth=skip`;
  return undefined;
}

/** True if the old source has been promoted at that time or later. */
export function isPromotedSince({ old, promoted }: Clusters, ms: number, config: Config): boolean {
  return promotionTimes(old, promoted, config).some(each => each >= ms);
}

/** Also matches by the prefixes, because a restore may have given `from` a new ID. */
function promotionTimes(
  at: ClusterCheckpoints,
  from: ClusterCheckpoints,
  config: Config,
): number[] {
  const filter = filterHash(keyFilterOf(config));
  return at.checkpoints
    .filter(isOpened)
    .filter(each => each.clusterId === from.clusterId || each.policy.filter === filter)
    .map(timeOf);
}

/** Tells the operator how to say which cluster is the primary, if the clusters do not show it. */
export function adviseConfirmation({ old, promoted }: Clusters): string {
  const command = (primary: ClusterCheckpoints, standby: ClusterCheckpoints): string =>
    `\`${confirmationCommand({ primary: primary.clusterId, standby: standby.clusterId })}\``;
  return `If a cluster was erased or restored, first confirm the one that clients use, with ${command(promoted, old)} or ${command(old, promoted)}`;
}

/** Reversing drops exclusions that match no key, so an earlier failback's filter takes precedence. */
function hasSameFilter(clusters: Clusters, config: Config, reverse: Config): boolean {
  const reversal = findReversal(clusters);
  const filter = (reversal ?? checkpointBetween(clusters.old, clusters.promoted))?.policy.filter;
  const options = reversal ? reverse : config;
  return filter === undefined || filter === filterHash(keyFilterOf(options));
}

export function checkpointWarnings({ old, promoted }: Clusters): readonly string[] {
  const record = checkpointBetween(old, promoted);
  // Such a copier has left its checkpoint behind.
  const hasFollowed = ({ clusterId, primaryEpoch = 0 }: Checkpoint): boolean =>
    promoted.checkpoints.some(
      each => each.clusterId === clusterId && (each.primaryEpoch ?? 0) > primaryEpoch,
    );
  return [
    promotionRecordOf(record)?.areLeasesSettled === false &&
      'the promotion has not finished revoking unused leases: after a failback now, the rest expire only after --lease-ttl-floor',
    !isWholeCopy(record) &&
      'the standby was promoted with incomplete data: keys that it never received are deleted at the old primary, and remain only in the saved snapshot',
    !ownsAllKeys(record) &&
      'the promoted cluster was filled with --on-nonempty=merge: the keys of its other writers are copied to the old primary too',
    ...old.checkpoints
      .filter(each => isActive(each) && each.clusterId !== promoted.clusterId && !hasFollowed(each))
      .map(
        each => `${nameOf(each)} is replicated to the old primary: stop that if the keys overlap`,
      ),
  ].filter(text => text !== false);
}

/** Returns what is left of the promotion's --lease-grace, if anything is. */
export function unfinishedGrace({ old, promoted }: Clusters): GraceOptions | undefined {
  const promotionRecord = promotionOf(checkpointBetween(old, promoted));
  if (promotionRecord?.openMs === undefined) return undefined;
  const rest = remainingGrace(promotionRecord, promotionRecord.openMs);
  return rest.leaseGrace > 0 ? rest : undefined;
}

interface ReversalFacts {
  readonly savedRevision: number;
  readonly savedCrc: number;
  readonly servesOtherPairs: boolean;
  readonly nowMs: number;
}

/**
 * Builds the first checkpoint of the reverse direction. As after `resync`, it starts a new history
 * with a full comparison, so no data directory from before can continue from it.
 *
 * @param config of the reverse direction
 */
export function reverseCheckpoint(
  { old, promoted }: Clusters,
  config: Config,
  { savedRevision, savedCrc, servesOtherPairs, nowMs }: ReversalFacts,
): Checkpoint {
  const earlier = [checkpointBetween(old, promoted), checkpointBetween(promoted, old)];
  const { writer = FAILBACK_WRITER } = findReversal({ old, promoted }) ?? {};
  const mayHaveOverwritten = writer !== FAILBACK_WRITER;
  return {
    clusterId: promoted.clusterId,
    index: 0,
    term: 0,
    revision: 1,
    partsDone: 0,
    writer: mayHaveOverwritten ? SAVED_AGAIN_WRITER : FAILBACK_WRITER,
    stage: { kind: 'seeding', progress: startOfFullComparison(undefined), savedRevision, savedCrc },
    policy: {
      ...INITIAL_POLICY,
      history: Math.max(nowMs, ...earlier.map(each => timeOf(each) + 1)),
      filter: filterHash(keyFilterOf(config)),
      servesOtherPairs,
      sourceEndpoints: hashesOf(config.sourceEndpoints),
    },
  };
}

function nameOf({ clusterId }: { readonly clusterId: bigint }): string {
  return `cluster ${clusterId.toString(16)}`;
}
