import { EventEmitter } from 'node:events';
import { expect, onTestFinished, test, vi } from 'vitest';
import { createLogger } from '../../../src/base/logger.ts';
import { utf8ToByteString } from '../../../src/base/model/bytes.ts';
import type { EtcdClient } from '../../../src/etcd/client/etcd-client.ts';
import type { OwnLease } from '../../../src/etcd/client/own-writes.ts';
import { lastLeaderKey } from '../../../src/mirror/ha/leader-key.ts';
import { Leadership } from '../../../src/mirror/ha/leadership.ts';
import { useFakeClock } from '../../kit/clock.ts';

const KEY = utf8ToByteString('leader');
const SELF = { id: 'a', name: 'a', url: 'http://a' };
const OTHER = { id: 'b', name: 'b', url: 'http://b' };

/** Stops the clock, and returns a leadership whose lease has just been granted for 5 s. */
function leadershipWith(client: object): Leadership {
  useFakeClock();
  const leadership = new Leadership(
    {
      client: { revokeOwnLease: async () => undefined, ...client } as unknown as EtcdClient,
      key: KEY,
      instance: SELF,
      ttlSeconds: 5,
      logger: createLogger({ level: 'silent', format: 'json' }),
    },
    { leaseId: 7n as OwnLease, createRevision: 3, grantedAtMs: performance.now(), ttlSeconds: 5 },
  );
  onTestFinished(() => leadership.resign());
  return leadership;
}

function rangeOf(instance: object) {
  return { kvs: [{ value: Buffer.from(JSON.stringify(instance)), create_revision: 3 }] };
}

test('revokes the lease only once, however often an instance resigns', async () => {
  const revokeOwnLease = vi.fn(async () => undefined);
  const leadership = leadershipWith({ revokeOwnLease });
  expect(leadership.isHeld).toBe(true);
  await Promise.all([leadership.resign(), leadership.resign()]);
  await leadership.resign();
  expect(leadership.isHeld).toBe(false);
  expect(revokeOwnLease).toHaveBeenCalledOnce();
});

test('permits no write once the lease has lapsed', () => {
  const leadership = leadershipWith({});
  vi.advanceTimersByTime(4_999);
  expect(() => leadership.check()).not.toThrow();
  vi.advanceTimersByTime(1);
  expect(() => leadership.check()).toThrow('lapsed');
});

test('counts the TTL from when a keepalive was sent, however late the response is', async () => {
  const stream = Object.assign(new EventEmitter(), { write: vi.fn(), cancel: vi.fn() });
  const leadership = leadershipWith({
    keepAlive: async () => stream,
    range: async () => rangeOf(SELF),
  });
  vi.advanceTimersByTime(2_000);
  leadership.start(() => undefined);
  await vi.advanceTimersByTimeAsync(900);
  stream.emit('data', { TTL: 5 });
  expect(leadership.remainingMs).toBe(4_100);
});

test.each([
  ['regains an expired leadership if no other instance has led', SELF, true],
  ['loses an expired leadership if another instance has led, even one that is gone', OTHER, false],
])('%s', async (_, last, isRegained) => {
  const leadership = leadershipWith({
    range: async ({ key }: { key: Buffer }) =>
      String(key) === lastLeaderKey(KEY) ? rangeOf(last) : { kvs: [] },
    grantOwnLease: async () => ({ id: 8n, ttl: 5 }),
    txn: async () => ({ succeeded: true, header: { revision: 9 } }),
  });
  vi.advanceTimersByTime(5_000);
  leadership.start(() => undefined);
  expect(await leadership.settled(new AbortController().signal)).toBe(isRegained);
});
