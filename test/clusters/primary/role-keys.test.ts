import { expect, test } from 'vitest';
import { SyncerError } from '../../../src/base/errors/errors.ts';
import { prefixOfPromotionKey, readClusterView } from '../../../src/clusters/primary/read.ts';
import { encodePrimaryRecord, primaryKey } from '../../../src/clusters/primary/record.ts';
import type { EtcdClient } from '../../../src/etcd/client/etcd-client.ts';
import { toLong } from '../../../src/etcd/client/int64.ts';
import { A, B, names } from './views.ts';

const COMPACTED = 'etcdserver: mvcc: required revision has been compacted';
const ROWS = [
  { key: Buffer.from('p/a/ttls/0'), value: Buffer.alloc(1) },
  { key: Buffer.from('p/primary/a-b'), value: encodePrimaryRecord(names(B, A, 5)) },
];

test.each([
  ['leaves out the TTL pages', false, ['p/primary/a-b at 7']],
  ['survives a compaction between its reads', true, ['p/primary/a-b at 7', 'p/ at 0']],
])("a cluster's view %s", async (_, isCompacted, expected) => {
  const header = { cluster_id: toLong(B), revision: toLong(7) };
  const fetched: string[] = [];
  const range = async ({ key = new Uint8Array(), keys_only = false, revision = 0 }) => {
    if (keys_only) return { header, kvs: ROWS.map(row => ({ key: row.key })) };
    const name = Buffer.from(key).toString();
    fetched.push(`${name} at ${revision}`);
    if (isCompacted && revision > 0)
      throw new SyncerError('DEST_UNREACHABLE', COMPACTED, { etcd: COMPACTED });
    return { header, kvs: ROWS.filter(row => row.key.includes(name)) };
  };
  const view = await readClusterView({ range } as unknown as EtcdClient, 'p/', { members: [] });
  expect(view).toMatchObject({ clusterId: B, records: [{ epoch: 5 }] });
  expect(fetched).toEqual(expected);
});

test.each([
  [A, B],
  [B, A],
])("a record's key reveals the checkpoint prefix at primary %s", (primary, standby) => {
  const key = primaryKey('/ops/', { primary, standby });
  expect(prefixOfPromotionKey(key, primary)).toBe('/ops/');
  expect(prefixOfPromotionKey(key, 0xcn)).toBeUndefined();
});
