import { expect, test } from 'vitest';
import { unitOf } from '../../src/config/systemd.ts';
import { dataDirFor, fileForName, refuseMemberName } from '../../src/init/naming.ts';
import { factsOf } from './facts.ts';

const ENVIRONMENT = { ETCD_SYNCER_SEARCH_ROOT: '/srv/pairs' };

test.each([
  ['/etc/etcd-syncer/config.yaml', '/var/lib/etcd-syncer', 'etcd-syncer'],
  ['/etc/etcd-syncer/k8s-prod.yaml', '/var/lib/etcd-syncer@k8s-prod', 'etcd-syncer@k8s-prod'],
  ['/etc/etcd-syncer/Old.yaml', '/var/lib/etcd-syncer@etc.etcd-syncer.Old', undefined],
  ['/etc/patroni/config.yaml', '/var/lib/etcd-syncer@etc.patroni.config', undefined],
  ['/srv/pairs/patroni.yaml', '/srv/pairs/patroni.data', undefined],
])('%s has the data directory %s', (out, dataDir, unit) => {
  expect([dataDirFor(out), unitOf(out)]).toEqual([dataDir, unit]);
});

test('a name chooses the file, unless it is the default', () => {
  expect(fileForName('patroni', ENVIRONMENT)).toBe('/srv/pairs/patroni.yaml');
  for (const name of [undefined, '', 'etcd-syncer'])
    expect(fileForName(name, ENVIRONMENT)).toBeUndefined();
});

test.each(['config', 'gateway', '../x', 'a.gateway', 'Prod', '-x'])(
  'the name %s is refused',
  name => {
    expect(() => fileForName(name, ENVIRONMENT)).toThrow('cannot name a configuration');
  },
);

test("a voting member's name is refused", () => {
  const source = { ...factsOf({}).source, members: [{ name: 'a1', peerUrls: [], clientUrls: [] }] };
  expect(() => refuseMemberName({ name: 'a1' }, source)).toThrow('is called a1');
  expect(() => refuseMemberName({ name: 'a2' }, source)).not.toThrow();
});
