import { expect, test } from 'vitest';
import { SyncerError } from '../../../src/base/errors/errors.ts';
import { encodeCheckpoint } from '../../../src/checkpoint/checkpoint.ts';
import type { Checkpoint } from '../../../src/checkpoint/types.ts';
import type { EtcdClient } from '../../../src/etcd/client/etcd-client.ts';
import { toLong } from '../../../src/etcd/client/int64.ts';
import { checkOtherSyncers } from '../../../src/mirror/preflight/destination.ts';
import { type CheckpointFields, checkpointWith } from '../../checkpoint/build.ts';

const SOURCE = 0xan;
const DESTINATION = 0xbn;
const config = { checkpointPrefix: 'sync/', destIsClone: false };
const promoted = {
  kind: 'promoted' as const,
  atMs: 1,
  isComplete: true,
  highestRevision: 1,
  openMs: 1,
  bumpTo: undefined,
  leaseGrace: 1,
  areLeasesSettled: true,
};

function checkpointOf(clusterId: bigint, more: CheckpointFields = {}): Checkpoint {
  return checkpointWith({ clusterId, index: 9, term: 1, revision: 9, ...more });
}

/** A cluster with these checkpoints and the learner record that HA instances store next to each. */
function clusterOf(id: bigint, checkpoints: readonly Checkpoint[]): Pick<EtcdClient, 'range'> {
  const kvs = checkpoints.flatMap(checkpoint => {
    const key = `sync/${checkpoint.clusterId.toString(16)}`;
    return [
      { key: Buffer.from(key), value: encodeCheckpoint(checkpoint) },
      { key: Buffer.from(`${key}/seat`), value: Buffer.from('{}') },
    ];
  });
  const range = async ({ key, range_end }: { key: Buffer; range_end?: Buffer }) => ({
    header: { cluster_id: toLong(id) },
    kvs: kvs.filter(kv => range_end !== undefined || kv.key.equals(key)),
  });
  return { range } as unknown as Pick<EtcdClient, 'range'>;
}

test.each([
  ['none', [], [checkpointOf(SOURCE)], { state: 'ok' }],
  [
    'another source',
    [],
    [checkpointOf(SOURCE), checkpointOf(0xcn)],
    { code: 'DEST_SHARED', state: 'warning', text: expect.stringContaining('cluster c') },
  ],
  ['one that was promoted', [], [checkpointOf(0xcn, { stage: promoted })], { state: 'ok' }],
  [
    'the reverse direction',
    [checkpointOf(DESTINATION)],
    [],
    { code: 'PAIR_REVERSED', state: 'error' },
  ],
  [
    'the reverse direction after a promotion',
    [checkpointOf(DESTINATION)],
    [checkpointOf(SOURCE, { stage: promoted })],
    { state: 'ok' },
  ],
  [
    'a reverse direction that was promoted',
    [checkpointOf(DESTINATION, { stage: promoted })],
    [],
    { state: 'ok' },
  ],
  [
    'a loop through a third cluster',
    [checkpointOf(0xcn, { upstream: [0xdn, DESTINATION] })],
    [],
    { code: 'PAIR_REVERSED', state: 'error', text: expect.stringContaining('through cluster c') },
  ],
  [
    'a chain that starts at another cluster',
    [checkpointOf(0xcn, { upstream: [0xdn] })],
    [],
    { state: 'ok' },
  ],
] as const)('checks for other pairs: %s', async (_, atSource, atDestination, finding) => {
  const source = clusterOf(SOURCE, atSource);
  const destination = clusterOf(DESTINATION, atDestination);
  expect(await checkOtherSyncers(config, source, destination, SOURCE)).toMatchObject([finding]);
});

test('ignores a checkpoint key that was written manually or by a later release', async () => {
  const key = Buffer.from('sync/b');
  const range = async () => ({
    header: { cluster_id: toLong(DESTINATION) },
    kvs: [{ key, value: Buffer.from('used by hand') }],
  });
  const both = { range } as unknown as Pick<EtcdClient, 'range'>;
  expect(await checkOtherSyncers(config, both, both, SOURCE)).toMatchObject([{ state: 'ok' }]);
});

test('with --dest-is-clone, accepts a chain that ends at a clone of its first cluster', async () => {
  const source = clusterOf(SOURCE, [checkpointOf(DESTINATION)]);
  const destination = clusterOf(DESTINATION, []);
  const found = await checkOtherSyncers(
    { ...config, destIsClone: true },
    source,
    destination,
    SOURCE,
  );
  expect(found).toMatchObject([{ state: 'ok' }]);
});

test.each(['SOURCE_PERMISSION', 'SOURCE_UNAUTHORISED'] as const)(
  'skips the check if the user may not read the source: %s',
  async code => {
    const refused = async () => {
      throw new SyncerError(code, 'refused');
    };
    const source = { range: refused } as unknown as Pick<EtcdClient, 'range'>;
    const found = await checkOtherSyncers(config, source, clusterOf(DESTINATION, []), SOURCE);
    expect(found).toMatchObject([{ state: 'ok' }, { state: 'skipped' }]);
  },
);
