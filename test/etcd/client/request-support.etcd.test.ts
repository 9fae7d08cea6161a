// @module-tag ci
// @module-tag data-safety

import { expect, test } from 'vitest';
import { EtcdClient } from '../../../src/etcd/client/etcd-client.ts';
import { binariesFor } from '../../kit/binaries.ts';
import { EtcdCluster } from '../../kit/cluster.ts';
import { until } from '../../kit/until.ts';

const [older, newer] = [await binariesFor('3.4'), await binariesFor('3.5')];

test('a 3.5 member is not asked for what its 3.4 peer cannot apply', async () => {
  await using cluster = await EtcdCluster.start({ programs: older, size: 2 });
  const upgrade = async (index: number): Promise<void> => {
    const member = cluster.members[index];
    await member?.stop();
    member?.setProgram(newer.etcd);
    member?.start();
    await cluster.ready();
  };
  using client = new EtcdClient({
    endpoints: cluster.endpoints.slice(0, 1),
    tls: undefined,
    user: undefined,
    password: undefined,
  });
  const hasVersion = async () =>
    (await (await fetch(`${cluster.endpoints[0]}/version`)).text()).includes('"3.4.0"');
  await until(hasVersion, "the cluster's version");
  expect(await client.authStatus()).toBeUndefined();

  await upgrade(0);
  await until(async () => (await client.status()).version === newer.version, 'the upgrade');
  expect(await client.authStatus()).toBeUndefined();
  expect(await client.supports('password-hash')).toBe(false);
  // This needs both members.
  expect(await cluster.etcdctl(['put', 'a', '1'])).toBe('OK\n');

  await upgrade(1);
  await until(() => client.supports('password-hash'), 'the new cluster version');
  expect(await client.authStatus()).toMatchObject({ enabled: false });
});
