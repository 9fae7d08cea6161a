import type { ByteString } from '../../../base/model/bytes.ts';
import { isDubboDirectory } from '../../../base/model/dubbo.ts';
import type { KeyFilter } from '../../../base/model/key-filter.ts';
import { retry } from '../../../base/util/retry.ts';
import { ownsAllKeys } from '../../../checkpoint/scope.ts';
import { seedingProgressOf } from '../../../checkpoint/stage.ts';
import type { Checkpoint } from '../../../checkpoint/types.ts';
import { destinationCluster } from '../../../clusters/cluster.ts';
import type { Context } from '../../../config/context.ts';
import { keyFilterOf } from '../../../config/key-filter.ts';
import { targetPages } from '../../../etcd/paging/key-pages.ts';
import type { KeySnapshot } from '../../../storage/snapshot/snapshot-file.ts';
import { hex } from './packets.ts';
import { isAccountedFor, Survivors } from './state-divergence.ts';
import type { DataTree } from './tree.ts';

/**
 * Returns the reason why a snapshot cannot come from the ensemble that the destination was
 * replicated from, or undefined if it can. Used when the data directory was lost and the
 * destination's keys are the only evidence.
 *
 * The checkpoint's `index` is the last zxid written to the destination. Every node last written at
 * or before it must exist there, and every key there must match such a node, or one that was
 * changed or deleted since. Keys with a lease prove nothing, since they may have expired.
 */
export async function findDestinationDivergence(
  context: Context,
  snapshot: KeySnapshot,
  tree: DataTree,
  checkpoint: Checkpoint,
  signal: AbortSignal,
): Promise<string | undefined> {
  const { index, hasOtherWriters } = checkpoint;
  const isShared = !ownsAllKeys(checkpoint);
  const seeding = seedingProgressOf(checkpoint);
  // A destination that has failed over may lack any write.
  if (seeding?.succession !== undefined) return undefined;
  const { config, logger } = context;
  using client = await destinationCluster(context).connect();
  const filter = keyFilterOf(config);
  // The tree's nodes that the destination has, by slot (a node's ID in the tree).
  const presentSlots = new Set<number>();
  // Requires that at least one replicated node still exists in the ensemble.
  const survivors = new Survivors();
  const pages = targetPages({
    client: client.bulk,
    filter,
    after: '' as ByteString,
    keysOnly: false,
    retry: (what, attempt) => retry(attempt, { what, logger, signal }),
  });
  for await (const page of pages) {
    for (const [key, { value, lease }] of page) {
      const path = Buffer.from(filter.unmap(key), 'latin1');
      const node = tree.find(path);
      if (node !== undefined) presentSlots.add(node.slot);
      // Where other writers have keys too, only missing keys are evidence.
      if (lease !== 0n || isShared || (hasOtherWriters && node === undefined)) continue;
      survivors.count(node, index);
      if (isDubboDirectory(key, value)) continue;
      const isConsistent =
        node === undefined
          ? isAccountedFor(path, tree, index)
          : node.modified > index || tree.hasValue(path, value);
      if (!isConsistent)
        return `the standby's key ${JSON.stringify(key)} does not match the ensemble's tree at ${hex(index)}`;
    }
  }
  return (
    survivors.divergence(index) ?? (await findMissing(snapshot, tree, index, filter, presentSlots))
  );
}

/** Describes a persistent node, last written at or before `index`, that the destination lacks. */
async function findMissing(
  snapshot: KeySnapshot,
  tree: DataTree,
  index: number,
  filter: KeyFilter,
  presentSlots: ReadonlySet<number>,
): Promise<string | undefined> {
  for await (const rows of snapshot.rows()) {
    for (const { key, record } of rows) {
      if (record === undefined || record.lease !== 0n || record.modRevision > index) continue;
      const node = tree.find(Buffer.from(key, 'latin1'));
      const isReplicated = filter.map(key) !== undefined && node?.modified === record.modRevision;
      if (!isReplicated || presentSlots.has(node.slot)) continue;
      return `${JSON.stringify(key)} was written by transaction ${hex(record.modRevision)}, but is missing from the standby at ${hex(index)}`;
    }
  }
  return undefined;
}
