// @module-tag ci
// @module-tag data-safety

import { rmSync } from 'node:fs';
import { expect, test } from 'vitest';
import { binariesFor } from '../kit/binaries.ts';
import type { EtcdCluster } from '../kit/cluster.ts';
import { GrpcProxy } from '../kit/grpc-proxy.ts';
import { nightlyTest } from '../kit/nightly.ts';
import { OrdinaryPair } from '../replica/kit/ordinary-pair.ts';

const programs = await binariesFor('3.6');

/** Starts an unrelated cluster at the first member's client and peer addresses. */
async function takeFirstAddress({ members }: EtcdCluster): Promise<void> {
  for (const member of members.slice(0, 1)) {
    await member.stop('SIGKILL');
    rmSync(member.dataDir, { recursive: true });
    member.start([
      `--initial-cluster=${member.name}=${member.peerUrl}`,
      '--initial-cluster-token=unrelated',
    ]);
  }
}

nightlyTest('variant')(
  "a mirror restarts and fails over after strangers have taken a member's peer address too",
  async () => {
    await using pair = await OrdinaryPair.start({ programs, size: 3 });
    const { a, b } = pair;
    pair.args[0] = '--mode=mirror';
    const instance = await pair.createInstance();
    const at = (cluster: EtcdCluster, i: number, ...args: string[]) =>
      cluster.etcdctl(args, undefined, cluster.endpoints.slice(i, i + 1));
    await a.etcdctl(['put', 'first', 'value']);
    instance.start();
    await instance.until(({ verdict }) => verdict?.state === 'good');
    await instance.kill('SIGTERM');
    await Promise.all([a, b].map(takeFirstAddress));

    instance.start();
    await expect.poll(() => at(a, 1, 'put', 'key', 'value')).toBe('OK\n');
    await instance.caughtUp();
    await expect.poll(() => at(b, 1, 'get', 'key')).toBe('key\nvalue\n');
    expect(await pair.run(instance, 'check')).toMatchObject({
      code: 3,
      stdout: expect.stringMatching(/Not confirmed: standby member .*No differences in the rest/s),
    });
    await Promise.all(a.members.slice(1).map(member => member.stop('SIGKILL')));
    await instance.kill();
    instance.start();
    await instance.until(() => true);
    await pair.succeed(instance, 'promote', '--accept-loss');
    await at(b, 1, 'put', 'later', 'value');
    for (const cluster of [a, b]) expect(await at(cluster, 0, 'get', '', '--prefix')).toBe('');
  },
);

test('replica mode finds the members past a grpc-proxy that is listed first', async () => {
  await using pair = await OrdinaryPair.start({ programs });
  await using proxy = await GrpcProxy.start({ programs, endpoints: pair.a.endpoints });
  await pair.a.etcdctl(['put', 'key', 'value']);
  const instance = await pair.createInstance();
  instance.start(['--mode=replica', `--source-endpoints=${proxy.url},${pair.a.endpoints}`]);
  await instance.caughtUp();
  expect(await pair.b.etcdctl(['get', 'key'])).toBe('key\nvalue\n');
});
