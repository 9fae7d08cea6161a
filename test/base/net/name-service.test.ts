import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { NameService, type System } from '../../../src/base/net/name-service.ts';
import { Resolver } from '../../../src/base/net/resolver.ts';
import { useFakeClock } from '../../kit/clock.ts';
import { freePort } from '../../kit/ports.ts';
import { until } from '../../kit/until.ts';
import {
  CONFIGURATIONS,
  type Configuration,
  HOSTNAME,
  resolvConfOf,
  serverAddress,
} from './kit/configurations.ts';
import { NameServer } from './kit/name-server.ts';
import { outcomeOf } from './kit/outcome.ts';

beforeEach(useFakeClock);

const [PRIVATE, PUBLIC, MOVED] = ['10.0.0.1', '192.0.2.1', '10.0.0.2'];
const SILENT = { '*': 'silent' };

function fail(code: string): never {
  throw Object.assign(new Error(code), { code });
}

/** A resolver whose files are in memory, and whose name servers listen on loopback. */
async function setUp(
  zones: Configuration['zones'],
  { conf = '', hosts = '' } = {},
  environment: NodeJS.ProcessEnv = {},
) {
  const dnsPort = await freePort();
  const servers = zones.map(zone => (zone === 'closed' ? undefined : new NameServer(zone)));
  for (const [index, server] of servers.entries()) {
    const listener = await server?.listen(serverAddress(index), dnsPort);
    onTestFinished(() => listener?.[Symbol.dispose]());
  }
  const getaddrinfo = vi.fn<System['getaddrinfo']>(async () => fail('ENOTFOUND'));
  const service = new NameService({
    environment,
    hostname: () => HOSTNAME,
    readFile: async path => (path === '/etc/hosts' ? hosts : resolvConfOf({ conf, zones })),
    dnsPort,
    getaddrinfo,
  });
  const resolver = new Resolver(service);
  onTestFinished(() => resolver.cancel());
  const untilAsked = (index: number, query: string, times = 1): Promise<unknown> =>
    until(() => servers[index]?.asked.filter(each => each === query).length === times, query);
  // An A record starts the wait for the AAAA records.
  const timers = vi.fn(setTimeout);
  // The fake clock puts the real function back when the test ends.
  Object.assign(globalThis, { setTimeout: Object.assign(timers, setTimeout) });
  const untilFound = (): Promise<unknown> =>
    until(() => timers.mock.calls.some(([, delayMs]) => delayMs === 50), 'an A record');
  return { resolver, servers, getaddrinfo, untilAsked, untilFound };
}

test.each(Object.entries(CONFIGURATIONS))("gives Go's answer for %s", async (_, configuration) => {
  const { resolver } = await setUp(configuration.zones, configuration);
  expect(await outcomeOf(resolver, configuration.host)).toBe(configuration.expected);
});

test('does not wait long for AAAA records that a network drops', async () => {
  const { resolver, untilFound } = await setUp([{ '*': `${PRIVATE} drops-aaaa` }]);
  const outcome = outcomeOf(resolver, 'b.');
  await untilFound();
  await vi.advanceTimersByTimeAsync(50);
  expect(await outcome).toBe(PRIVATE);
});

test("lets the C library's variables override the file", async () => {
  const environment = { LOCALDOMAIN: 'y', RES_OPTIONS: 'ndots:2' };
  const zone = { 'b.z.y': PRIVATE, '*': PUBLIC };
  const { resolver } = await setUp([zone], { conf: 'search x' }, environment);
  expect(await outcomeOf(resolver, 'b.z')).toBe(PRIVATE);
});

test("asks the system's other sources for a name that the first server does not know", async () => {
  const { resolver, getaddrinfo } = await setUp([{}]);
  getaddrinfo.mockResolvedValue([{ address: PRIVATE }]);
  expect(await outcomeOf(resolver, 'b.local')).toBe(PRIVATE);
});

test('asks the C library after an empty response, which may be a referral', async () => {
  const { resolver, getaddrinfo } = await setUp([{ '*': 'NODATA' }]);
  getaddrinfo.mockResolvedValue([{ address: PRIVATE }]);
  expect(await outcomeOf(resolver, 'b.')).toBe(PRIVATE);
});

test('can be cancelled, and says what each server did', async () => {
  const { resolver, getaddrinfo, untilAsked } = await setUp([{ '*': 'SERVFAIL' }, SILENT]);
  const resolving = resolver.resolve('b.');
  await untilAsked(1, 'b 1');
  resolver.cancel();
  await expect(resolving).rejects.toThrow(/\.1 responded with SERVFAIL; .*\.2 does not respond$/);
  expect(getaddrinfo).not.toHaveBeenCalled();
});

test('a dead server costs one second, however long the search list is', async () => {
  const zones = [SILENT, { b: PRIVATE }];
  const { resolver, servers, untilAsked } = await setUp(zones, { conf: 'search w x y z' });
  const outcome = outcomeOf(resolver, 'b');
  await untilAsked(0, 'b 1');
  await vi.advanceTimersByTimeAsync(999);
  expect(servers[1]?.asked).toEqual([]);
  await vi.advanceTimersByTimeAsync(1);
  expect(await outcome).toBe(PRIVATE);
});

test('a dead search domain costs one second', async () => {
  const { resolver, untilFound } = await setUp([{ '*.site': 'silent', b: PRIVATE }]);
  const outcome = outcomeOf(resolver, 'b');
  await untilFound();
  await vi.advanceTimersByTimeAsync(1_000);
  expect(await outcome).toBe(PRIVATE);
});

test.each([
  ['NODATA', { b: [PRIVATE] }],
  ['NXDOMAIN', {}],
])('after %s in one search domain, the known addresses are %j', async (response, known) => {
  const { resolver } = await setUp([{ 'b.x': response }], { conf: 'search x y' });
  resolver.restoreFrom(async () => ({ b: [PRIVATE] }));
  await outcomeOf(resolver, 'b');
  expect(resolver.problems).toHaveLength(1);
  expect(resolver.known).toEqual(known);
});

describe('if only a public server responds at once', () => {
  /** Returns once the private server has been asked a second time. */
  async function setUpSecondRound(response: string) {
    const { resolver, untilAsked } = await setUp([{ '*': response }, {}]);
    resolver.restoreFrom(async () => ({ 'b.': [PRIVATE] }));
    const outcome = outcomeOf(resolver, 'b.');
    await untilAsked(0, 'b 28');
    await vi.advanceTimersByTimeAsync(1_000);
    expect(await outcome).toBe(PRIVATE);
    await untilAsked(0, 'b 28', 2);
    return resolver;
  }

  test('a slow private server still decides', async () => {
    const resolver = await setUpSecondRound(`${MOVED} 2000ms`);
    await vi.advanceTimersByTimeAsync(2_000);
    await until(() => resolver.known['b.']?.[0] === MOVED, 'the slow answer');
  });

  test('the last good addresses are kept', async () => {
    const resolver = await setUpSecondRound('silent');
    await vi.advanceTimersByTimeAsync(5_000);
    await until(
      () => resolver.problems[0]?.reason.includes('.2 does not know') === true,
      'the end',
    );
    expect(resolver.known).toEqual({ 'b.': [PRIVATE] });
  });
});
