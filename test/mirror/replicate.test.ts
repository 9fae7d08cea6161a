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
      withConnectTimeout: async () => {
        stored = 7n;
        throw failure;
      },
      refuseEmptyDataDir: () => undefined,
      shouldReconnect: () => false,
      beginOffline: (_: unknown, clusterId: bigint) => void offered.push(clusterId),
    },
  };
  const replication = new Replication(
    context as unknown as RunContext,
    options as unknown as ReplicationOptions,
  );
  await expect(replication.run()).rejects.toBe(failure);
  expect(offered).toEqual([7n]);
});

test('a failure that the source can repair does not turn a stop into an error', async () => {
  const stop = new AbortController();
  const context = { config: { dataDir: { clusterId: async () => undefined } } };
  const recover = async () => stop.signal.throwIfAborted();
  const options = {
    stopping: stop.signal,
    driver: { activate: () => ({ release: async () => undefined, recover }) },
    source: {},
    promoter: {
      refuseEmptyDataDir: () => undefined,
      withConnectTimeout: async () => {
        stop.abort('stopped');
        throw new SyncerError('LOG_LOST', 'lost');
      },
    },
  };
  const replication = new Replication(
    context as unknown as RunContext,
    options as unknown as ReplicationOptions,
  );
  await expect(replication.run()).rejects.toBe('stopped');
});
