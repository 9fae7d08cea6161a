import { expect, test } from 'vitest';
import { unitOf } from '../../src/config/systemd.ts';
import { dataDirFor, fileForName, gatewayPortFor } from '../../src/init/naming.ts';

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

test("a named configuration's gateway has the same port on every host", () => {
  const portOf = (out: string, name: string): number =>
    gatewayPortFor(out, { name, listenAddr: '127.0.0.1:23790' });
  expect(portOf('/a/orders.yaml', 'orders')).toBe(28_387);
  expect(portOf('/b/patroni.yaml', 'patroni')).toBe(25_882);
  expect(gatewayPortFor('/a/orders.yaml', { name: 'orders', listenAddr: '127.0.0.1:7' })).toBe(7);
  expect(portOf('/a/config.yaml', 'learner')).toBe(23_790);
  expect(portOf('/a/etcd-syncer.yaml', 'etcd-syncer')).toBe(23_790);
});
