import { expect, test } from 'vitest';
import { createLogger } from '../../../src/base/logger.ts';
import type { ByteString } from '../../../src/base/model/bytes.ts';
import { keyFilterOf } from '../../../src/config/key-filter.ts';
import { loadConfig } from '../../../src/config/load.ts';
import { PromotionLeases } from '../../../src/mirror/promote/promotion-leases.ts';
import type { PromotionPipeline } from '../../../src/mirror/promote/promotion-pipeline.ts';

test('recognizes leases whose source TTL an interrupted promotion already restored', async () => {
  const config = loadConfig({}, {});
  const atSource = new Map([
    [1n, { ttl: 60 }],
    [2n, { ttl: 60 }],
    [3n, { ttl: 3_600 }],
  ]);
  const atDestination = new Map([
    [1n, 60],
    [2n, config.leaseTtlFloor],
    [3n, 3_600],
  ]);
  const replication = {
    storage: { state: { confirmedReader: { leases: () => atSource } } },
    destination: {
      client: { bulk: { range: async () => ({ kvs: [] }) } },
      filter: keyFilterOf(config),
      leases: {
        has: () => true,
        isUnverified: () => false,
        ttlOf: (id: bigint) => atDestination.get(id),
      },
    },
  } as unknown as PromotionPipeline;
  const leases = new PromotionLeases({
    replication,
    config,
    checkpointKey: 'checkpoint' as ByteString,
    graceSeconds: 300,
    logger: createLogger({ level: 'silent', format: 'json' }),
    retry: (_, attempt) => attempt(),
    signal: new AbortController().signal,
  });
  await leases.renewUnseen();
  expect([...leases.restored]).toEqual([[1n, 60]]);
});
