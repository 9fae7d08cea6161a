import { expect, test } from 'vitest';
import { createLogger } from '../../../../src/base/logger.ts';
import { utf8ToByteString } from '../../../../src/base/model/bytes.ts';
import { toLong } from '../../../../src/etcd/client/int64.ts';
import { encodeLearnerRecord } from '../../../../src/mirror/ha/learner-record.ts';
import {
  acquireSharedLearner,
  type SharedLearnerOptions,
} from '../../../../src/mirror/sources/raft/ha/shared-learner.ts';

test('reports the backoff before adding a learner, so that the wait does not cause a takeover', async () => {
  const record = {
    destination: 5n,
    instanceId: 'other',
    memberId: 7n,
    peerUrls: ['http://10.0.0.2:2390'],
    handOver: undefined,
    fruitless: 7,
  };
  const voter = { ID: toLong(1n), peerURLs: ['http://10.1.0.1:2380'], isLearner: false };
  const stopped = new AbortController();
  const waits: number[] = [];
  const taking = acquireSharedLearner({
    client: {
      range: async () => ({
        header: { cluster_id: toLong(5n) },
        kvs: [{ value: encodeLearnerRecord(record) }],
      }),
    },
    source: {
      range: async () => ({}),
      memberList: async () => ({ header: { cluster_id: toLong(1n) }, members: [voter] }),
    },
    recordKey: utf8ToByteString('seat'),
    instanceId: 'me',
    advertiseUrls: ['http://10.0.0.1:2390'],
    logger: createLogger({ level: 'silent', format: 'json' }),
    hasEntry: () => false,
    lostLearnerId: undefined,
    isUrgent: false,
    onWait: (delayMs: number) => {
      waits.push(delayMs);
      stopped.abort();
    },
    signal: stopped.signal,
  } as unknown as SharedLearnerOptions);
  await expect(taking).rejects.toThrow('aborted');
  expect(waits).toEqual([60_000]);
});
