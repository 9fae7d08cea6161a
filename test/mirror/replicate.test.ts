import { expect, test } from 'vitest';
import { SyncerError } from '../../src/base/errors/errors.ts';
import type { RunContext } from '../../src/config/context.ts';
import { Replication, type ReplicationOptions } from '../../src/mirror/replicate.ts';

test('a source error in the first run hands a waiting promotion the cluster ID learned since', async () => {
  const failure = new SyncerError('SOURCE_UNAUTHORISED', 'refused');
  let stored: bigint | undefined;
  const offered: bigint[] = [];
  const context = { config: { dataDir: { clusterId: async () => stored } } };
  const options = {
    stopping: new AbortController().signal,
    driver: { activate: () => ({ release: async () => undefined }) },
    source: {},
    promoter: {
      limitSeatSearch: async () => {
        stored = 7n;
        throw failure;
      },
      refuseEmptyDataDir: () => undefined,
      shouldSeekSeatAgain: () => false,
      explainEmptyDataDir: (error: unknown) => error,
      beginWithoutSeat: (_: unknown, clusterId: bigint) => void offered.push(clusterId),
    },
  };
  const replication = new Replication(
    context as unknown as RunContext,
    options as unknown as ReplicationOptions,
  );
  await expect(replication.run()).rejects.toBe(failure);
  expect(offered).toEqual([7n]);
});
