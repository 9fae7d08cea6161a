import { expect, test, vi } from 'vitest';
import { Membership, parseVoters } from '../../../../src/mirror/sources/zookeeper/membership.ts';

vi.mock('../../../../src/base/net/lookup.ts', () => ({
  resolver: {
    resolve: async (host: string) => {
      const found = { all: ['10.0.0.1', '10.0.0.2'], zk1: ['10.0.0.1'], zk2: ['10.0.0.2'] }[host];
      if (found === undefined) throw new Error('ENOTFOUND');
      return found;
    },
  },
}));

const { signal } = new AbortController();

const votersAt = (...hosts: readonly string[]) =>
  parseVoters(hosts.map((host, i) => `server.${i + 1}=${host}:2888:3888:participant`).join('\n'));

const listing = (...hosts: readonly string[]) =>
  new Membership(hosts.map(host => ({ host, port: 2888 })));

test('voters are read in all forms, and observers are skipped', () => {
  const configuration = [
    'server.1=[2001:db8::1]:2888:3888:participant;0.0.0.0:2181',
    'server.2=a:2888:3888|b:2889:3889:participant',
    'server.3=c:2888:3888:observer;0.0.0.0:2181',
    'version=100000000',
  ].join('\n');
  expect(parseVoters(configuration).map(({ addresses }) => addresses)).toEqual([
    [{ host: '2001:db8::1', port: 2888 }],
    [
      { host: 'a', port: 2888 },
      { host: 'b', port: 2889 },
    ],
  ]);
});

test.each([
  ['one is omitted', ['zk1'], ['zk1', 'zk2'], ['server.2=zk2:2888']],
  ['one was replaced', ['zk1', 'zk2'], ['zk1', 'zk3'], ['server.2=zk3:2888']],
  ['they are listed by IP address', ['10.0.0.1', '10.0.0.2'], ['zk1', 'zk2'], []],
  ['one name resolves to all of them', ['all'], ['zk1', 'zk2'], []],
  ['the leader lists itself under a wildcard', ['zk1', 'zk2'], ['0.0.0.0', 'zk2'], []],
  ['all are behind NAT', ['nat1', 'nat2'], ['zk1', 'zk2'], []],
])('reports exactly the unlisted servers when %s', async (_, endpoints, hosts, missing) => {
  expect(await listing(...endpoints).findMissing(votersAt(...hosts), signal)).toEqual(missing);
});

test('a server that is added later is reported behind NAT too', async () => {
  const membership = listing('nat1', 'nat2');
  expect(await membership.findMissing(votersAt('zk1'), signal)).toEqual([]);
  expect(await membership.findMissing(votersAt('zk1', 'zk2'), signal)).toEqual([
    'server.2=zk2:2888',
  ]);
});
