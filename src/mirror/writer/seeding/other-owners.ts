import { SyncerError } from '../../../base/errors/errors.ts';
import type { KeyFilter } from '../../../base/model/key-filter.ts';
import { filterHash, readCheckpoints } from '../../../checkpoint/checkpoint.ts';
import { mayOverlap } from '../../../checkpoint/scope.ts';
import { isOpened } from '../../../checkpoint/stage.ts';
import type { ForeignKeysEvidence, OtherOwner } from '../../../clusters/overwrite/evidence.ts';
import type { Objection } from '../../../clusters/overwrite/gate.ts';
import { readRecords } from '../../../clusters/primary/read.ts';
import type { EtcdClient } from '../../../etcd/client/etcd-client.ts';

/**
 * Reads whom the existing keys in the replicated ranges may belong to, under any source ID.
 *
 * @param wasPromoted true if the caller knows of a promotion that the destination may no longer record
 */
export async function readOtherOwners(
  client: EtcdClient,
  filter: KeyFilter,
  sourceId: bigint,
  wasPromoted = false,
): Promise<Omit<ForeignKeysEvidence, 'mode'>> {
  const [checkpoints, { clusterId, records }] = await Promise.all([
    readCheckpoints(client, filter.checkpointPrefix),
    readRecords(client, filter.checkpointPrefix),
  ]);
  const hash = filterHash(filter);
  const pairs = checkpoints.flatMap(({ checkpoint }): OtherOwner[] => {
    if (checkpoint.clusterId === sourceId || checkpoint.successor !== undefined) return [];
    const isSame = checkpoint.policy.filter === hash;
    if (!(isSame || mayOverlap(checkpoint, filter))) return [];
    const keys = isSame ? 'same' : 'overlapping';
    return [{ sourceId: checkpoint.clusterId, isPromoted: isOpened(checkpoint), keys }];
  });
  // A promoted replica has no checkpoint, and an operator may have deleted a mirror's.
  const isFollowing = checkpoints.some(({ checkpoint }) => checkpoint.clusterId === sourceId);
  const promotions = records.flatMap(({ primary, standby, isAtStandby }): OtherOwner[] => {
    if (isFollowing || primary !== clusterId || isAtStandby) return [];
    if (standby === sourceId) return [{ sourceId, isPromoted: true, keys: 'same' }];
    return filter.isIdentity ? [{ sourceId: standby, isPromoted: true, keys: 'overlapping' }] : [];
  });
  if (wasPromoted) promotions.push({ sourceId, isPromoted: true, keys: 'same' });
  return { clusterId, owners: [...pairs, ...promotions] };
}

/** Names the command that permits the overwrite, since no option in a file does. */
export function foreignKeysError(
  { clusterId, owners }: ForeignKeysEvidence,
  { kind, reason }: Objection,
): SyncerError {
  const overrule = `\`etcd-syncer resync --force --cluster-id=${clusterId.toString(16)}\``;
  const isFormerSource = owners.every(({ isPromoted, keys }) => !isPromoted && keys === 'same');
  const advice = isFormerSource
    ? 'If the primary was restored or recreated from that cluster, `etcd-syncer resync` makes the standby follow it'
    : `${kind === 'primary' ? 'If its clients have moved away' : 'If those keys are no longer needed'}, ${overrule} saves and overwrites them`;
  return new SyncerError(
    'DEST_CHECKPOINT_FOREIGN',
    `${reason}, and --on-nonempty does not overrule that. ${advice}`,
  );
}
