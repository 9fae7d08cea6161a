// @module-tag ci

import { Etcd3 } from 'etcd3';
import { expect, test } from 'vitest';
import { binariesFor } from '../kit/binaries.ts';
import { Pair } from '../kit/pair.ts';

const programs = await binariesFor('3.6');
const RAISED = ['--max-txn-ops=6000', '--max-request-bytes=3000000'];

test.each([
  ['whole if the destination accepts it', RAISED, false],
  ['in parts otherwise', [], true],
])('a transaction above the default limits is written %s', async (_, destinationFlags, isSplit) => {
  await using pair = await Pair.start({
    ...{ source: programs, destination: programs },
    ...{ sourceFlags: RAISED, destinationFlags },
  });
  pair.syncer.start();
  await pair.syncer.caughtUp();
  const client = new Etcd3({ hosts: pair.source.endpoints });
  const success = Array.from({ length: 5_000 }, (_, i) => ({
    request_put: { key: Buffer.from(`key-${i}`), value: Buffer.alloc(400) },
  }));
  await client.kv.txn({ success }).finally(() => client.close());
  expect(await pair.settledDifferences()).toEqual([]);
  expect(pair.syncer.output.includes('DEST_ENTRY_SPLIT')).toBe(isSplit);
});
