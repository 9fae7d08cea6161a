import { expect, test } from 'vitest';
import { utf8ToByteString as bytes } from '../../../../src/base/model/bytes.ts';
import { KeyFilter } from '../../../../src/base/model/key-filter.ts';
import {
  checkpointKey,
  encodeCheckpoint,
  filterHash,
} from '../../../../src/checkpoint/checkpoint.ts';
import { commonPrefixOf } from '../../../../src/checkpoint/scope.ts';
import type { Checkpoint, Promoted } from '../../../../src/checkpoint/types.ts';
import { encodePrimaryRecord, primaryKey } from '../../../../src/clusters/primary/record.ts';
import type { EtcdClient } from '../../../../src/etcd/client/etcd-client.ts';
import { toLong } from '../../../../src/etcd/client/int64.ts';
import { permitAcquire } from '../../../../src/mirror/writer/seeding/on-nonempty.ts';
import { type CheckpointFields, checkpointWith, seedingAt } from '../../../checkpoint/build.ts';

const PREFIX = bytes('__etcd_syncer__/');
const [SOURCE, OTHER, DESTINATION] = [1n, 2n, 0xdn];
const PROMOTED: Promoted = {
  kind: 'promoted',
  atMs: 1,
  isComplete: true,
  highestRevision: 5,
  openMs: 2,
  bumpTo: undefined,
  leaseGrace: 0,
  areLeasesSettled: true,
};

type Row = readonly [key: string, value: Uint8Array];

function filterOf(...prefixes: string[]): KeyFilter {
  const selection = { prefixes: prefixes.map(bytes), excludePrefixes: [], destPrefix: undefined };
  return new KeyFilter({ ...selection, checkpointPrefix: PREFIX });
}

const [ALL, APP, WEB] = [filterOf(), filterOf('/app/'), filterOf('/web/')];

function other(filter: KeyFilter, change: CheckpointFields = {}): Row {
  const policy = { filter: filterHash(filter), prefix: commonPrefixOf(filter) };
  const checkpoint = checkpointWith({ clusterId: OTHER, index: 9, ...policy, ...change });
  return [checkpointKey(PREFIX, OTHER), encodeCheckpoint(checkpoint)];
}

function primaryOver(standby: bigint): Row {
  const roles = { primary: DESTINATION, standby };
  const record = { ...roles, epoch: 3, cause: 'promotion', isOpen: true } as const;
  return [primaryKey(PREFIX, roles), encodePrimaryRecord(record)];
}

/** A destination that has the key /app/k, and these. */
function acquire(mode: 'merge' | 'prune', filter: KeyFilter, rows: Row[], found?: Checkpoint) {
  const all = [['/app/k', Buffer.from('v')] as const, ...rows]
    .map(([key, value]) => ({ key: Buffer.from(key), value, version: toLong(1n) }))
    .sort((a, b) => Buffer.compare(a.key, b.key));
  const range = async ({ key, range_end: end }: { key: Buffer; range_end?: Buffer }) => ({
    header: { cluster_id: toLong(DESTINATION) },
    kvs: all.filter(row =>
      end?.length
        ? row.key.compare(key) >= 0 && (end[0] === 0 || row.key.compare(end) < 0)
        : row.key.equals(key),
    ),
  });
  const client = { range, leaseTimeToLive: async () => ({}) } as unknown as EtcdClient;
  return permitAcquire(found, { client, filter, clusterId: SOURCE }, { onNonempty: mode });
}

const OVERRULE = '`etcd-syncer resync --force --cluster-id=d`';

test.each<[string, ('merge' | 'prune')[], KeyFilter, Row, string]>([
  ['a former source ID', ['merge', 'prune'], ALL, other(ALL), '`etcd-syncer resync`'],
  ['a promotion', ['merge', 'prune'], APP, other(APP, { stage: PROMOTED }), OVERRULE],
  ['a promotion without its checkpoint', ['merge', 'prune'], APP, primaryOver(SOURCE), OVERRULE],
  ["another pair's keys", ['prune'], ALL, other(APP), OVERRULE],
  ["another pair's primary", ['prune'], ALL, primaryOver(OTHER), OVERRULE],
])('the option alone does not overrule %s', async (_, modes, filter, row, command) => {
  for (const mode of modes)
    await expect(acquire(mode, filter, [row])).rejects.toMatchObject({
      code: 'DEST_CHECKPOINT_FOREIGN',
      message: expect.stringContaining(command),
    });
});

test.each<[string, 'merge' | 'prune', KeyFilter, Row[]]>([
  ['keys without an owner', 'prune', ALL, []],
  ['keys beside another pair', 'prune', APP, [other(WEB)]],
  ['a source that `resync` has replaced', 'prune', ALL, [other(ALL, { successor: 3n })]],
  ['a shared destination', 'merge', ALL, [other(APP)]],
  ["a copier's prefix at another pair's primary", 'prune', APP, [primaryOver(OTHER)]],
  ['a copier at a promoted mirror', 'merge', APP, [other(ALL, { stage: PROMOTED })]],
])('%s: %s compares the keys, so that they are saved', async (_, mode, filter, rows) => {
  expect((await acquire(mode, filter, rows)).seeding).toMatchObject({ index: 0, foreign: true });
});

test('an empty range needs no comparison, whatever else the destination has', async () => {
  expect((await acquire('prune', WEB, [other(WEB)])).seeding).toBeUndefined();
});

test("after the operator's resync, new prefixes may cover another pair's keys", async () => {
  const own = checkpointWith({ clusterId: SOURCE, index: 4, filter: filterHash(WEB) });
  await expect(acquire('prune', ALL, [other(APP)], own)).rejects.toMatchObject({
    code: 'DEST_CHECKPOINT_FOREIGN',
  });
  const stage = seedingAt({ index: 0, term: 0, reached: bytes(''), base: 'destination' });
  const resynced = checkpointWith({ index: 0, filter: filterHash(WEB), history: 7, stage });
  expect((await acquire('prune', ALL, [other(APP)], resynced)).seeding?.foreign).toBe(true);
});
