// @module-tag ci
// @module-tag data-safety
// @module-tag zookeeper

import { expect, test } from 'vitest';
import { firstVariant, nightlyTest } from '../../../kit/nightly.ts';
import { Program } from '../../../kit/program.ts';
import { shellWith, waitForKeys } from './kit/expect-keys.ts';
import { RegistryPair } from './kit/registry-pair.ts';

const CONNECTED = /following the ZooKeeper ensemble/;

test.each(firstVariant(['observer', 'client']))(
  'as %s, an undo needs an ensemble that is alive, and does not follow one that has lost data',
  async way => {
    await using pair = await RegistryPair.start({ way, tickTime: 500 });
    const { syncer, ensemble, destination } = pair;
    const run = async (exitCode: number, ...args: readonly string[]): Promise<string> => {
      const local = [`--http-listen=${syncer.httpAddress}`, `--data-dir=${syncer.dataDir}`];
      await using program = new Program([...args, '--yes', ...local, ...pair.args]);
      expect(await program.exited(), program.stdout + program.stderr).toBe(exitCode);
      return program.stdout;
    };
    const rehearse = async (): Promise<void> => {
      await run(0, 'rehearse');
      await syncer.until(({ phase }) => phase === 'rehearsing');
    };
    await using shell = await shellWith(ensemble, '/a', '/b', '/c', '/d');
    syncer.start();
    await syncer.caughtUp();
    const logStart = syncer.output.length;
    expect(syncer.output).toMatch(CONNECTED);
    await shell.run('create a PERSISTENT /early 1');
    await rehearse();
    expect(await run(0, 'promote', '--undo', '--dry-run')).toMatch(/^ready$/m);
    await destination.etcdctl(['put', '/own', 'test']);
    await shell.run('create a PERSISTENT /late 1');
    await run(0, 'promote', '--undo');
    await waitForKeys(pair, '/a', '/b', '/c', '/d', '/early', '/late');
    expect(syncer.output.slice(logStart)).not.toMatch(CONNECTED);

    await rehearse();
    await syncer.kill('SIGTERM');
    const server = await ensemble.leader();
    await server.stop();
    expect(await run(3, 'promote', '--undo')).toContain('the primary cannot take over again');
    server.start();
    await ensemble.ready();
    expect(await run(0, 'promote', '--undo', '--dry-run')).toMatch(/^ready$/m);

    await shell[Symbol.asyncDispose]();
    await server.stop();
    server.wipe();
    server.start();
    await ensemble.ready();
    expect(await run(0, 'promote', '--undo')).toContain("lacks the standby's transaction");
    syncer.start();
    await syncer.untilLogged('SOURCE_HISTORY_DIVERGED');
    await waitForKeys(pair, '/a', '/b', '/c', '/d', '/early', '/late');
  },
  300_000,
);

nightlyTest('variant')(
  'the destination alone keeps the primary record of a promotion and its undo',
  async () => {
    await using pair = await RegistryPair.start({ way: 'client', tickTime: 500 });
    const { syncer } = pair;
    const recordAfter = async (cause: string, ...args: readonly string[]) => {
      const local = [`--http-listen=${syncer.httpAddress}`, `--data-dir=${syncer.dataDir}`];
      await using program = new Program(['promote', '--yes', ...args, ...local, ...pair.args]);
      expect(await program.exited(), program.stdout + program.stderr).toBe(0);
      const reached = await syncer.until(({ primary_record }) => primary_record?.cause === cause);
      return reached.primary_record;
    };
    await using _ = await shellWith(pair.ensemble, '/a');
    syncer.start();
    await syncer.caughtUp();
    const { source, destination } = await syncer.status();
    expect(await recordAfter('promotion', '--accept-loss')).toMatchObject({
      cluster_id: destination.cluster_id,
      open: true,
    });
    expect(
      await recordAfter('undo', '--undo', `--cluster-id=${destination.cluster_id}`),
    ).toMatchObject({ cluster_id: source.cluster_id, open: true });
  },
  300_000,
);
