// @module-tag ci

import { setTimeout as sleep } from 'node:timers/promises';
import { pino } from 'pino';
import { expect, test } from 'vitest';
import { EtcdClient } from '../../../src/etcd/client/etcd-client.ts';
import { keepToken } from '../../../src/replica/virtual-members/member-clients.ts';
import { binariesFor } from '../../kit/binaries.ts';
import { EtcdCluster } from '../../kit/cluster.ts';

const programs = await binariesFor('3.5');

test('a token outlasts its TTL at a member that has no leader', async () => {
  const flags = ['--auth-token-ttl=6', '--bcrypt-cost=4'];
  await using cluster = await EtcdCluster.start({ programs, size: 2, flags });
  await cluster.etcdctl(['user', 'add', 'root:secret']);
  await cluster.etcdctl(['auth', 'enable']);
  const endpoints = cluster.endpoints.slice(0, 1);
  const options = { endpoints, tls: undefined, user: 'root', password: 'secret' };
  using kept = new EtcdClient(options);
  using idle = new EtcdClient(options);
  for (const client of [kept, idle]) {
    await client.requireRoot();
    client.requiresLeader = false;
  }
  const stopped = new AbortController();
  const keeping = keepToken(kept, pino({ enabled: false }), stopped.signal);
  await cluster.members[1]?.stop('SIGKILL');
  await sleep(9_000);
  stopped.abort();
  await keeping;

  const read = { key: Buffer.from('a'), serializable: true };
  expect((await kept.range(read)).kvs).toEqual([]);
  await expect(idle.range(read)).rejects.toThrow('Auth/Authenticate');
});
