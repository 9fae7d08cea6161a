import { expect, test } from 'vitest';
import { LeaseBook } from '../../../src/sources/watch/lease-book.ts';
import { Unwatched, type UnwatchedOptions } from '../../../src/sources/watch/unwatched.ts';

test('grants no lease before the initial copy, which would not revoke one that expired in the meantime', async () => {
  const client = {
    leases: async () => ({ leases: [{ ID: 7 }] }),
    leaseTimeToLive: async () => ({ grantedTTL: 60 }),
  } as unknown as UnwatchedOptions['client'];
  const state = { resolved: { index: 0 }, leases: () => [], getLease: () => undefined };
  const unwatched = new Unwatched({
    client,
    state,
    leases: new LeaseBook({ client, retry: (_what, attempt) => attempt() }),
    auth: { read: async () => undefined },
    onNews: () => undefined,
    signal: new AbortController().signal,
  } as unknown as UnwatchedOptions);
  await unwatched.lookNow();
  expect(unwatched.take()).toBeUndefined();
  state.resolved.index = 1;
  expect(unwatched.take()?.changes).toEqual([{ kind: 'lease-grant', id: 7n, ttl: 60 }]);
});
