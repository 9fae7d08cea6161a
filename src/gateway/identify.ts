import type { Side } from '../base/model/side.ts';
import { SIDES } from '../base/model/side.ts';
import {
  type ClusterView,
  decidePrimary,
  otherSide,
  type PairView,
  unseen,
  withoutSwitchedSource,
} from '../clusters/primary/decide.ts';
import { type BySide, bySide, type Memory } from './memory.ts';
import { followerIn } from './pairs.ts';

/* Decides whether the clusters that respond are those of the pair. Pure. */

/** What each cluster says now; undefined if none of its members can be read. */
export type Readings = BySide<ClusterView | undefined>;

/** Returns the memory with the IDs of the clusters that belong to the pair. */
export function identify(memory: Memory, readings: Readings): Memory {
  const answers = bySide(side => readings[side] ?? unseen(memory.ids[side]));
  const pair = withoutSwitchedSource(answers);
  const ids = bySide(side => pair[side].clusterId);
  const isExpected = (side: Side): boolean =>
    ids[side] === undefined || ids[side] === (expectedId(memory, side) ?? ids[side]);
  if (SIDES.every(isExpected)) return { ...memory, ids };
  // A restore changes a cluster's ID, but an unrelated cluster at its address looks the same. It
  // takes an act of the operator to tell them apart: a new record, or replication between the two.
  const { record } = decidePrimary(pair);
  const isRecorded =
    record !== undefined && record.epoch > (memory.namedPrimary?.record.epoch ?? 0);
  if (isRecorded) return { ids };
  return (
    adoptReplicating(memory, pair, SIDES.some(isExpected)) ?? {
      ...memory,
      ids: bySide(side => (isExpected(side) ? ids[side] : memory.ids[side])),
    }
  );
}

/** Chooses among the clusters that respond at one side's endpoints. */
export function chooseCluster(
  found: readonly bigint[],
  memory: Memory,
  side: Side,
): bigint | undefined {
  const expected = expectedId(memory, side);
  if (expected !== undefined && found.includes(expected)) return expected;
  const ids = new Set<bigint | undefined>(found);
  if (ids.size > 1) ids.delete(memory.ids[otherSide(side)]);
  return ids.size === 1 ? [...ids][0] : undefined;
}

export function expectedId({ ids, namedPrimary }: Memory, side: Side): bigint | undefined {
  return ids[side] ?? namedPrimary?.record[namedPrimary.primary === side ? 'primary' : 'standby'];
}

/** Accepts new IDs if one cluster is the other's standby, and that leaves the roles as they were. */
function adoptReplicating(memory: Memory, pair: PairView, keepsOne: boolean): Memory | undefined {
  const { namedPrimary } = memory;
  const ids = bySide(side => pair[side].clusterId);
  const follower = followerIn(pair);
  if (follower === undefined) return undefined;
  const [primary, standby] = [ids[otherSide(follower)], ids[follower]];
  if (primary === undefined || standby === undefined) return undefined;
  if (namedPrimary === undefined) return { ids };
  if (!keepsOne) return undefined;
  if (namedPrimary.primary !== follower)
    return {
      ids,
      namedPrimary: { ...namedPrimary, record: { ...namedPrimary.record, primary, standby } },
    };
  // While one ID was unknown, a record of another pair in a chain could pass for this pair's.
  return SIDES.some(side => memory.ids[side] === undefined) ? { ids } : undefined;
}
