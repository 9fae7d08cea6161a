import { SyncerError } from '../../base/errors/errors.ts';
import { utf8ToByteString } from '../../base/model/bytes.ts';
import { promotionRecordOf } from '../../checkpoint/stage.ts';
import { type Permit, requestPermit } from '../../clusters/overwrite/gate.ts';
import { decidePrimary, otherSide, unseen } from '../../clusters/primary/decide.ts';
import { readClusterView } from '../../clusters/primary/read.ts';
import { keyFilterOf, sourceFilterOf } from '../../config/key-filter.ts';
import { modeFacts } from '../../config/mode-facts.ts';
import type { Config } from '../../config/options.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { unlessDenied } from '../../etcd/client/grpc-errors.ts';
import { findSnapshot, isWholeSnapshot, type Save } from '../../old-source/conflicts/folder.ts';
import type { PutBackOptions } from '../../undo-saved/plan.ts';
import { type Scope, scopeOf } from '../../old-source/conflicts/primary.ts';
import { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';
import { describeCluster, type LiveCluster, sideOf } from './live-cluster.ts';
import { findMapping, type Mapping } from './undo-mapping.ts';

/* Relates a folder of saved writes to the cluster that `undo --saved` has found. */

export interface Target extends Pick<PutBackOptions, 'isComparable' | 'sharedRevisions'> {
  readonly nameOf: Mapping;
  readonly scope: Scope;
  /** An error if the plan can only be shown, because the cluster is not the primary. */
  readonly permit: Permit<'plan'> | SyncerError;
}

export interface TargetOptions {
  /** In the current direction of replication. */
  readonly config: Config;
  readonly cluster: LiveCluster;
  readonly client: EtcdClient;
  readonly save: Save;
  readonly allowedId: bigint | undefined;
}

/** Throws HISTORY_OTHER_CLUSTER unless the cluster belongs to the pair that made the save. */
export async function findTarget(options: TargetOptions): Promise<Target> {
  const { config, cluster, save, allowedId } = options;
  const { clusterId, revision = Number.POSITIVE_INFINITY } = cluster;
  const [savedId, primaryId] = [idOf(save.cluster_id), idOf(save.primary_id)];
  const side = sideOf(cluster, clusterId) ?? cluster.primary ?? 'source';
  const otherId = cluster.pair[otherSide(side)] ?? (savedId === clusterId ? primaryId : savedId);
  const roleProblem = await findRoleProblem(options, side === (cluster.primary ?? side), otherId);

  const originId = savedId ?? ((await isOwnSnapshot(save, cluster)) ? clusterId : otherId) ?? 0n;
  const hasReplaced =
    save.cluster_id === undefined ? originId !== clusterId : primaryId === clusterId;
  const isOfPair = originId === clusterId || originId === cluster.pair[otherSide(side)];
  const promotion = promotionRecordOf(cluster.checkpoints.find(each => each.clusterId === otherId));
  const allow = `add --allow-cluster=${clusterId.toString(16)}`;
  if (!(isOfPair || primaryId === clusterId) && allowedId === undefined) {
    const text = `is not known to belong to the pair that made this save. If it has taken the place of one of that pair's clusters, ${allow}`;
    throw refusal(cluster, text);
  }
  const { copiesAllKeys, sharesRevisions } = modeFacts(config);
  const hasSameNames = originId === clusterId || copiesAllKeys || isWholeSnapshot(save);
  const knowsNames = hasSameNames || promotion?.keys || config.sourceEndpoints.length > 0;
  if (!knowsNames && allowedId === undefined) {
    const text = `may have other names for the saved keys: pass the --config of \`run\`. If the pair has no --dest-prefix, ${allow}`;
    throw refusal(cluster, text);
  }
  const pair = { ...cluster.pair, [side]: clusterId, [otherSide(side)]: otherId };
  const mapping = findMapping(
    config,
    { ...cluster, pair },
    { clusterId: originId },
    allowedId ?? clusterId,
  );
  const ownPrefix = utf8ToByteString(config.checkpointPrefix);
  const nameOf: Mapping = key => (key.startsWith(ownPrefix) ? undefined : mapping(key));

  // A replica's clusters share their revisions. One that is below the save's was restored since.
  const hasSavedRevisions = hasReplaced || (sharesRevisions && originId === clusterId);
  const lowest = Math.max(save.primary_revision ?? 0, save.evidence?.latest_fork ?? 0);
  const filter = side === 'source' ? sourceFilterOf(config) : keyFilterOf(config);
  const { permit, objection } = requestPermit({ kind: 'plan', clusterId, roleProblem });
  return {
    nameOf,
    scope: scopeOf(filter),
    permit: objection === undefined ? permit : refusal(cluster, objection.reason),
    isComparable: hasSavedRevisions && lowest <= revision,
    sharedRevisions: sharesRevisions,
  };
}

/** The cluster itself must not object, since the data directory may be out of date (invariant 26). */
async function findRoleProblem(
  { config, cluster, client }: TargetOptions,
  isPairsPrimary: boolean,
  otherId: bigint | undefined,
): Promise<string | undefined> {
  const notPrimary = 'is not the primary, and saved writes go only to the cluster that clients use';
  if (config.source === 'zookeeper' && cluster.primary === 'source')
    return 'is a copy of ZooKeeper, which this command cannot write to: promote the etcd cluster first';
  if (!isPairsPrimary) return notPrimary;
  const view = await unlessDenied(readClusterView(client, config.checkpointPrefix));
  if (view === undefined) {
    if (cluster.primary !== undefined) return undefined;
    return `may be a standby: to tell, the login needs to read ${config.checkpointPrefix}`;
  }
  // Other sources may contribute keys to a primary.
  const isRegistry = (id: bigint): boolean =>
    cluster.checkpoints.some(each => each.clusterId === id && each.source === 'zookeeper');
  const upstream = view.follows.find(
    ({ source, isPartial }) => source === otherId || !(isPartial || isRegistry(source)),
  );
  if (upstream !== undefined) return `is a standby of cluster ${upstream.source.toString(16)}`;
  const { primary, conflict } = decidePrimary({ source: view, destination: unseen(otherId) });
  if (conflict !== undefined) return `may not be the primary: ${conflict}`;
  return primary === 'source' ? undefined : notPrimary;
}

/** An earlier release's summary does not name the cluster, but its snapshot has the members. */
async function isOwnSnapshot(save: Save, { memberIds }: LiveCluster): Promise<boolean> {
  const path = findSnapshot(save);
  if (path === undefined) return false;
  await using snapshot = await SnapshotFile.open(path, 'known');
  return memberIds.some(id => snapshot.meta.membership.members.has(id));
}

function idOf(hex: string | undefined): bigint | undefined {
  return hex === undefined ? undefined : BigInt(`0x${hex}`);
}

function refusal(cluster: LiveCluster, problem: string): SyncerError {
  return new SyncerError('HISTORY_OTHER_CLUSTER', `${describeCluster(cluster)} ${problem}`);
}
