import { expect, test, vi } from 'vitest';
import { createLogger } from '../../../src/base/logger.ts';
import type { ByteString } from '../../../src/base/model/bytes.ts';
import { keyFilterOf } from '../../../src/config/key-filter.ts';
import { loadConfig } from '../../../src/config/load.ts';
import { LeaseTtlRestorer } from '../../../src/mirror/promote/lease-ttl-restorer.ts';
import { PromotionLeases } from '../../../src/mirror/promote/promotion-leases.ts';
import type { PromotionPipeline } from '../../../src/mirror/promote/promotion-pipeline.ts';
import { PERMITS } from '../../clusters/overwrite/permits.ts';
import { asWriter } from '../../kit/unguarded.ts';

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
      client: asWriter({ bulk: asWriter({ range: async () => ({ kvs: [] }) }) }),
      filter: keyFilterOf(config),
      leases: {
        has: () => true,
        isUnverified: () => false,
        ttlOf: (id: bigint) => atDestination.get(id),
      },
    },
  } as unknown as PromotionPipeline;
  const leases = new PromotionLeases({
    permit: PERMITS.promotion,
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

test.each([
  ['is restored', true, 'stopped'],
  ['cannot be restored', false, 'waiting'],
])('keepalives stop while the one recently renewed lease %s', async (_, canRestore, expected) => {
  const config = loadConfig({}, {});
  const renewedMsAgo = new Map([
    [1n, 100_000],
    [2n, 500],
  ]);
  using restore = vi.spyOn(LeaseTtlRestorer.prototype, 'restore');
  restore.mockImplementation(async function (this: LeaseTtlRestorer, raised) {
    if (canRestore) for (const [id, ttl] of raised) this.restored.set(id, 60 + ttl);
  });
  const atSource = [...renewedMsAgo.keys()].map(id => [id, { ttl: 10 }]);
  const replication = {
    storage: { state: { confirmedReader: { leases: () => atSource } } },
    destination: {
      client: asWriter({ bulk: asWriter({}) }),
      filter: keyFilterOf(config),
      leases: {
        has: () => true,
        isUnverified: () => false,
        ttlOf: () => config.leaseTtlFloor,
        msSinceRenewal: (id: bigint) => renewedMsAgo.get(id),
        mayBeRenewedWithin: (id: bigint, ms: number) => renewedMsAgo.get(id)! < ms,
        forget: vi.fn(),
        pause: vi.fn(),
      },
    },
  } as unknown as PromotionPipeline;
  const leases = new PromotionLeases({
    permit: PERMITS.promotion,
    replication,
    config,
    checkpointKey: 'checkpoint' as ByteString,
    graceSeconds: 0,
    logger: createLogger({ level: 'silent', format: 'json' }),
    retry: (_, attempt) => attempt(),
    // Any wait fails at once.
    signal: AbortSignal.abort('waiting'),
  });
  const outcome = await leases.stopKeepalives(true).then(() => 'stopped', String);
  expect(outcome).toBe(expected);
  expect(restore).toHaveBeenCalledWith([[2n, 10]], expect.any(Number));
});
