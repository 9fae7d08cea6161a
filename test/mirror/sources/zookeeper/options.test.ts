import { describe, expect, test } from 'vitest';
import type { ByteString } from '../../../../src/base/model/bytes.ts';
import type { TlsSource } from '../../../../src/base/tls/tls.ts';
import { filterHash } from '../../../../src/checkpoint/checkpoint.ts';
import { keyFilterOf } from '../../../../src/config/key-filter.ts';
import { type GivenFlags, loadConfig } from '../../../../src/config/load.ts';
import type { EtcdClient } from '../../../../src/etcd/client/etcd-client.ts';
import { addressesOf } from '../../../../src/mirror/sources/zookeeper/open-zookeeper.ts';
import { permitAcquire } from '../../../../src/mirror/writer/seeding/on-nonempty.ts';
import { checkpointWith } from '../../../checkpoint/build.ts';
import { CertificateFolder } from '../../../kit/certs.ts';

const configOf = (flags: GivenFlags) => loadConfig({ source: 'zookeeper', ...flags }, {});
const filterOf = (flags: GivenFlags) => keyFilterOf(configOf(flags));

describe('addresses', () => {
  test.each([
    ['zk1, zk2/', 'zk1:2888,zk2:2888'],
    [
      'http://zk1,https://zk2:2999//,https://gateway',
      'http://zk1:2888,https://zk2:2999,https://gateway:443',
    ],
    ['zk1:2889:3889,[::1]:2890:3890:observer', 'zk1:2889,[::1]:2890'],
    [
      'server.1=zk1:2888:3888;2181 server.2=zk2:2888:3888:participant;0.0.0.0:2181',
      'zk1:2888,zk2:2888',
    ],
    ['zookeeper://zk1:2889?backup=zk2', 'zk1:2889,zk2:2888'],
  ])('parse as quorum ports: %s', (given, expected) => {
    expect(configOf({ sourceEndpoints: given }).ensemble.join()).toBe(expected);
  });

  test.each([
    ['zk1,[2001:db8::1],zk3:2182/', 'zk1:2181,[2001:db8::1]:2181,zk3:2182'],
    ['zookeeper://zk1:2181,zk2:2181', 'zk1:2181,zk2:2181'],
    ['zookeeper://zk1/?timeout=3000&backup=zk2:2182,zk3&check=false', 'zk1:2181,zk2:2182,zk3:2181'],
    ['zk1:2181?timeout=3000,zk2:2181', 'zk1:2181,zk2:2181'],
    ['zookeeper://zk1?timeout=3000,zookeeper://zk2?timeout=3000', 'zk1:2181,zk2:2181'],
    [
      'server.1=zk1:2888:3888;0.0.0.0:2182,server.2=zk2:2888:3888;public:2183',
      'zk1:2182,public:2183',
    ],
  ])('parse as client ports: %s', (given, expected) => {
    expect(configOf({ sourceClientEndpoints: given }).sourceClientEndpoints.join()).toBe(expected);
  });

  test('are read the same way from a variable and from the file', () => {
    using folder = new CertificateFolder();
    const yaml = 'source: zookeeper\nsource-endpoints:\n  - server.1=zk1:2888:3888;2181\n  - zk2\n';
    const environment = { ETCD_SYNCER_SOURCE_CLIENT_ENDPOINTS: 'zookeeper://zk1?backup=zk2' };
    expect(loadConfig({ config: folder.write('config.yaml', yaml) }, environment)).toMatchObject({
      ensemble: ['zk1:2888', 'zk2:2888'],
      sourceClientEndpoints: ['zk1:2181', 'zk2:2181'],
    });
  });

  test.each<[GivenFlags, string]>([
    [
      { sourceClientEndpoints: 'zk1,zk2:2182/app/' },
      'Use: --source-client-endpoints=zk1:2181,zk2:2182 --prefix=/app --no-dest-prefix',
    ],
    [
      { sourceEndpoints: 'zk1/app', prefix: '/dubbo', excludePrefix: '/dubbo/config' },
      'Use: --source-endpoints=zk1:2888 --prefix=/app/dubbo --exclude-prefix=/app/dubbo/config --dest-prefix=/dubbo',
    ],
    [{ sourceEndpoints: 'zk1/app', prefix: '/a,/b' }, '--prefix=/app/a,/app/b (the keys'],
    [{ sourceClientEndpoints: 'zk1:2888:3888' }, 'Use --source-client-endpoints=zk1:2181'],
    [{ sourceEndpoints: '::1' }, '[::1]:2888'],
    [{ sourceClientEndpoints: '2001:db8::1:2182' }, '[2001:db8::1]:2182'],
    [{ sourceEndpoints: 'nacos://zk1:8848' }, 'such as zk1:2888'],
    [{ sourceClientEndpoints: 'zk1:2181;zk2:2181' }, 'such as zk1:2181'],
    [{ sourceEndpoints: 'zk1:70000' }, 'must be host:port'],
    [{ source: 'raft', sourceEndpoints: 'zookeeper://zk1:2181' }, 'add --source=zookeeper'],
  ])('%j is refused with the form to use', (flags, advice) => {
    expect(() => configOf(flags)).toThrow(advice);
  });

  test.each(['zookeeper://me:sec,ret@zk1', 'zookeeper://zk1/app?username=me&password=secret'])(
    'the credentials in %s are refused and not repeated',
    sourceClientEndpoints => {
      expect(() => configOf({ sourceClientEndpoints })).toThrow(/^(?!.*sec).*--source-user/);
    },
  );

  test('keep a port that is the default of a URL scheme', () => {
    const found = addressesOf(['zk1:80', 'http://[::1]:80', 'https://zk1:443'], {} as TlsSource);
    expect(found.map(({ host, port }) => `${host} ${port}`)).toEqual([
      'zk1 80',
      '::1 80',
      'zk1 443',
    ]);
  });
});

describe('prefixes', () => {
  const FOO = '/dubbo/Foo' as ByteString;
  /**
   * Makes the startup decision for a destination with this filter hash.
   */
  const resume = async (flags: GivenFlags, filter: string, mode: 'refuse' | 'merge' | 'prune') => {
    const checkpoint = checkpointWith({ filter });
    const client = { range: async () => ({ kvs: [] }) } as unknown as EtcdClient;
    const target = { client, filter: filterOf(flags), clusterId: checkpoint.clusterId };
    return (await permitAcquire(checkpoint, target, { onNonempty: mode })).seeding;
  };

  // These hashes are already stored in checkpoints for these options, so they must not change.
  test.each<[GivenFlags, string, string]>([
    [{ prefix: '/dubbo' }, '/dubbo/Foo', 'ed4a4990179bcd66'],
    [{ prefix: '/dubbo/', excludePrefix: '/dubbo/config/' }, '/dubbo/Foo', '9232ddbeedce8202'],
    [{ prefix: '/dubbo', destPrefix: '/new' }, '/new/Foo', 'b2597ad9e8732559'],
    [{ prefix: '/dubbo/', destPrefix: '/new/' }, '/new/Foo', 'bc8ab0b404ee2c17'],
    [{ prefix: '/', destPrefix: '/zk/' }, '/zk/dubbo/Foo', '07cd15406e6acbc0'],
    [{ destPrefix: '/zk' }, '/zk/dubbo/Foo', '7638595b88b2174b'],
    [{ prefix: '/dubbo/', noDestPrefix: true }, 'Foo', 'dbfb5ee2a7c72633'],
  ])('%j keeps its keys and resumes without a comparison', async (flags, key, stored) => {
    expect(filterOf(flags).map(FOO)).toBe(key);
    expect(await resume(flags, stored, 'refuse')).toBeUndefined();
  });

  test.each<[GivenFlags, string, string]>([
    [{ prefix: '/dubbo/', destPrefix: '/new' }, '/new/Foo', '7170b49cfb18307b'],
    [{ prefix: '/dubbo', destPrefix: '/new/' }, '/new/Foo', 'a323f2ef8525f077'],
    [{ prefix: '/', destPrefix: '/zk' }, '/zk/dubbo/Foo', '341bba3e8faeec12'],
    [{ destPrefix: '/zk/' }, '/zk/dubbo/Foo', '578ce63a99246290'],
  ])(
    '%j is joined as paths, and refuses a destination whose keys were concatenated',
    async (flags, key, stored) => {
      const filter = filterOf(flags);
      expect(filter.map(FOO)).toBe(key);
      expect(filter.unmap(key as ByteString)).toBe(FOO);
      for (const mode of ['refuse', 'merge', 'prune'] as const) {
        await expect(resume(flags, stored, mode)).rejects.toMatchObject({
          code: 'DEST_PATHS_MISJOINED',
        });
      }
      expect(await resume(flags, filterHash(filter), 'refuse')).toBeUndefined();
    },
  );

  test('a subtree can be moved to the root', () => {
    expect(filterOf({ prefix: '/dubbo', destPrefix: '/' }).map(FOO)).toBe('/Foo');
  });

  test('keys outside the destination prefix are never pruned', () => {
    const filter = filterOf({ destPrefix: '/zk' });
    const keys = ['/zk/a', '/zk2/a', '/zk'] as ByteString[];
    expect(keys.filter(key => filter.isTarget(key))).toEqual(['/zk/a']);
  });

  test('prefixes of an etcd source are still replaced as text', () => {
    expect(filterOf({ source: 'raft', prefix: '/dubbo/', destPrefix: '/new' }).map(FOO)).toBe(
      '/newFoo',
    );
  });

  test.each<[GivenFlags, string]>([
    [{ excludePrefix: 'dubbo/config' }, 'Use --exclude-prefix=/dubbo/config'],
    [{ prefix: 'dubbo' }, 'Use --prefix=/dubbo'],
    [{ prefix: '/dubbo//' }, 'Use --prefix=/dubbo/'],
  ])('%j is refused with the path to use', (flags, advice) => {
    expect(() => filterOf(flags)).toThrow(advice);
  });
});
