import { expect, test } from 'vitest';
import { createLogger } from '../../../src/base/logger.ts';
import { utf8ToByteString as bytes } from '../../../src/base/model/bytes.ts';
import { KeyFilter } from '../../../src/base/model/key-filter.ts';
import type { EtcdClient } from '../../../src/etcd/client/etcd-client.ts';
import { toLong } from '../../../src/etcd/client/int64.ts';
import { Check } from '../../../src/mirror/check/check.ts';
import { encodeCheckpoint } from '../../../src/mirror/writer/checkpoint.ts';
import type { Checkpoint } from '../../../src/mirror/writer/types.ts';

const CLUSTER_ID = 0xf00dn;
const PREFIX = bytes('__etcd_syncer__/');

/** A destination on its way to a snapshot: a check that takes it for one ends there. */
function heldBy(writer: string): Uint8Array {
  const seeding = { index: 9, term: 1, reached: bytes(''), base: 'state' } as const;
  const position = { clusterId: CLUSTER_ID, index: 5, term: 1, revision: 7, partsDone: 0 };
  const checkpoint: Checkpoint = { ...position, writer, seeding };
  return encodeCheckpoint(checkpoint);
}

/** A cluster that holds nothing but a checkpoint, or not even that. */
function clusterWith(value: Uint8Array | undefined): EtcdClient {
  const header = { cluster_id: toLong(CLUSTER_ID) };
  const client = {
    status: async () => ({ header }),
    range: async () => ({
      header,
      kvs: value === undefined ? [] : [{ value, version: toLong(1n) }],
    }),
  };
  return client as unknown as EtcdClient;
}

async function check(
  source: Uint8Array | undefined,
  destination: Uint8Array | undefined,
): Promise<void> {
  const filter = { prefixes: [], excludePrefixes: [], destPrefix: undefined };
  const comparison = new Check({
    source: clusterWith(source),
    destination: clusterWith(destination),
    filter: new KeyFilter({ ...filter, checkpointPrefix: PREFIX }),
    checkpointPrefix: PREFIX,
    onlyPrefix: bytes(''),
    withValues: true,
    withLeases: false,
    withAuth: false,
    keptUsers: [],
    onNonempty: 'refuse',
    limit: 1,
    share: 1,
    seed: 0,
    waitMs: -1,
    maxRate: 0,
    maxLoad: 1,
    isBehind: async () => false,
    confirmedIndex: async () => undefined,
    logger: createLogger({ level: 'fatal', format: 'json' }),
    signal: new AbortController().signal,
  });
  await comparison.run();
}

test.each([
  ['neither has a checkpoint', undefined, undefined, 'SAME_CLUSTER'],
  ['both have that of one writer', heldBy('us'), heldBy('us'), 'SAME_CLUSTER'],
  ['the standby alone has one', undefined, heldBy('us'), 'CHECK_NO_PAIR'],
  ['the source has the mark of its promotion', heldBy('before'), heldBy('us'), 'CHECK_NO_PAIR'],
  ['the source was taken by hand', Buffer.from('by hand'), heldBy('us'), 'CHECK_NO_PAIR'],
])('one cluster ID, and %s', async (_, source, destination, code) => {
  await expect(check(source, destination)).rejects.toMatchObject({ code });
});
