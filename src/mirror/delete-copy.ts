import { existsSync } from 'node:fs';
import { SyncerError } from '../base/errors/errors.ts';
import { type ByteString, prefixEnd, utf8ToByteString } from '../base/model/bytes.ts';
import type { StateReader } from '../base/model/changes.ts';
import type { KeyFilter } from '../base/model/key-filter.ts';
import { filterHash } from '../checkpoint/checkpoint.ts';
import { withSeedingProgress } from '../checkpoint/stage.ts';
import type { Checkpoint } from '../checkpoint/types.ts';
import { destinationCluster } from '../clusters/cluster.ts';
import { requirePermit } from '../clusters/overwrite/gate.ts';
import { replaceCheckpoints } from '../clusters/overwrite/transition.ts';
import { primaryKey } from '../clusters/primary/record.ts';
import type { Context } from '../config/context.ts';
import { keyFilterOf } from '../config/key-filter.ts';
import type { ClusterWriter } from '../etcd/client/cluster-writer.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { readKey } from '../etcd/client/read-key.ts';
import { targetPages } from '../etcd/paging/key-pages.ts';
import type { KeyContent } from '../etcd/paging/page-cursor.ts';
import { Writer } from '../etcd/wire/cursor.ts';
import { writeDeleteOp, writeModCompare } from '../etcd/wire/txn-encode.ts';
import type { CopyCounts, DeletedCopy } from '../modes/commands.ts';
import { Saves } from '../storage/saves/saves.ts';
import { State } from '../storage/state/state.ts';
import { type CheckpointAccess, writerOf } from './audit/positions.ts';
import { findInstance } from './promote/standby-only/find-instance.ts';
import { readRecord } from './promote/standby-only/record.ts';
import { isInSeries } from './writer/leases/lease-series.ts';
import { KeySave } from './writer/seeding/key-save.ts';
import { refusePromoted, startOfFullComparison } from './writer/validate-checkpoint.ts';

/* Abandons a migration from ZooKeeper: removes from etcd what this pair has written, and nothing else. */

const DELETES_IN_FLIGHT = 64;
const ONE_KEY = '' as ByteString;
/** What replaces the copy. */
const NO_DATA = { revision: 0, getKey: () => undefined, getKeyHead: () => undefined };

type OwnKey = readonly [key: ByteString, revision: number];

/**
 * The caller holds the data directory's lock. If this is interrupted, it can be repeated, and a start
 * of the service restores the keys instead.
 *
 * @param approve rejects to change nothing
 */
export async function deleteCopy(
  context: Context,
  approve: (counts: CopyCounts) => Promise<void>,
  signal: AbortSignal,
): Promise<DeletedCopy> {
  const { config, logger } = context;
  const { dataDir } = config;
  const sourceId = await dataDir.clusterId();
  if (sourceId === undefined || !existsSync(dataDir.state)) {
    const text = `${dataDir} has no record of what was replicated. If this command has succeeded before, nothing is left to delete. Otherwise run the service until it has caught up, stop it, and repeat this command`;
    throw new SyncerError('DATA_DIR', text);
  }
  using client = await destinationCluster(context).connect();
  const prefix = utf8ToByteString(config.checkpointPrefix);
  const stored = await readRecord(client, prefix, sourceId);
  const { key, standbyId, checkpoint } = stored;
  if (checkpoint === undefined) {
    const text = `the destination has no checkpoint of this source: check --dest-endpoints. If it has failed over, run the service until it has caught up, stop it, and repeat this command`;
    throw new SyncerError('DEST_CHECKPOINT_LOST', text);
  }
  refusePromoted(checkpoint);
  const filter = keyFilterOf(config);
  if (checkpoint.policy.filter !== undefined && checkpoint.policy.filter !== filterHash(filter)) {
    const text = `nothing was deleted, because the keys were copied with other prefix options than these: pass the options of the service's last run`;
    throw new SyncerError('CONFIG_INVALID', text);
  }
  const instance = await findInstance(stored, { client, prefix, signal });
  const evidence = { kind: 'delete-copy', clusterId: standbyId, checkpoint, instance } as const;
  const writer = requirePermit(evidence, ({ reason }) => stillRunning(reason)).writer(client);

  const state = await State.open(dataDir.state, sourceId);
  const access = { client, checkpointKey: key };
  const { keys, others } = await findOwnKeys(access, filter, checkpoint, state).finally(() =>
    state.close(),
  );
  await approve({ own: keys.length, others });

  const marked = {
    ...checkpoint,
    stage: withSeedingProgress(checkpoint.stage, startOfFullComparison(checkpoint)),
  };
  if (!(await replaceCheckpoints(client, [{ key, before: stored, after: marked }])))
    throw stillRunning('another instance is still replicating');
  // ZooKeeper is not asked, and may have lost the nodes. The state is about to be deleted too.
  const reason = { kind: 'overwrite', reason: 'leave --delete-keys' } as const;
  await using save = new KeySave(
    { saves: new Saves(dataDir), client, filter, logger },
    { checkpoint: marked, data: NO_DATA, replicated: undefined, reason },
  );
  let own = 0;
  for (let from = 0; from < keys.length; from += DELETES_IN_FLIGHT) {
    signal.throwIfAborted();
    own += await saveAndDelete(writer, client, keys.slice(from, from + DELETES_IN_FLIGHT), save);
  }
  const below = `${key}/` as ByteString;
  const roles = { primary: sourceId, standby: standbyId };
  const txn = new Writer();
  writeDeleteOp(txn, key, ONE_KEY);
  writeDeleteOp(txn, below, prefixEnd(below) ?? ONE_KEY);
  writeDeleteOp(txn, primaryKey(config.checkpointPrefix, roles), ONE_KEY);
  await client.txn(txn.finish());
  await dataDir.reset(new Date());
  return { own, others: others + keys.length - own, saved: save.folder };
}

async function findOwnKeys(
  access: CheckpointAccess,
  filter: KeyFilter,
  { leaseSeries }: Checkpoint,
  state: Pick<StateReader, 'getKey'>,
): Promise<{ readonly keys: readonly OwnKey[]; readonly others: number }> {
  const isOwn = async (key: ByteString, found: KeyContent): Promise<boolean> => {
    const record = state.getKey(filter.unmap(key));
    if (record?.lease === found.lease && Buffer.compare(record.value, found.value) === 0)
      return true;
    if (found.lease !== 0n) return isInSeries(found.lease, leaseSeries);
    // After a crash, the state lacks the last writes.
    return (await writerOf(access, found.revision ?? 0)) === 'pair';
  };
  const keys: OwnKey[] = [];
  let others = 0;
  const retry = <T>(_what: string, attempt: () => Promise<T>): Promise<T> => attempt();
  const { client } = access;
  for await (const page of targetPages({ client, filter, after: ONE_KEY, keysOnly: false, retry }))
    for (const [key, found] of page) {
      if (await isOwn(key, found)) keys.push([key, found.revision ?? 0]);
      else others += 1;
    }
  return { keys, others };
}

/** Returns the number of keys that were deleted. */
async function saveAndDelete(
  writer: ClusterWriter,
  client: EtcdClient,
  keys: readonly OwnKey[],
  save: KeySave,
): Promise<number> {
  const contents = await Promise.all(keys.map(([key]) => readKey(client, key)));
  for (const [i, [key, revision]] of keys.entries())
    if (contents[i]?.revision === revision) save.add(key, contents[i]);
  await save.flush();
  const deleted = await Promise.all(keys.map(each => deleteUnlessChanged(writer, each)));
  return deleted.filter(Boolean).length;
}

async function deleteUnlessChanged(
  writer: ClusterWriter,
  [key, revision]: OwnKey,
): Promise<boolean> {
  const txn = new Writer();
  writeModCompare(txn, key, revision);
  writeDeleteOp(txn, key, ONE_KEY);
  return (await writer.txn(txn.finish())).succeeded === true;
}

function stillRunning(reason: string): SyncerError {
  const text = `nothing was deleted, because ${reason}: stop every instance, and repeat this command`;
  return new SyncerError('RELEASE_REFUSED', text);
}
