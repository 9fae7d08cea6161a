// @module-tag ci
// @module-tag zookeeper

import { describe, expect, test } from 'vitest';
import { firstVariant, nightlyTest } from '../../../kit/nightly.ts';
import { Program } from '../../../kit/program.ts';
import { shellWith, waitForKeys } from './kit/expect-keys.ts';
import { RegistryPair } from './kit/registry-pair.ts';

const SASL = 'zookeeper.authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider';

/** No token is configured, so a running process must be called through its admin socket. */
async function promote(pair: RegistryPair, ...args: readonly string[]): Promise<void> {
  const { httpAddress, dataDir } = pair.syncer;
  // The process exits when it finds another ensemble, so `promote` must also be able to run alone.
  const local = [`--http-listen=${httpAddress}`, `--data-dir=${dataDir}`];
  await using program = new Program(['promote', '--json', ...local, ...pair.args, ...args]);
  expect(await program.exited(), program.stdout + program.stderr).toBe(0);
  const { step, url } = JSON.parse(program.stdout);
  expect(step).toBe('done');
  if (pair.syncer.isRunning) expect(url).toBe(`unix:${dataDir}/admin.sock`);
}

describe('promotion from ZooKeeper', () => {
  nightlyTest('foreign-program')('a switchover waits for pings when tickTime is long', async () => {
    await using pair = await RegistryPair.start({ tickTime: 12_000 });
    await using _ = await shellWith(pair.ensemble, '/a');
    pair.syncer.start();
    await pair.syncer.caughtUp();
    await promote(pair);
    await waitForKeys(pair, '/a');
  });

  nightlyTest('variant')(
    '--check refuses a destination that differs, and promotes it after a repair',
    async () => {
      await using pair = await RegistryPair.start({ way: 'client' });
      await using _ = await shellWith(pair.ensemble, '/a');
      pair.syncer.start();
      await pair.syncer.caughtUp();
      await pair.destination.etcdctl(['put', '/a', 'changed']);
      const flags = [`--data-dir=${pair.syncer.dataDir}`, ...pair.args];
      await using program = new Program(['promote', '--check', '--dry-run', '--json', ...flags]);
      await program.exited();
      expect(program.stdout + program.stderr).toContain('PROMOTE_DIFFERENT');
      expect(program.stderr).not.toContain('"promoting"');

      await using repair = new Program(['check', '--repair', '--yes', ...flags]);
      expect(await repair.exited(), repair.stdout + repair.stderr).toBe(0);
      await promote(pair, '--check');
      expect(await pair.differences()).toEqual([]);
    },
  );

  for (const [run, fault] of firstVariant([
    ['running', 'another ensemble'],
    ['stopped', 'refusing the login'],

    ['running', 'frozen'],
  ])) {
    test(`--accept-loss works with etcd-syncer ${run} and ZooKeeper ${fault}`, async () => {
      const way = fault === 'refusing the login' ? 'client' : 'observer';
      await using pair = await RegistryPair.start({ way, tickTime: 500 });
      const { syncer, ensemble } = pair;
      const server = await ensemble.leader();
      await using _ = await shellWith(ensemble, '/a');
      syncer.start();
      await syncer.caughtUp();
      await syncer.until(({ source }) => (source.heartbeat_seconds ?? 0) < 5);
      if (run === 'stopped') await syncer.kill('SIGTERM');
      if (fault === 'frozen') server.signal('SIGSTOP');
      else {
        await server.stop();
        if (fault === 'another ensemble') server.wipe();
        server.start(way === 'client' ? ['zookeeper.sessionRequireClientSASLAuth=true', SASL] : []);
        await ensemble.ready();
      }
      await using __ =
        fault === 'another ensemble' ? await shellWith(ensemble, '/b', '/c') : undefined;
      await promote(pair, '--accept-loss');
      await waitForKeys(pair, '/a');
    });
  }
});
