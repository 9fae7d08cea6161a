import { ok } from 'node:assert';
import type { World } from './world.ts';

/** The highest record in either cluster names the primary. It is decoded without the product's code. */
export async function assertPrimaryRecord(world: World): Promise<void> {
  const { primary, standby, isPromoted, sites } = world;
  const id = await primary.any.clusterId();
  const range = {
    key: Buffer.from('__etcd_syncer__/primary/'),
    range_end: Buffer.from('__etcd_syncer__/primary0'),
  };
  const records: { epoch: number; primary: string; standby: string; open: boolean }[] = [];
  // An old source may be fenced.
  for (const site of isPromoted ? [primary] : [primary, standby]) {
    const { kvs } = await site.any.call<{ kvs: { value: Buffer }[] }>('KV/Range', range);
    records.push(...kvs.map(({ value }) => JSON.parse(String(value))));
  }
  const [winner] = records
    .filter(each => [each.primary, each.standby].includes(id))
    .sort((a, b) => b.epoch - a.epoch);
  ok(
    winner === undefined
      ? primary === sites[0] && !isPromoted
      : winner.primary === id && winner.open,
    `cluster ${id} is the primary, but the records are ${JSON.stringify(records)}`,
  );
}
