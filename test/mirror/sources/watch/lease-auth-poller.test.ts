import { expect, test } from 'vitest';
import {
  LeaseAuthPoller,
  type LeaseAuthPollerOptions,
} from '../../../../src/mirror/sources/watch/lease-auth-poller.ts';
import { LeaseCache } from '../../../../src/watch/lease-cache.ts';

test('grants no lease before the initial copy, which would not revoke one that expired in the meantime', async () => {
  const client = {
    leases: async () => ({ leases: [{ ID: 7 }] }),
    leaseTimeToLive: async () => ({ grantedTTL: 60 }),
  } as unknown as LeaseAuthPollerOptions['client'];
  const state = { resolved: { index: 0 }, leases: () => [], getLease: () => undefined };
  const poller = new LeaseAuthPoller({
    client,
    state,
    leases: new LeaseCache({ client, retry: (_what, attempt) => attempt() }),
    auth: { read: async () => undefined },
    onChanges: () => undefined,
    signal: new AbortController().signal,
  } as unknown as LeaseAuthPollerOptions);
  await poller.pollNow();
  expect(poller.take()).toBeUndefined();
  state.resolved.index = 1;
  expect(poller.take()?.changes).toEqual([{ kind: 'lease-grant', id: 7n, ttl: 60 }]);
});
