// @module-tag ci
// @module-tag data-safety
// @module-tag zookeeper

import { describe, expect, test } from 'vitest';
import { CertificateFolder } from '../../../kit/certs.ts';
import { nightlyTest } from '../../../kit/nightly.ts';
import { Program } from '../../../kit/program.ts';
import { until } from '../../../kit/until.ts';
import { Shell, write } from './kit/java-client.ts';
import { RegistryPair } from './kit/registry-pair.ts';

function promote(pair: RegistryPair, ...args: string[]): Program {
  const running = `--http-listen=${pair.syncer.httpAddress}`;
  return new Program([
    'promote',
    running,
    `--data-dir=${pair.syncer.dataDir}`,
    ...pair.args,
    ...args,
  ]);
}

describe('promotion with a ZooKeeper source', () => {
  test("ends replication and gives each lease its session's timeout", async () => {
    using folder = new CertificateFolder();
    const token = folder.write('token', `${'0123456789abcdef'.repeat(2)}\n`);
    await using pair = await RegistryPair.start({
      tickTime: 1_000,
      args: [`--http-token-file=${token}`],
    });
    const { syncer, destination, ensemble } = pair;
    await using shell = new Shell(ensemble);
    const [session = ''] = (await shell.run('open a 6000')).split(' ');
    await write(ensemble, 100);
    await shell.run('create a EPHEMERAL /dubbo/provider 1');
    syncer.start();
    await syncer.caughtUp();
    const lease = BigInt.asUintN(63, BigInt(`0x${session}`)).toString(16);
    const lifetime = async (): Promise<string> =>
      await destination.etcdctl(['lease', 'timetolive', lease]);
    expect(await lifetime()).toContain('granted with TTL(600s)');
    await using dryRun = promote(pair, '--dry-run');
    expect(await dryRun.exited(), dryRun.stdout + dryRun.stderr).toBe(0);
    await using program = promote(pair);
    expect(await program.exited(), program.stdout + program.stderr).toBe(0);
    // Clients never see zxids as revisions, so the revision warning does not apply.
    expect(dryRun.stdout + program.stdout).not.toContain('DEST_REVISION_LOW');
    for (const { stdout } of [dryRun, program]) {
      expect(stdout).toMatch(/1 key is ephemeral .*: "\/dubbo\/provider"/);
      expect(stdout).not.toMatch(/primary's revision|primary up to/);
    }
    // No client keeps the lease alive at the destination.
    await until(async () => !(await pair.keys()).has('/dubbo/provider'), 'the provider to expire');
    await shell.run('create a PERSISTENT /late 1');
    expect((await pair.keys()).has('/late')).toBe(false);
  });

  nightlyTest('variant')(
    'works with the data already replicated when the ensemble is down',
    async () => {
      await using pair = await RegistryPair.start({ tickTime: 500 });
      const { syncer, ensemble } = pair;
      await write(ensemble, 100);
      syncer.start();
      await syncer.caughtUp();
      const persistent = [...(await pair.keys())].filter(([, { lease }]) => lease === '0');
      await syncer.kill();
      const isAnswering = async (): Promise<boolean> => {
        await using dryRun = promote(pair, '--dry-run', '--json');
        await dryRun.exited();
        return JSON.parse(dryRun.stdout).source_answers;
      };
      expect(await isAnswering()).toBe(true);
      await ensemble.servers[0]?.stop();
      expect(await isAnswering()).toBe(false);
      await using refused = promote(pair);
      expect(await refused.exited()).toBe(3);
      expect(refused.stderr).toContain('--accept-loss');
      await using program = promote(pair, '--accept-loss');
      expect(await program.exited(), program.stdout + program.stderr).toBe(0);
      const after = await pair.keys();
      expect(persistent.length).toBeGreaterThan(20);
      for (const [key, row] of persistent) expect([key, after.get(key)]).toEqual([key, row]);
      // The promoted destination refuses further replication.
      await ensemble.servers[0]?.start();
      syncer.start();
      expect(await syncer.exited()).not.toBe(0);
      expect(syncer.output).toContain('DEST_PROMOTED');
      syncer.start(['--after-promote']);
      const reached = await syncer.until(({ verdict }) => verdict?.code === 'OLD_SOURCE_WRITABLE');
      expect(reached.verdict?.detail).toContain('neither detected nor saved');
    },
  );
});
