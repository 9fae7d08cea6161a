import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, onTestFinished, test, vi } from 'vitest';
import { resolver } from '../../src/base/net/lookup.ts';
import { lookUpEarly } from '../../src/cli/promote/look-up-early.ts';
import { loadConfig } from '../../src/config/load.ts';
import { useFakeClock } from '../kit/clock.ts';
import { freePort } from '../kit/ports.ts';

test("a promotion trusts a provisional answer only if it accepts connections on the host's port", async () => {
  const server = createServer();
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const expedite = vi.spyOn(resolver, 'expedite').mockReturnValue();
  const refresh = vi.spyOn(resolver, 'refresh').mockResolvedValue();
  onTestFinished(() => {
    expedite.mockRestore();
    refresh.mockRestore();
    server.close();
  });
  const environment = {
    ETCD_SYNCER_SOURCE_ENDPOINTS: `a.test:${await freePort()}`,
    ETCD_SYNCER_DEST_ENDPOINTS: `b.test:${(server.address() as AddressInfo).port}`,
  };
  useFakeClock();
  await lookUpEarly(loadConfig({}, environment));
  expect(refresh).toHaveBeenCalledWith(expect.arrayContaining(['a.test', 'b.test']));

  const passes = (host: string, ...addresses: string[]) =>
    expedite.mock.lastCall?.[0](host, addresses, new AbortController().signal);
  expect(await passes('b.test', '127.0.0.2', '127.0.0.1')).toBe(true);
  expect(await passes('member.test', '127.0.0.1')).toBe(true);
  expect(await passes('b.test', '127.0.0.2')).toBe(false);
  expect(await passes('b.test')).toBe(false);
  expect(await passes('a.test', '127.0.0.1')).toBe(false);
});
