import { expect, test } from 'vitest';
import type { ErrorCode } from '../../../src/base/errors/error-codes.ts';
import { SyncerError } from '../../../src/base/errors/errors.ts';
import { encodeCheckpoint } from '../../../src/checkpoint/checkpoint.ts';
import type { EtcdClient } from '../../../src/etcd/client/etcd-client.ts';
import { checkDestinationRevision } from '../../../src/mirror/preflight/destination.ts';
import { checkpointWith } from '../../checkpoint/build.ts';

type Config = Parameters<typeof checkDestinationRevision>[0];

const CHECKPOINT = checkpointWith({ clusterId: 0xan, index: 0, term: 0, revision: 1 });

/** Checks against a destination whose checkpoint is from before the first copy. */
function check(rangeError: ErrorCode) {
  const value = encodeCheckpoint(CHECKPOINT);
  const kvs = [{ key: Buffer.from('/checkpoints/a'), value }];
  const destination = { range: async () => ({ header: { revision: 2 }, kvs }) };
  const source = {
    range: () => Promise.reject(new SyncerError(rangeError, 'refused')),
    readKeys: async () => ({ header: { revision: 801 } }),
  };
  const config = { checkpointPrefix: '/checkpoints/' } as Config;
  return checkDestinationRevision(
    config,
    source as unknown as EtcdClient,
    destination as unknown as EtcdClient,
  );
}

test("reports the source's revision to a user who may not read the checkpoint prefix", async () => {
  expect((await check('SOURCE_PERMISSION')).text).toContain("not above the primary's (801)");
});

test("does not report a checkpoint's revision as that of an unreachable source", async () => {
  expect(await check('SOURCE_UNREACHABLE')).toMatchObject({ state: 'unknown' });
});
