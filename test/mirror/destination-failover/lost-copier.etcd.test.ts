// @module-tag ci
// @module-tag data-safety
// @module-tag zookeeper

import { setTimeout } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { restore } from '../../gateway/kit.ts';
import { EtcdCluster } from '../../kit/cluster.ts';
import { clusterIdAt } from '../../kit/gateway.ts';
import { expectRenewalAfter } from '../../kit/lease-renewal.ts';
import { nightlyTest } from '../../kit/nightly.ts';
import { programs, run } from '../../replication/rehearsal-kit.ts';
import { OperatorToken } from '../check/operator-token.ts';
import { Ensemble } from '../sources/zookeeper/kit/ensemble.ts';
import { Shell } from '../sources/zookeeper/kit/java-client.ts';
import { register, startSites, untilGood, untilKeys } from './kit.ts';

const LONG = { timeout: 240_000 };

async function startRegistry() {
  const stack = new AsyncDisposableStack();
  const ensemble = stack.use(await Ensemble.start());
  const shell = stack.use(new Shell(ensemble));
  const provide = async (name: string): Promise<void> => {
    await shell.run(`open ${name} 30000`);
    await shell.run(`create ${name} EPHEMERAL /dubbo/${name} address`);
  };
  await shell.run('open admin 30000');
  for (const path of ['/dubbo', '/dubbo/rule'])
    await shell.run(`create admin PERSISTENT ${path} 1`);
  for (const name of ['dies', 'lives']) await provide(name);
  const flags = [...ensemble.flags(), '--prefix=/dubbo'];
  return { shell, provide, flags, [Symbol.asyncDispose]: () => stack[Symbol.asyncDispose]() };
}

// The tests take turns with the modes. failover.etcd.test.ts and the simulation have both.
nightlyTest('variant').each([
  ['a new copier', false, 'mirror'],
  ['a passive instance', true, 'replica'],
] as const)('%s takes over at B, and removes what has ended', LONG, async (_, isHa, mode) => {
  await using registry = await startRegistry();
  await using sites = await startSites(mode);
  using token = new OperatorToken();
  const flags = [...registry.flags, ...(isHa ? ['--ha', token.flag] : [])];
  const [first, second] = [await sites.createCopier(flags), await sites.createCopier(flags)];
  first.start();
  await untilGood(first);
  if (isHa) second.start();
  if (isHa) await second.until(({ ha }) => ha?.passive?.warm === true);
  await register(sites.a, '/dubbo/native');
  await sites.service.until(({ copiers }) => copiers?.length === 1);

  await sites.loseA(async () => {
    await registry.provide('in-flight');
    await untilKeys(sites.a, '/dubbo/', 'dies in-flight lives native rule');
  });
  await first.kill();
  await registry.shell.run('close dies');
  await registry.shell.run('delete admin /dubbo/rule');
  await sites.failOver('--lease-grace=180');
  if (!isHa) second.start();
  await untilKeys(sites.b, '/dubbo/', 'in-flight lives native');
  await untilGood(second);
});

test(
  'a passive instance repeats a lost delete, but spares a key that has moved',
  LONG,
  async () => {
    await using registry = await startRegistry();
    await using sites = await startSites('mirror');
    const { a, b } = sites;
    using token = new OperatorToken();
    const flags = [...registry.flags, '--ha', token.flag, '--on-nonempty=merge'];
    const [first, second] = [await sites.createCopier(flags), await sites.createCopier(flags)];
    await registry.shell.run('create admin PERSISTENT /dubbo/moved 1');
    first.start();
    await untilGood(first);
    second.start();
    const untilPassed = async (): Promise<void> => {
      const { received } = (await first.status()).positions;
      await second.until(({ ha }) => (ha?.passive?.confirmed ?? 0) >= received);
    };
    await untilPassed();
    await registry.shell.run('delete admin /dubbo/moved');
    await untilKeys(a, '/dubbo/', 'dies lives rule');
    await run(a, 'put /dubbo/moved 1');
    // A mirror's standby gets the copier's position within a few seconds.
    await setTimeout(4_000);

    await sites.loseA(async () => {
      await registry.shell.run('delete admin /dubbo/rule');
      await untilKeys(a, '/dubbo/', 'dies lives moved');
      await untilPassed();
    });
    await first.kill();
    await sites.failOver();
    await untilKeys(b, '/dubbo/', 'dies lives moved');

    await sites.restartA();
    first.start();
    const id = await clusterIdAt(String(b.endpoints[0]));
    await sites.command(['promote', '--undo', '--yes', `--cluster-id=${id}`]);
    const former = await clusterIdAt(String(a.endpoints[0]));
    for (const copier of [first, second])
      await copier.until(({ member_lists }) => member_lists?.destination.cluster_id === former);
  },
);

nightlyTest('foreign-program')(
  'two copiers of one ensemble are both named, and both replaced',
  LONG,
  async () => {
    await using registry = await startRegistry();
    await using sites = await startSites('replica');
    for (const path of ['/other', '/other/a'])
      await registry.shell.run(`create admin PERSISTENT ${path} 1`);
    const otherFlags = ['--prefix=/other', '--checkpoint-prefix=__etcd_syncer__/other/'];
    const flags = [registry.flags, [...registry.flags.slice(0, -1), ...otherFlags]];
    const start = async () => {
      const copiers = await Promise.all(flags.map(each => sites.createCopier(each)));
      for (const copier of copiers) copier.start();
      for (const copier of copiers) await untilGood(copier);
      return copiers;
    };
    const lost = await start();
    await sites.service.until(({ copiers }) => copiers?.length === 2);
    await sites.loseA();
    for (const copier of lost) await copier.kill();
    await registry.shell.run('close dies');
    await registry.shell.run('create admin PERSISTENT /other/b 1');
    await sites.failOver();
    await start();
    await untilKeys(sites.b, '/dubbo/', 'lives rule');
    await untilKeys(sites.b, '/other/', 'a b');
  },
);

nightlyTest('foreign-program')('a copier that stays at the old primary says so', LONG, async () => {
  await using registry = await startRegistry();
  await using sites = await startSites('replica');
  const copier = await sites.createCopier(registry.flags, `${sites.a.endpoints}`);
  copier.start();
  await untilGood(copier);
  await sites.service.until(({ copiers }) => copiers?.[0]?.direct === true);

  expect(await sites.command(['switchover', '--dry-run'])).toContain('warning: a copier feeds');
  await sites.loseA();
  expect(await sites.failOver()).toContain('it does not write through a gateway');
  await sites.restartA();
  await copier.until(({ verdict }) => verdict?.code === 'DEST_NOT_PRIMARY');

  await copier.kill('SIGTERM');
  await registry.shell.run('close dies');
  copier.start([`--dest-endpoints=${sites.gateway.address}`]);
  await untilKeys(sites.b, '/dubbo/', 'lives rule');
  await untilGood(copier);
  await sites.failBack();
});

nightlyTest('foreign-program')(
  'an unrelated cluster stops the copier, which keeps renewing at a restored one',
  LONG,
  async () => {
    await using registry = await startRegistry();
    await using sites = await startSites('mirror');
    await using other = await EtcdCluster.start({ programs });
    const copier = await sites.createCopier(registry.flags, `${other.endpoints}`);
    copier.start();
    await untilGood(copier);
    await copier.kill('SIGTERM');
    await sites.failOver();

    copier.start([`--dest-endpoints=${sites.b.endpoints}`]);
    await copier.until(({ verdict }) => verdict?.code === 'DEST_CHECKPOINT_LOST');
    await untilKeys(sites.b, '/dubbo', '');
    await copier.kill('SIGTERM');

    await run(other, 'del --prefix __etcd_syncer__/');
    await restore(other, 'restored');
    const [, lease = ''] = (await other.etcdctl(['lease', 'list'])).split('\n');
    await expectRenewalAfter(() => copier.start(), other, lease);
    await copier.until(({ verdict }) => verdict?.code === 'DEST_CHECKPOINT_LOST');
    expect((await copier.status()).phase).toBe('stopped');
  },
);
