import { expect, test, vi } from 'vitest';
import { createLogger } from '../../../src/base/logger.ts';
import { utf8ToByteString } from '../../../src/base/model/bytes.ts';
import type { EtcdClient } from '../../../src/etcd/client/etcd-client.ts';
import { Leadership } from '../../../src/mirror/ha/leadership.ts';
import { useFakeClock } from '../../kit/clock.ts';

test('revokes the lease only once, however often an instance resigns', async () => {
  useFakeClock();
  const leaseRevoke = vi.fn(async () => undefined);
  const leadership = new Leadership(
    {
      client: { leaseRevoke } as unknown as EtcdClient,
      key: utf8ToByteString('leader'),
      instance: { id: 'a', name: 'a', url: 'http://a' },
      ttlSeconds: 5,
      logger: createLogger({ level: 'silent', format: 'json' }),
    },
    { leaseId: 7n, createRevision: 3, grantedAtMs: performance.now(), ttlSeconds: 5 },
  );
  expect(leadership.isHeld).toBe(true);
  await Promise.all([leadership.resign(), leadership.resign()]);
  await leadership.resign();
  expect(leadership.isHeld).toBe(false);
  expect(leaseRevoke).toHaveBeenCalledOnce();
});
