// @module-tag nightly
// @module-tag foreign-program
// @module-tag zookeeper

import { expect, test } from 'vitest';
import { DataDir } from '../../../src/storage/data-dir/data-dir.ts';
import { Saves } from '../../../src/storage/saves/saves.ts';
import { EtcdCluster } from '../../kit/cluster.ts';
import { outputOf } from '../../kit/program.ts';
import { programs, REHEARSE, run, UNDO } from '../../replication/rehearsal-kit.ts';
import { Ensemble } from '../sources/zookeeper/kit/ensemble.ts';
import { Shell } from '../sources/zookeeper/kit/java-client.ts';
import { MODES, register, startSites, untilGood, untilKeys, valuesAt } from './kit.ts';

test.each(MODES)(
  'copiers from ZooKeeper and from etcd follow a %s pair to its standby and back',
  { timeout: 240_000 },
  async mode => {
    await using ensemble = await Ensemble.start();
    await using third = await EtcdCluster.start({ programs });
    await using sites = await startSites(mode);
    const { a, b, service, command, gateway } = sites;
    await using shell = new Shell(ensemble);
    const provide = async (name: string): Promise<void> => {
      await shell.run(`open ${name} 30000`);
      await shell.run(`create ${name} EPHEMERAL /dubbo/${name} address`);
    };
    await shell.run('open admin 30000');
    for (const path of ['/dubbo', '/dubbo/rule'])
      await shell.run(`create admin PERSISTENT ${path} 1`);
    for (const name of ['dies-in-flight', 'dies-later', 'lives']) await provide(name);
    await run(third, 'put /app/deleted 1', 'put /app/updated old');

    const fromEnsemble = [...ensemble.flags(), '--prefix=/dubbo'];
    const registry = await sites.createCopier(fromEnsemble);
    const app = await sites.createCopier([
      ...['--source=watch', `--source-endpoints=${third.endpoints}`],
      ...['--prefix=/app/', '--on-nonempty=merge', '--auth=skip'],
    ]);
    for (const copier of [registry, app]) copier.start();
    for (const copier of [registry, app]) await untilGood(copier);
    await register(a, '/dubbo/native');
    await run(a, 'put /dubbo/native-rule 1', 'put /app/native 1');

    await service.until(({ copiers }) => copiers?.length === 2);
    expect((await service.status()).overview?.copiers).toContainEqual(
      expect.stringMatching(/^ZooKeeper into \/dubbo: it follows a failover/),
    );
    expect(await command(REHEARSE)).toContain('copier: ZooKeeper into /dubbo: it keeps writing');
    await provide('rehearsed');
    await command(UNDO);
    await service.caughtUp();

    await sites.loseA(async () => {
      await provide('starts-in-flight');
      await shell.run('close dies-in-flight');
      await shell.run('delete admin /dubbo/rule');
      await run(third, 'del /app/deleted', 'put /app/updated new');
      const all = 'dies-later lives native native-rule rehearsed starts-in-flight';
      await untilKeys(a, '/dubbo/', all);
      await untilKeys(a, '/app/', 'native updated');
      await app.caughtUp();
    });
    await shell.run('close dies-later');
    await provide('starts-later');
    const report = await sites.failOver();
    expect(report).toContain('copier: ZooKeeper into /dubbo: it follows its gateway');
    const living = 'lives native native-rule rehearsed starts-in-flight starts-later';
    await untilKeys(b, '/dubbo/', living);
    await untilKeys(b, '/app/', 'native updated');
    for (const copier of [registry, app]) await untilGood(copier);
    expect(await valuesAt(b, '/app/updated')).toEqual({ '/app/updated': 'new' });
    await service.until(({ copiers = [] }) => copiers.filter(each => each.arrived).length === 2);

    await sites.restartA();
    await sites.failBack();
    await shell.run('close rehearsed');
    await sites.moveBack();
    await provide('z-last');
    await run(third, 'put /app/z-last 1');
    await untilKeys(a, '/dubbo/', `${living.replace(' rehearsed', '')} z-last`);
    await untilKeys(a, '/app/', 'native updated z-last');
    for (const copier of [registry, app]) await untilGood(copier);

    await registry.kill('SIGTERM');
    const own = [`--data-dir=${registry.dataDir}`, `--dest-endpoints=${gateway.address}`];
    const mistaken = [
      'leave',
      '--delete-keys',
      '--yes',
      ...ensemble.flags(),
      '--prefix=/c',
      ...own,
    ];
    await expect(outputOf(mistaken)).rejects.toThrow('other prefix options');
    const left = await outputOf(['leave', '--delete-keys', '--yes', ...fromEnsemble, ...own]);
    expect(left).toContain('Deleted 5 keys and the checkpoint, and kept 2 keys');
    const [save] = await new Saves(new DataDir(registry.dataDir)).list();
    expect(save?.summary).toMatchObject({ kind: 'overwrite', changes: 5 });
    expect(left).toContain(`saved in ${save?.folder}`);
    await untilKeys(a, '/dubbo/', 'native native-rule');
    const records = Object.keys(await valuesAt(a, '__etcd_syncer__/primary/'));
    expect(records.filter(key => !key.endsWith('/write-fence-marker'))).toHaveLength(1);
    await untilGood(app);
  },
);
