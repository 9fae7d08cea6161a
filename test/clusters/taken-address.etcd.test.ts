// @module-tag ci
// @module-tag data-safety

import { rmSync } from 'node:fs';
import { expect, test } from 'vitest';
import { binariesFor } from '../kit/binaries.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { GrpcProxy } from '../kit/grpc-proxy.ts';
import { Program } from '../kit/program.ts';
import { DEAD } from '../mirror/check/fake-member.ts';
import { headerOf, OrdinaryPair } from '../replica/kit/ordinary-pair.ts';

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

test.each(['mirror', 'replica'])(
  "%s mode restarts and fails over after strangers have taken a member's peer address too",
  async mode => {
    await using pair = await OrdinaryPair.start({ programs, size: 3 });
    const { a, b } = pair;
    pair.args[0] = `--mode=${mode}`;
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
    await pair.succeed(instance, 'check');
    await Promise.all(a.members.slice(1).map(member => member.stop('SIGKILL')));
    await instance.kill();
    instance.start();
    await instance.until(() => true);
    await pair.succeed(instance, 'promote', '--accept-loss');
    await at(b, 1, 'put', 'later', 'value');
    for (const cluster of [a, b]) expect(await at(cluster, 0, 'get', '', '--prefix')).toBe('');
  },
);

test.each(['mirror', 'replica'])(
  "no command in %s mode writes to a stranger at the source's only address",
  async mode => {
    await using pair = await OrdinaryPair.start({ programs });
    const { a } = pair;
    pair.args[0] = `--mode=${mode}`;
    const instance = await pair.createInstance();
    await a.etcdctl(['put', 'key', 'value']);
    instance.start();
    await instance.until(({ verdict }) => verdict?.state === 'good');
    await takeFirstAddress(a);
    await a.ready();
    await a.etcdctl(['put', 'key', 'unrelated']);
    const before = await headerOf(a);
    // A replica's standby may already have noticed that it has no source, and then does not answer.
    const undoRefusal = `--allow-cluster=${before.id}|could not ask the standby`;
    for (const [line, reason] of [
      ['undo --from-cluster --revisions=2 --apply', undoRefusal],
      ['probe --count=1', 'SOURCE_CLUSTER_MISMATCH|DEST_UNREACHABLE|no leader'],
      [`promote --confirm-primary=${before.id}`, '--cluster-id'],
    ] as const) {
      await using program = new Program([...line.split(' '), `--data-dir=${instance.dataDir}`]);
      expect(await program.exited(), line).not.toBe(0);
      expect(program.stderr).toMatch(new RegExp(reason));
      expect(await headerOf(a), line).toEqual(before);
    }
  },
);

test("resync prunes a stranger at the standby's address only after a reset", async () => {
  await using pair = await OrdinaryPair.start({ programs });
  pair.args[0] = '--on-nonempty=prune';
  const instance = await pair.createInstance();
  instance.start();
  await instance.caughtUp();
  await instance.kill('SIGTERM');
  await takeFirstAddress(pair.b);
  await pair.b.ready();
  await pair.b.etcdctl(['put', 'key', 'unrelated']);
  await pair.expectRefusal(instance, 'now lead to cluster', 'resync', '--force');
  await using reset = new Program(['reset', '--yes', `--data-dir=${instance.dataDir}`]);
  expect(await reset.exited(), reset.stderr).toBe(0);
  await pair.succeed(instance, 'resync', '--force');
});

test('a cluster that the first start has refused is not expected later', async () => {
  await using pair = await OrdinaryPair.start({ programs });
  await using mistake = await EtcdCluster.start({ programs });
  for (const cluster of [pair.a, mistake]) await cluster.etcdctl(['put', 'key', 'value']);
  const instance = await pair.createInstance();
  instance.start([`--dest-endpoints=${mistake.endpoints},${DEAD}`]);
  expect(await instance.exited()).toBe(3);
  instance.start([`--dest-endpoints=${pair.b.endpoints},${DEAD}`]);
  await pair.expectReplication(pair.a);
});

test('replica mode finds the members past a grpc-proxy that is listed first', async () => {
  await using pair = await OrdinaryPair.start({ programs });
  await using proxy = await GrpcProxy.start({ programs, endpoints: pair.a.endpoints });
  await pair.a.etcdctl(['put', 'key', 'value']);
  const instance = await pair.createInstance();
  instance.start(['--mode=replica', `--source-endpoints=${proxy.url},${pair.a.endpoints}`]);
  await instance.caughtUp();
  expect(await pair.b.etcdctl(['get', 'key'])).toBe('key\nvalue\n');
});
