// @module-tag ci
// @module-tag data-safety

import { expect, test } from 'vitest';
import { binariesFor } from '../kit/binaries.ts';
import { Authority, CertificateFolder } from '../kit/certs.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { Program } from '../kit/program.ts';
import { type Promoted, reportOf } from '../kit/promote-pair.ts';

const PROMOTED = { code: 0, status: { step: 'done', complete: false } };

function start({ endpoints }: EtcdCluster, ...args: string[]): Program {
  return new Program([
    'promote',
    '--accept-loss',
    '--standby-only',
    `--dest-endpoints=${endpoints}`,
    ...args,
  ]);
}

async function promote(destination: EtcdCluster, ...args: string[]): Promise<Promoted> {
  const program = start(destination, '--json', ...args);
  const code = await program.exited();
  return { code, status: reportOf(program, code) };
}

async function read(cluster: EtcdCluster, key: string): Promise<{ lease?: number }> {
  return JSON.parse(await cluster.etcdctl(['get', key, '-w', 'json'])).kvs[0];
}

test('with TLS and auth, one of several sources is chosen, and an incomplete copy needs consent', async () => {
  using certs = new CertificateFolder();
  const authority = await Authority.create('the authority');
  const ca = certs.write('ca.crt', authority.pem);
  const { cert, key } = await certs.issue(authority, 'server', { name: 'server' });
  await using destination = await EtcdCluster.start({
    programs: await binariesFor('3.7'),
    tls: { client: [`--cert-file=${cert}`, `--key-file=${key}`] },
    ctlFlags: [`--cacert=${ca}`],
  });
  const put = (key: string, value: object) =>
    destination.etcdctl(['put', `__etcd_syncer__/${key}`, JSON.stringify(value)]);
  const position = { index: 9, term: 1, revision: 5, writer: 'w1' };
  await put('a', { format: 4, cluster_id: 'a', source: 'zookeeper', ...position, parts_done: 1 });
  await put('b', { damaged: true });
  // An ordinary promotion that died while a key was detached from its lease.
  const promoted = {
    at_ms: 1,
    complete: false,
    highest_revision: 7,
    lease_grace: 0,
    leases_settled: false,
  };
  await put('c', { format: 2, cluster_id: 'c', ...position, promoted });
  await put('c/unbound/7', { format: 1, leases: [{ id: '7', ttl: 900, keys: [btoa('key')] }] });
  await destination.etcdctl(['put', 'key', 'v']);
  await destination.etcdctl(['user', 'add', 'root:secret']);
  await destination.etcdctl(['auth', 'enable']);
  destination.ctlFlags = [...destination.ctlFlags, '--user=root:secret'];
  const access = [
    `--dest-cacert=${ca}`,
    '--dest-user=root',
    `--dest-password-file=${certs.write('password', 'secret')}`,
  ];
  const promoteOne = (id: string, ...args: string[]) =>
    promote(destination, ...access, `--cluster-id=${id}`, ...args);

  const ambiguous = start(destination, ...access);
  expect(await ambiguous.exited()).toBe(2);
  expect(ambiguous.stderr).toContain('--cluster-id=b');
  const failedFence = ['--cluster-id=a', '--accept-incomplete', '--fence-command=false'];
  const unfenced = start(destination, ...access, ...failedFence);
  expect(await unfenced.exited()).toBe(3);
  expect(unfenced.stderr).toContain('PROMOTE_FENCE_FAILED');
  expect(await destination.etcdctl(['get', '__etcd_syncer__/a'])).not.toContain('promoted');
  const refused = { code: 3, status: { error: { code: 'PROMOTE_INCONSISTENT' } } };
  expect(await Promise.all(['a', 'b', 'c'].map(id => promoteOne(id)))).toMatchObject([
    refused,
    refused,
    PROMOTED,
  ]);
  expect((await read(destination, 'key')).lease).toBe(7);
  const accepted = await Promise.all(['a', 'b'].map(id => promoteOne(id, '--accept-incomplete')));
  expect(accepted).toMatchObject([PROMOTED, PROMOTED]);
});

test("the kit's test fails for a user who may read the checkpoint, but not write it", async () => {
  await using standby = await EtcdCluster.start({ programs: await binariesFor('3.7') });
  const checkpoint = { format: 4, cluster_id: 'a', index: 9, term: 1, revision: 5, writer: 'w1' };
  await standby.etcdctl(['put', '__etcd_syncer__/a', JSON.stringify(checkpoint)]);
  for (const command of [
    'user add root:password',
    'user grant-role root root',
    'user add reader:password',
    'role add reader',
    'role grant-permission --prefix reader read __etcd_syncer__/',
    'user grant-role reader reader',
    'auth enable',
  ]) {
    await standby.etcdctl(command.split(' '));
  }
  const testAs = async (user: string) => {
    const access = [`--dest-endpoints=${standby.endpoints}`, `--dest-user=${user}:password`];
    await using program = new Program(['preflight', '--standby-only', ...access]);
    return [await program.exited(), program.stdout];
  };
  expect(await testAs('root')).toEqual([0, expect.stringContaining('Ready')]);
  expect(await testAs('reader')).toEqual([3, expect.stringContaining('DEST_PERMISSION')]);
});
