import { expect, test } from 'vitest';
import { SyncerError } from '../../../src/base/errors/errors.ts';
import { type OrPromoteOptions, replicateOrPromote } from '../../../src/mirror/or-promote.ts';

test('a source error in the first run hands a waiting promotion the cluster ID learned since', async () => {
  const failure = new SyncerError('SOURCE_UNAUTHORISED', 'refused');
  let stored: bigint | undefined;
  const offered: bigint[] = [];
  const options = {
    signal: new AbortController().signal,
    clusterId: async () => stored,
    replicate: async () => {
      stored = 7n;
      throw failure;
    },
    promotions: {
      refuseEmptyDataDir: () => undefined,
      shouldSeekSeatAgain: () => false,
      explainEmptyDataDir: (error: unknown) => error,
      beginWithoutSeat: (_: unknown, clusterId: bigint) => void offered.push(clusterId),
    },
  };
  await expect(replicateOrPromote(options as unknown as OrPromoteOptions)).rejects.toBe(failure);
  expect(offered).toEqual([7n]);
});
