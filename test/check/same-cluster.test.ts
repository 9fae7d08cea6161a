import { expect, test } from 'vitest';
import { createLogger } from '../../src/base/logger.ts';
import { utf8ToByteString as bytes } from '../../src/base/model/bytes.ts';
import { KeyFilter } from '../../src/base/model/key-filter.ts';
import { Check } from '../../src/check/check.ts';
import { encodeCheckpoint } from '../../src/checkpoint/checkpoint.ts';
import { REPLICATING } from '../../src/checkpoint/stage.ts';
import type { EtcdClient } from '../../src/etcd/client/etcd-client.ts';
import { toLong } from '../../src/etcd/client/int64.ts';
import { checkpointWith, seedingAt } from '../checkpoint/build.ts';

const CLUSTER_ID = 0xf00dn;
const PREFIX = bytes('__etcd_syncer__/');

/**
 * The checkpoint of a destination that is loading a snapshot. A check that accepts the cluster as a
 * destination stops there, with CHECK_NO_PAIR.
 */
function heldBy(writer: string): Uint8Array {
  const seeding = { index: 9, term: 1, reached: bytes(''), base: 'state' } as const;
  const position = { clusterId: CLUSTER_ID, index: 5, term: 1, revision: 7 };
  const stage = seeding ? seedingAt(seeding) : REPLICATING;
  return encodeCheckpoint(checkpointWith({ ...position, writer, stage }));
}

/** A cluster that is empty except for an optional checkpoint. */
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
    nonemptyRules: { onNonempty: 'refuse' },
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
  ["both have the same writer's checkpoint", heldBy('us'), heldBy('us'), 'SAME_CLUSTER'],
  ['only the standby has a checkpoint', undefined, heldBy('us'), 'CHECK_NO_PAIR'],
  ['the source has its own promotion record', heldBy('before'), heldBy('us'), 'CHECK_NO_PAIR'],
  [
    "the source's checkpoint was overwritten manually",
    Buffer.from('by hand'),
    heldBy('us'),
    'CHECK_NO_PAIR',
  ],
])(
  'tells a clone from the same cluster when the cluster IDs match and %s',
  async (_, source, destination, code) => {
    await expect(check(source, destination)).rejects.toMatchObject({ code });
  },
);
