import { expect, test } from 'vitest';
import { utf8ToByteString as bytes } from '../../../../src/base/model/bytes.ts';
import { KeyFilter } from '../../../../src/base/model/key-filter.ts';
import {
  checkpointKey,
  encodeCheckpoint,
  filterHash,
} from '../../../../src/checkpoint/checkpoint.ts';
import type { Checkpoint } from '../../../../src/checkpoint/types.ts';
import type { EtcdClient } from '../../../../src/etcd/client/etcd-client.ts';
import { toLong } from '../../../../src/etcd/client/int64.ts';
import { neededSeeding } from '../../../../src/mirror/writer/seeding/on-nonempty.ts';
import { type CheckpointFields, checkpointWith } from '../../../checkpoint/build.ts';

const PREFIX = bytes('__etcd_syncer__/');
const filter = new KeyFilter({
  prefixes: [],
  excludePrefixes: [],
  destPrefix: undefined,
  checkpointPrefix: PREFIX,
});
const EXISTING = checkpointWith({ clusterId: 2n, index: 9, term: 2, revision: 5 });

function destinationWith(checkpoint: Checkpoint): EtcdClient {
  const key = Buffer.from(checkpointKey(PREFIX, checkpoint.clusterId));
  const row = { key, value: encodeCheckpoint(checkpoint), version: toLong(3n) };
  return { range: async () => ({ kvs: [row] }) } as unknown as EtcdClient;
}

test('does not merge keys replicated under a former source cluster ID as if they were foreign', async () => {
  const merge = async (change: CheckpointFields) =>
    await neededSeeding(
      undefined,
      destinationWith(checkpointWith({ ...EXISTING, ...change })),
      filter,
      { onNonempty: 'merge' },
    );
  const mark = filterHash(filter);
  await expect(merge({ filter: mark })).rejects.toMatchObject({ code: 'DEST_CHECKPOINT_FOREIGN' });
  expect(await merge({ filter: 'of other prefixes' })).toBeUndefined();
  expect(await merge({ filter: mark, successor: 3n })).toBeUndefined();
});
