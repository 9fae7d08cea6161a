import { expect, test } from 'vitest';
import { createLogger } from '../../../src/base/logger.ts';
import { utf8ToByteString } from '../../../src/base/model/bytes.ts';
import { toLong } from '../../../src/etcd/client/int64.ts';
import { encodeSeatRecord } from '../../../src/mirror/ha/learner-record.ts';
import {
  type ReplicaSeatOptions,
  takeReplicaSeat,
} from '../../../src/sources/raft/ha/shared-learner.ts';

test('reports the backoff before adding a learner, so that the wait does not cause a takeover', async () => {
  const record = {
    destination: 5n,
    replicaId: 'other',
    memberId: 7n,
    peerUrls: ['http://10.0.0.2:2390'],
    handOver: undefined,
    fruitless: 7,
  };
  const voter = { ID: toLong(1n), peerURLs: ['http://10.1.0.1:2380'], isLearner: false };
  const stopped = new AbortController();
  const waits: number[] = [];
  const taking = takeReplicaSeat({
    client: {
      range: async () => ({
        header: { cluster_id: toLong(5n) },
        kvs: [{ value: encodeSeatRecord(record) }],
      }),
    },
    source: {
      range: async () => ({}),
      memberList: async () => ({ header: { cluster_id: toLong(1n) }, members: [voter] }),
    },
    recordKey: utf8ToByteString('seat'),
    replicaId: 'me',
    advertiseUrls: ['http://10.0.0.1:2390'],
    logger: createLogger({ level: 'silent', format: 'json' }),
    holds: () => false,
    lostSeat: undefined,
    isHurried: false,
    onWait: (delayMs: number) => {
      waits.push(delayMs);
      stopped.abort();
    },
    signal: stopped.signal,
  } as unknown as ReplicaSeatOptions);
  await expect(taking).rejects.toThrow('aborted');
  expect(waits).toEqual([60_000]);
});
