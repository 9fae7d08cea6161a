import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { NameService, type System } from '../../../src/base/net/name-service.ts';
import { Resolver } from '../../../src/base/net/resolver.ts';
import { orAborted } from '../../../src/base/util/or-aborted.ts';
import { untilAborted } from '../../../src/base/util/pause.ts';
import { advanceUntil, useFakeClock } from '../../kit/clock.ts';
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

/** A resolver whose files and name servers are in memory. */
function setUp(
  zones: Configuration['zones'],
  { conf = '', hosts = '' } = {},
  system: Partial<System> = {},
) {
  const servers = zones.map(zone => (zone === 'closed' ? undefined : new NameServer(zone)));
  const getaddrinfo = vi.fn<System['getaddrinfo']>(async () => fail('ENOTFOUND'));
  const service = new NameService({
    environment: {},
    hostname: () => HOSTNAME,
    readFile: async path => (path === '/etc/hosts' ? hosts : resolvConfOf({ conf, zones })),
    async exchange({ address, protocol }, query, signal) {
      const server = servers.find((_, i) => serverAddress(i) === address) ?? fail('ECONNREFUSED');
      const response = await orAborted(server.respond(query, protocol), signal);
      return response ?? (await untilAborted(signal).then(() => fail('ABORT_ERR')));
    },
    getaddrinfo,
    ...system,
  });
  const resolver = new Resolver(service);
  onTestFinished(() => resolver.cancel());
  const retracted: string[] = [];
  resolver.onRetraction('b', addresses => retracted.push(...addresses));
  const resolveWithin = async (limitMs: number, host = 'b'): Promise<string | undefined> => {
    let outcome: string | undefined;
    void outcomeOf(resolver, host).then(value => (outcome = value));
    await advanceUntil(() => outcome !== undefined, `the look-up of ${host}`, limitMs);
    return outcome;
  };
  return { resolver, servers, getaddrinfo, retracted, resolveWithin };
}

test.each(Object.entries(CONFIGURATIONS))("gives Go's answer for %s", async (_, configuration) => {
  const { resolver, resolveWithin } = setUp(configuration.zones, configuration);
  const { host, expected } = configuration;
  expect(await resolveWithin(3_000, host)).toBe(expected);
  const first = resolver.known;
  await vi.advanceTimersByTimeAsync(10_000);
  expect(resolver.known).toEqual(first);
});

test('asks nothing more than Go if the first server is prompt', async () => {
  const { servers, resolveWithin } = setUp(
    [{ 'b.y': `${PRIVATE} 80ms`, '*': 'NXDOMAIN 80ms' }, {}],
    { conf: 'search x y z' },
  );
  expect(await resolveWithin(200)).toBe(PRIVATE);
  expect(servers.map(server => server?.asked.size)).toEqual([4, 0]);
});

test('does not wait for AAAA records that a network drops', async () => {
  expect(await setUp([{ '*': `${PRIVATE} drops-aaaa` }]).resolveWithin(70)).toBe(PRIVATE);
});

test("lets the C library's variables override the file", async () => {
  const environment = { LOCALDOMAIN: 'y', RES_OPTIONS: 'ndots:2' };
  const { resolveWithin } = setUp(
    [{ 'b.z.y': PRIVATE, '*': PUBLIC }],
    { conf: 'search x' },
    { environment },
  );
  expect(await resolveWithin(20, 'b.z')).toBe(PRIVATE);
});

test("asks the system's other sources for a name that the first server does not know", async () => {
  const { getaddrinfo, resolveWithin } = setUp([{}]);
  getaddrinfo.mockResolvedValue([{ address: PRIVATE }]);
  expect(await resolveWithin(20, 'b.local')).toBe(PRIVATE);
});

test('can be cancelled, and says what each server did', async () => {
  const { resolver, getaddrinfo } = setUp([SILENT, { '*': 'SERVFAIL' }, {}]);
  const resolving = resolver.resolve('b');
  await vi.advanceTimersByTimeAsync(200);
  resolver.cancel();
  await expect(resolving).rejects.toThrow(
    /\.1 does not respond; .*\.2 responded with SERVFAIL; .*\.3 does not know the name$/,
  );
  expect(getaddrinfo).not.toHaveBeenCalled();
});

describe.each([
  ['server', (address: string) => [SILENT, { '*': address }]],
  ['domain', (address: string) => [{ '*.site': 'silent', '*': address }]],
])('a dead %s', (_, zonesWith) => {
  test('does not delay a name with known addresses', async () => {
    const { resolver, resolveWithin } = setUp(zonesWith(PRIVATE));
    resolver.restoreFrom(async () => ({ b: [PRIVATE] }));
    expect(await resolveWithin(120)).toBe(PRIVATE);
    await vi.advanceTimersByTimeAsync(20_000);
    expect(await resolveWithin(20)).toBe(PRIVATE);
    expect(resolver.problems).toEqual([]);
  });

  test.each([{}, { b: [MOVED] }])('does not delay a failover that knows %j', async stored => {
    const { resolver, resolveWithin } = setUp(zonesWith(PRIVATE));
    resolver.restoreFrom(async () => stored);
    resolver.expedite(async (_, addresses) => addresses.includes(PRIVATE));
    expect(await resolveWithin(270)).toBe(PRIVATE);
  });

  test('delays other work only once', async () => {
    const { resolveWithin } = setUp(zonesWith(PRIVATE));
    expect(await resolveWithin(2_520)).toBe(PRIVATE);
    expect(await resolveWithin(270, 'c')).toBe(PRIVATE);
  });

  test('does not hide that a name moves', async () => {
    const { resolver, servers, retracted, resolveWithin } = setUp(zonesWith(PRIVATE));
    await resolveWithin(2_520);
    Object.assign(servers.at(-1)?.zone ?? {}, { '*': MOVED });
    await vi.advanceTimersByTimeAsync(1_000);
    await resolver.refresh([]);
    for (let i = 0; i < 40; i += 1) {
      await vi.advanceTimersByTimeAsync(300);
      expect(resolver.known).toEqual({ b: [MOVED] });
    }
    expect(retracted).toEqual([]);
  });
});

describe('a slow server before one with a wildcard', () => {
  const zonesWith = (response: string) => [{ '*': response }, { '*': PUBLIC }];

  test('decides in a failover too', async () => {
    const { resolver, resolveWithin } = setUp(zonesWith(`${PRIVATE} 2000ms`));
    resolver.expedite(async (_, addresses) => addresses.includes(PRIVATE));
    expect(await resolveWithin(2_020)).toBe(PRIVATE);
  });

  test('does not cost a failover the stored addresses that work', async () => {
    const { resolver, resolveWithin } = setUp(zonesWith(`${PRIVATE} 2000ms`));
    resolver.restoreFrom(async () => ({ b: [PRIVATE] }));
    resolver.expedite(async () => true);
    expect(await resolveWithin(270)).toBe(PRIVATE);
  });

  test('is not presumed dead because of a query that was cancelled', async () => {
    const slow = {
      'b.x': `${PRIVATE} 500ms`,
      'c.y': `${PRIVATE} 500ms`,
      'c.x': 'NXDOMAIN',
      '*': 'NXDOMAIN 500ms',
    };
    const { resolveWithin } = setUp([slow, { '*.y': PUBLIC }], { conf: 'search x y' });
    expect(await resolveWithin(600)).toBe(PRIVATE);
    await vi.advanceTimersByTimeAsync(5_000);
    expect(await resolveWithin(600, 'c')).toBe(PRIVATE);
  });

  test.each([
    [PRIVATE, PRIVATE],
    ['NXDOMAIN', 'absent'],
  ])('retracts the wildcard for good with a very late %s', async (response, expected) => {
    const { retracted, resolveWithin } = setUp(zonesWith(`${response} 3000ms`));
    expect(await resolveWithin(2_520)).toBe(PUBLIC);
    for (let i = 0; i < 30; i += 1) {
      await vi.advanceTimersByTimeAsync(i === 0 ? 4_000 : 300);
      expect(await resolveWithin(4_020)).toBe(expected);
    }
    expect(retracted).toEqual([PUBLIC]);
  });
});
